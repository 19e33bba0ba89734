//! A leader that was replaced without its knowledge, and then gets answers that its followers gave before.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::{CHANGE_TIMEOUT, World};
use crate::simulation::clients::Outcome;
use crate::simulation::network::Flow;
use crate::simulation::node::Process;

/// Enough time for an election, but less than a member waits for an answer.
const ELECTION_TIME: Duration = Duration::from_millis(3_500);

impl World {
    /// Deposes the leader of the first three members. In half of the cases, a member without a vote keeps following it.
    pub(super) async fn depose_first_leader(&mut self) {
        if self.random.one_in(2) {
            self.start().await;
            self.note_processes();
            let (leader, node) = (self.leader().await, self.nodes.last().unwrap());
            let _ = timeout(CHANGE_TIMEOUT, leader.member.add(node.id, node.address())).await;
        }
        self.pause(1_000).await;
        self.depose_leader().await;
        self.links.repair_all();
    }

    /// Holds back the answers to the leader's last write until another leader has committed something. Then reads from the old leader,
    /// and from a member that still follows it, while the answers arrive one connection after the other.
    pub(super) async fn depose_leader(&mut self) {
        let leads = |process: &Option<Process>| process.as_ref().is_some_and(Process::leads);
        let Some(place) = self.nodes.iter().position(|node| leads(&node.process)) else {
            return;
        };
        let old = self.nodes[place].process.clone().unwrap();
        let fails_probes = &old.member.shared.fails_probes;
        fails_probes.store(self.random.one_in(2), Ordering::Relaxed);
        let voters: Vec<_> = old.member.raft.voter_ids().collect();
        let follower = (0..self.nodes.len()).find(|other| {
            let has_vote = voters.contains(&self.nodes[*other].id.get());
            *other != place && (!has_vote || voters.len() >= 5)
        });
        let minority: Vec<_> = [place].into_iter().chain(follower).collect();

        let address = self.nodes[place].address();
        let is_of_minority = |end: &str| minority.iter().any(|at| self.nodes[*at].address() == end);
        let mut answers = self.links.wires();
        answers.retain(|wire| {
            wire.carries_answers && wire.ends[1] == address && !is_of_minority(&wire.ends[0])
        });
        for wire in &answers {
            wire.set(Flow::Held);
        }
        let (shared, writer) = (self.shared.clone(), old.clone());
        let write = async move { _ = shared.write(&writer).await };
        self.calls.push(tokio::spawn(write));
        self.pause(300).await;
        for place in &minority {
            self.cut_off(*place, &minority);
        }

        let is_replaced = timeout(ELECTION_TIME, self.write_without(&old)).await;
        for place in &minority {
            if let Some(process) = self.nodes[*place].process.clone() {
                let shared = self.shared.clone();
                self.calls.push(tokio::spawn(async move {
                    tokio::join!(biased; shared.read(&process), shared.decide(&process));
                }));
            }
        }
        // Without probes, a follower asks for one read at a time, and an earlier one may be waiting.
        self.pause(1_200).await;
        let has_given_up = is_replaced.is_ok() && !old.leads();
        for wire in &answers {
            self.pause(40).await;
            wire.set(Flow::Open);
        }
        sleep(self.options.election_timeout).await;
        assert!(
            !(has_given_up && old.leads()),
            "old answers renew the lease of a leader that was replaced"
        );
        for wire in &answers {
            wire.set(Flow::Normal);
        }
    }

    /// Waits until a later leader than `old` has acknowledged a write.
    pub(super) async fn write_without(&self, old: &Process) {
        let term = old.member.metrics().current_term;
        let is_later = |other: &&Process| other.member.metrics().current_term > term;
        loop {
            let processes = self.nodes.iter().flat_map(|node| &node.process);
            if let Some(leader) = processes.filter(is_later).find(|other| other.leads())
                && let Outcome::Committed(_) = self.shared.write(leader).await
            {
                return;
            }
            sleep(Duration::from_millis(20)).await;
        }
    }
}
