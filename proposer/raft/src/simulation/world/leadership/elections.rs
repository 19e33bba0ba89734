//! Elections at moments that random faults rarely hit. The rules are:
//!
//! - a re-elected leader applies the writes of its earlier term once, and reports them as committed;
//! - a new leader completes a change of the voters that nobody retries;
//! - a restart does not shorten a lease, even if the disk does not know that the candidate has won;
//! - no member asks for a pre-vote while slow disks store the votes of an election.

use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::{ChangeMembers, ServerState};
use tokio::time::{sleep, timeout};

use super::{POLL, Timeouts, check};
use crate::simulation::clients::Outcome;
use crate::simulation::node::Process;
use crate::simulation::watcher::content;
use crate::simulation::world::{World, until, within};

#[test]
fn a_cluster_survives_a_reelection() {
    check(
        "a_reelection",
        &[3],
        Timeouts::Equal,
        World::reelect_with_write_in_flight,
    );
}

#[test]
fn a_cluster_survives_an_abandoned_change() {
    check(
        "an_abandoned_change",
        &[5],
        Timeouts::Any,
        World::kill_leader_during_change,
    );
}

#[test]
fn a_cluster_survives_a_restart_after_a_vote() {
    check(
        "a_restart_after_a_vote",
        &[3],
        Timeouts::Equal,
        World::restart_after_vote,
    );
}

#[test]
fn a_cluster_survives_a_long_election() {
    check(
        "a_long_election",
        &[3, 5],
        Timeouts::Equal,
        World::elect_with_slow_voters,
    );
}

impl World {
    /// Only the leader has a write when a rival ends its term. It wins again, and commits the entries of both terms at once.
    async fn reelect_with_write_in_flight(&mut self) {
        let leader = self.settle().await;
        let (own, others) = self.places(&leader);
        self.nodes[others[0]].lose_power(&self.network);
        self.cut_off(own, &[]);
        let depose = async {
            sleep(self.options.silence_max()).await;
            campaign(self.nodes[others[1]].process.as_ref().unwrap()).await;
            self.links.repair_all();
        };
        let (outcome, ()) = tokio::join!(biased; self.shared.write(&leader), depose);
        assert!(matches!(outcome, Outcome::Committed(_)), "{outcome:?}");
        let state = content(&self.settle().await.store.view());
        self.shared.check_writes(state.values().flatten());
    }

    /// The followers get the first of the two entries of a change, and the leader dies before they have flushed it.
    async fn kill_leader_during_change(&mut self) {
        let old = self.settle().await;
        let (own, others) = self.places(&old);
        for follower in &others {
            self.nodes[*follower].disk.hang();
        }
        // A change of a single voter would take only one entry.
        let demoted = [0, 1].map(|at| self.nodes[others[at]].id.get());
        let change = ChangeMembers::RemoveVoters(demoted.into());
        let _ = timeout(POLL, old.member.raft.change_membership(change, true)).await;
        let is_joint = |process: &Process| {
            let members = process.member.metrics().membership_config;
            members.membership().get_joint_config().len() > 1
        };
        within(
            "the change begins",
            until(|| self.processes().all(is_joint)),
        )
        .await;
        self.nodes[own].lose_power(&self.network);
        self.repair().await;
        let completed = until(|| !self.processes().any(is_joint));
        within("the next leader completes the change", completed).await;
        let next = self.settle().await;
        assert!(
            next.member
                .raft
                .voter_ids()
                .all(|voter| !demoted.contains(&voter))
        );
    }

    /// The lease of a new leader rests on a follower whose disk has only the vote. That follower restarts, and a rival campaigns.
    async fn restart_after_vote(&mut self) {
        let rival = self.settle().await;
        let (own, mut others) = self.places(&rival);
        let successor = rival.member.successor().unwrap();
        others.sort_by_key(|place| self.nodes[*place].id.get() != successor);
        let (leader, voter) = (others[0], others[1]);
        self.nodes[voter].disk.hang_after_vote();
        // Only the follower may elect the successor. Otherwise the first entry can overtake the request for its vote, whose answer then
        // waits for the disk, and the heartbeats behind it.
        self.nodes[own].disk.hang();
        let elect = async {
            let member = &self.nodes[leader].process.as_ref().unwrap().member;
            let has_won = || member.metrics().state == ServerState::Leader;
            within("the follower elects the successor", until(has_won)).await;
            self.nodes[own].disk.resume();
        };
        let (handover, ()) = tokio::join!(biased; rival.member.hand_over(), elect);
        handover.unwrap();
        within("the successor takes over", self.leader()).await;
        self.cut_off(leader, &[voter]);
        sleep(self.options.silence_max()).await;
        assert!(self.nodes[leader].process.as_ref().unwrap().leads());
        self.cut_off(leader, &[]);
        let node = &mut self.nodes[voter];
        node.disk.fail();
        node.lose_power(&self.network);
        node.start(&self.network, &self.links, self.options.clone())
            .await;
        // The first request may meet a connection that the restart has closed.
        for _ in 0..2 {
            rival.member.raft.trigger().elect(true).await.unwrap();
            sleep(self.options.election_timeout / 4).await;
        }
        within("the rival takes over", until(|| rival.leads())).await;
    }

    /// A single candidate waits for its voters for longer than any timer of openraft.
    async fn elect_with_slow_voters(&mut self) {
        let old = self.settle().await;
        let (own, others) = self.places(&old);
        self.nodes[own].lose_power(&self.network);
        let run_timers = |are_on| {
            for process in self.processes() {
                process.member.raft.runtime_config().elect(are_on);
            }
        };
        let pre_votes = || -> Vec<u64> {
            let members = self.processes().map(|process| &process.member.shared);
            members
                .map(|member| member.pre_votes.load(Ordering::Relaxed))
                .collect()
        };
        run_timers(false);
        sleep(self.options.silence_max()).await;
        for voter in &others[1..] {
            self.nodes[*voter].disk.slow_down(Duration::from_secs(3));
        }
        let candidate = self.nodes[others[0]].process.as_ref().unwrap();
        campaign(candidate).await;
        sleep(self.options.election_timeout).await;
        let before = pre_votes();
        run_timers(true);
        let has_won = || candidate.member.metrics().state == ServerState::Leader;
        within("the only candidate wins", until(has_won)).await;
        assert_eq!(pre_votes(), before, "a pre-vote interrupts an election");
        within("the winner leads", until(|| candidate.leads())).await;
    }
}

/// Lets a member begin the next term without a pre-vote.
async fn campaign(Process { member, .. }: &Process) {
    let term = member.metrics().current_term;
    member.raft.trigger().elect(false).await.unwrap();
    let begun = until(|| member.metrics().current_term > term);
    within("the member campaigns", begun).await;
}
