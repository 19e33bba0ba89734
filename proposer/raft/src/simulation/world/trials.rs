//! Single faults in a cluster that has recovered from the random ones. Nothing else goes wrong, so each fault has one right outcome.

use std::time::Duration;

use tokio::time::sleep;

use super::{RECOVERY_TIMEOUT, World, within};
use crate::simulation::clients::Outcome;
use crate::simulation::node::{Node, Process};

const POLL: Duration = Duration::from_millis(50);
/// How long an idle leader must keep its role: several leases.
const IDLE: Duration = Duration::from_secs(4);
/// Enough time to open all connections on a slow network.
const CONNECTED_AFTER: Duration = Duration::from_secs(10);

impl World {
    pub(super) async fn run_trials(&mut self) {
        self.links.speed_up();
        within("the cluster gets three voters", self.get_three_voters()).await;
        self.start_cold().await;
        self.lose_leader().await;
    }

    /// Starts all members at once on a slow network.
    async fn start_cold(&mut self) {
        for node in &mut self.nodes {
            node.lose_power(&self.network);
        }
        self.links.slow_down();
        self.repair().await;
        let version = within("a majority gets a leader on a slow network", self.write()).await;
        let members = within("all members get the log", self.members_with(version)).await;
        let member = &members[self.random.below(members.len())];
        let read = async { while member.member.catch_up().await.is_err() {} };
        within("a member reads on a slow network", read).await;
        self.shared.set_processes(vec![member.clone()]);
        let command =
            async { while !matches!(self.shared.send_command().await, Outcome::Committed(_)) {} };
        within("a member takes commands on a slow network", command).await;
        self.note_processes();

        sleep(CONNECTED_AFTER).await;
        let leader = within("the cluster has a leader", self.leader()).await;
        let term = leader.member.metrics().current_term;
        sleep(IDLE).await;
        let later = leader.member.metrics().current_term;
        assert_eq!(later, term, "an idle leader stays on a slow network");
    }

    /// Replaces the leader while no new connection can be opened.
    async fn lose_leader(&mut self) {
        let delay = self.links.delay_connections(RECOVERY_TIMEOUT);
        let leader = within("the cluster has a leader", self.leader()).await;
        if self.random.one_in(2) {
            // A vote may be lost to a slow disk, and then the next election decides.
            let _ = leader.member.hand_over().await;
        }
        let network = self.network.clone();
        self.node_of(&leader).lose_power(&network);
        self.note_processes();
        within("an election needs no new connection", self.write()).await;
        self.links.delay_connections(delay);
        self.repair().await;
    }

    /// Adds and promotes members until the loss of any one leaves a majority.
    async fn get_three_voters(&mut self) {
        loop {
            let version = self.write().await;
            self.members_with(version).await;
            let leader = self.leader().await;
            let members = leader.member.status();
            if members.iter().filter(|member| member.is_voter).count() >= 3 {
                return self.note_processes();
            }
            // The next round sees whether it has worked.
            let _ = match members.iter().find(|member| !member.is_voter) {
                Some(member) => leader.member.promote(member.id).await,
                None => self.join(&leader).await,
            };
            self.note_processes();
        }
    }

    /// Waits until a member leads.
    async fn leader(&self) -> Process {
        loop {
            let mut processes = self.nodes.iter().filter_map(|node| node.process.as_ref());
            if let Some(leader) = processes.find(|process| process.leads()) {
                return leader.clone();
            }
            sleep(POLL).await;
        }
    }

    fn node_of(&mut self, process: &Process) -> &mut Node {
        let mut nodes = self.nodes.iter_mut();
        let node = nodes.find(|node| node.id.get() == process.member.shared.id);
        node.unwrap()
    }
}
