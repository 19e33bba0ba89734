//! Replacements that any member asks for: amid the random faults, and as a trial with one right outcome.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{World, within};
use crate::base::member_change::MemberChange;
use crate::member::protocol::changes::request;
use crate::simulation::node::Process;

/// A leader notices within this time that nobody waits for a change any more.
const ABANDONED_AFTER: Duration = Duration::from_secs(3);

impl World {
    /// Starts a machine, and returns the change that lets its member replace the one at `place`.
    async fn replacement_of(&mut self, place: usize) -> MemberChange {
        self.start().await;
        self.note_processes();
        let new = self.nodes.last_mut().unwrap();
        new.is_in_replacement = true;
        let add = Some((new.id, new.address()));
        let old = &mut self.nodes[place];
        (old.may_be_removed, old.is_in_replacement) = (true, true);
        MemberChange {
            add,
            remove: Some(old.id),
        }
    }

    /// Lets any member ask for a replacement, and does not wait for it.
    pub(super) async fn begin_replacement(&mut self, place: usize) {
        if let Some(asking) = self
            .shared
            .process()
            .filter(|_| !self.nodes[place].is_in_replacement)
        {
            let change = self.replacement_of(place).await;
            let ask = async move { _ = asking.power.run(request(&asking.member, &change)).await };
            self.replacements.push(tokio::spawn(ask));
        }
    }

    pub(super) async fn end_replacements(&mut self) {
        if self.replacements.is_empty() {
            return;
        }
        for replacement in self.replacements.drain(..) {
            within("every replacement ends", replacement).await.unwrap();
        }
        sleep(ABANDONED_AFTER).await;
    }

    /// Replaces any voter, even the leader, while it runs or is down. The leader may be lost halfway.
    pub(super) async fn replace_member(&mut self) {
        let version = within("the cluster makes progress", self.write()).await;
        within("all members get the log", self.members_with(version)).await;
        let leader = within("the cluster has a leader", self.leader()).await;
        let mut expected: BTreeSet<_> = leader.member.raft.voter_ids().collect();
        let old = *expected
            .iter()
            .nth(self.random.below(expected.len()))
            .unwrap();
        let place = self
            .nodes
            .iter()
            .position(|node| node.id.get() == old)
            .unwrap();
        let change = self.replacement_of(place).await;
        expected.remove(&old);
        expected.insert(self.next_id - 1);
        if self.random.one_in(2) {
            self.nodes[place].lose_power(&self.network);
            self.note_processes();
        }

        let (shared, voters) = (self.shared.clone(), expected.len());
        let replace = async || loop {
            let asking = shared.process().unwrap();
            if asking.power.run(request(&asking.member, &change)).await == Some(Ok(())) {
                return;
            }
            shared.pause(100).await;
        };
        let course = async {
            if self.random.one_in(2) {
                let halfway = Duration::from_millis(self.random.below(600) as u64);
                let _ = timeout(halfway, replace()).await;
                let (network, links, options) = (
                    self.network.clone(),
                    self.links.clone(),
                    self.options.clone(),
                );
                let leader = self.leader().await;
                let node = self.node_of(&leader);
                node.lose_power(&network);
                node.start(&network, &links, options).await;
                self.note_processes();
            }
            replace().await;
        };
        let count_voters = async {
            loop {
                check_number_of_voters(&shared.process().unwrap(), voters);
                sleep(Duration::from_millis(5)).await;
            }
        };
        let replaced = async {
            tokio::select! {
                biased;
                () = course => {}
                never = count_voters => never,
            }
        };
        within("any member can replace a voter", Box::pin(replaced)).await;

        self.nodes.remove(place).lose_power(&self.network);
        self.repair().await;
        let version = within("the cluster makes progress", self.write()).await;
        within("the new member has the log", self.members_with(version)).await;
        let members = async || self.leader().await.member.metrics().membership_config;
        let before = members().await;
        assert_eq!(before.voter_ids().collect::<BTreeSet<_>>(), expected);
        assert_eq!(before.membership().get_node(&old), None);
        within("a replacement can be repeated", replace()).await;
        assert_eq!(members().await, before, "a repetition does nothing");
    }
}

/// With another number of voters, the cluster could survive fewer failures than before and after the replacement.
fn check_number_of_voters(process: &Process, expected: usize) {
    let metrics = process.member.metrics();
    let sets = metrics.membership_config.membership().get_joint_config();
    assert!(
        !process.leads() || sets.iter().all(|voters| voters.len() == expected),
        "the voters are {sets:?}"
    );
}
