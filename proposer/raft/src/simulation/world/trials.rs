//! Single faults in a cluster that has recovered from the random ones. Nothing else goes wrong, so each fault has one right outcome.

use std::time::Duration;

use futures_util::future::join_all;
use proposer::AbortReason;
use tokio::time::{sleep, timeout};

use super::{RECOVERY_TIMEOUT, World, until, within};
use crate::RequestError;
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
        within("removed members end", self.retire_removed()).await;
        within("the cluster gets four voters", self.get_four_voters()).await;
        self.deliver_commands_late().await;
        self.replace_member().await;
        if self.random.one_in(4) {
            self.links.slow_down();
        }
        self.hang_disk().await;
        self.hang_needed_disk().await;
        let place = self.remove_member().await;
        self.add_again(place).await;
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

    /// Waits until the removed members have ended that know a current one, and switches off all machines without a member.
    async fn retire_removed(&mut self) {
        let version = self.write().await;
        self.members_with(version).await;
        let members = self.leader().await.member.status();
        let is_member = |id| members.iter().any(|member| member.id == id);
        for mut node in self
            .nodes
            .extract_if(.., |node| !is_member(node.id))
            .collect::<Vec<_>>()
        {
            let process = node.process.clone().unwrap();
            let has_joined = process.member.shared.last_listing().is_some();
            if has_joined
                && process
                    .member
                    .status()
                    .iter()
                    .any(|other| is_member(other.id))
            {
                until(|| process.is_removed()).await;
            }
            node.lose_power(&self.network);
        }
        for node in &mut self.nodes {
            node.may_be_removed = false;
        }
        self.note_processes();
    }

    /// Lets the disk of a voter hang, in most cases that of the leader.
    async fn hang_disk(&mut self) {
        let leader = within("the cluster has a leader", self.leader()).await;
        let mut voters = leader.member.status();
        let is_any = self.random.one_in(3);
        voters.retain(|member| member.is_voter && (is_any || member.is_leader));
        let id = voters
            .get(self.random.below(voters.len().max(1)))
            .map_or(leader.member.shared.id, |voter| voter.id.get());
        let node = self.nodes.iter().find(|node| node.id.get() == id).unwrap();
        let process = node.process.as_ref().unwrap();
        node.disk.hang();
        within("writes go on while a disk hangs", self.write()).await;
        within(
            "a leader whose disk hangs hands over",
            until(|| !process.leads()),
        )
        .await;
        within("writes go on after the handover", self.write()).await;
        let all_report = |expected: &[u64]| {
            self.nodes
                .iter()
                .flat_map(|node| &node.process)
                .all(|other| {
                    let hanging = other
                        .member
                        .status()
                        .into_iter()
                        .filter(|member| member.is_flush_overdue);
                    hanging
                        .map(|member| member.id.get())
                        .eq(expected.iter().copied())
                })
        };
        within(
            "all members report the disk that hangs",
            until(|| all_report(&[id])),
        )
        .await;
        assert!(process.store.stats().overdue_flush.is_some());
        let reason = process.member.no_quorum();
        assert!(
            matches!(reason, AbortReason::FlushOverdue { .. }),
            "errors name the disk: {reason}"
        );
        // Entries are on their way to that member, so the leader postpones each purge, and saves its state again meanwhile.
        for _ in 0..2 {
            within("writes go on while a purge waits", self.write()).await;
            let leader = within("the cluster has a leader", self.leader()).await;
            let _ = timeout(IDLE, leader.member.compact_now()).await;
        }
        node.disk.resume();
        within(
            "the reports end when the disk works again",
            until(|| all_report(&[])),
        )
        .await;
    }

    /// Lets the leader's disk hang while no majority can do without it. Clients give up on several rounds of writes, and the log may
    /// still commit each of them afterwards.
    async fn hang_needed_disk(&mut self) {
        let leader = within("the cluster has a leader", self.leader()).await;
        let mut others = leader.member.status();
        others.retain(|member| member.is_voter && !member.is_leader);
        for other in &others[..others.len() / 2] {
            let place = self.nodes.iter().position(|node| node.id == other.id);
            self.cut_off(place.unwrap(), &[]);
        }
        self.node_of(&leader).disk.hang();
        // The last round is the longest, so its end could pass for a continuation of the first.
        for count in [2, 2, 6] {
            let writes = (0..count).map(|_| self.shared.write(&leader));
            within("a write ends although it cannot commit", join_all(writes)).await;
        }
        self.repair().await;
        within("writes go on when the disk works again", self.write()).await;
    }

    /// Removes any member, even the leader, while it runs, is down or is cut off. Returns its place.
    async fn remove_member(&mut self) -> usize {
        let place = self.random.below(self.nodes.len());
        let id = self.nodes[place].id;
        self.nodes[place].may_be_removed = true;
        match self.random.below(3) {
            0 => self.nodes[place].lose_power(&self.network),
            1 => self.cut_off(place, &[]),
            _ => {}
        }
        let remove = async {
            loop {
                let leader = self.leader().await;
                match leader.member.remove(id).await {
                    Ok(()) | Err(RequestError::UnknownMember(_)) => return,
                    Err(RequestError::Leads(_)) => _ = leader.member.hand_over().await,
                    Err(_) => sleep(POLL).await,
                }
            }
        };
        within("a member can be removed", remove).await;
        for what in [
            "a removed member ends",
            "a removed member ends again after its restart",
        ] {
            self.repair().await;
            let process = self.nodes[place].process.as_ref().unwrap();
            within(what, until(|| process.is_removed())).await;
            self.nodes[place].lose_power(&self.network);
        }
        self.note_processes();
        place
    }

    /// Adds a removed member again. At first it reaches only a member that knows of its removal, but not of its return.
    async fn add_again(&mut self, place: usize) {
        let version = within("the cluster makes progress", self.write()).await;
        within("all members get the log", self.members_with(version)).await;
        let (id, address) = (self.nodes[place].id, self.nodes[place].address());
        let follows = |node: &Node| {
            node.process
                .as_ref()
                .is_some_and(|process| !process.leads())
        };
        let stale = self.nodes.iter().position(follows).unwrap();
        self.cut_off(stale, &[place]);
        self.cut_off(place, &[stale]);
        let add = async {
            while self
                .leader()
                .await
                .member
                .add(id, address.clone())
                .await
                .is_err()
            {
                sleep(POLL).await;
            }
        };
        within("a member can be added again", add).await;
        let node = &mut self.nodes[place];
        node.may_be_removed = false;
        node.start(&self.network, &self.links, self.options.clone())
            .await;
        sleep(IDLE).await;
        node.check_end();
        self.repair().await;
    }

    /// Adds and promotes members until the removal of one and the loss of another leave a majority.
    async fn get_four_voters(&mut self) {
        loop {
            let version = self.write().await;
            self.members_with(version).await;
            let leader = self.leader().await;
            let members = leader.member.status();
            if members.iter().filter(|member| member.is_voter).count() >= 4 {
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
    pub(super) async fn leader(&self) -> Process {
        loop {
            let mut processes = self.nodes.iter().filter_map(|node| node.process.as_ref());
            if let Some(leader) = processes.find(|process| process.leads()) {
                return leader.clone();
            }
            sleep(POLL).await;
        }
    }

    pub(super) fn node_of(&mut self, process: &Process) -> &mut Node {
        let mut nodes = self.nodes.iter_mut();
        let node = nodes.find(|node| node.id.get() == process.member.shared.id);
        node.unwrap()
    }
}
