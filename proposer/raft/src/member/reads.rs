//! Linearizable reads, and the confirmation of a leadership on which they rest.
//!
//! A leader's commit index covers everything that was committed before a read if a majority still accepts that leader after the read
//! has begun. Only answers to requests that were sent after the beginning show that. No clock and no timeout is involved.
//!
//! # One round trip
//! A follower [probes](super::protocol::probe) the leader. Unless these two are a majority, it probes the other voters at the same time.
//! It reads at the leader's commit index if all of this holds:
//!
//! 1. **Each probe was sent after the read began,** and the follower has looked at its own term after that, too.
//! 2. **The answering member leads its term T.** So it knows each commit of T. After a restart, it may know fewer, but it no longer leads.
//! 3. **It has committed an entry of T.** So its index covers all earlier terms, and no later leader has a membership that this entry
//!    has overwritten.
//! 4. **The follower has the leader's newest membership.** Otherwise it would count the wrong voters.
//! 5. **A majority of these voters has no term above T.** Learners do not count. A joint membership needs a majority of each set.
//!
//! Suppose that terms above T had leaders before the read began, and take the first that was elected. By 3, its membership is the leader's
//! committed or newest one. These are at most one step apart, so its majority shares a voter with that of 5. This voter had stored the
//! higher term before the read began, and terms never fall. That contradicts 1 and 5. So only T and earlier terms had commits, and the
//! index covers them. A handover is no exception: the successor skips the wait for the lease, but it needs the same votes.
//!
//! # Two round trips
//! If a condition or the leader's probe fails, the follower asks for a read index, and the leader asks its quorum before it answers. The
//! follower then checks the majority for itself. If the two are no majority, it passes a heartbeat of the leader on to the other voters.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::FutureExt as _;
use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use openraft::ReadPolicy;
use openraft::errors::{LinearizableReadError, RaftError};
use proposer::{AbortReason, RequestError};
use tokio::time::{sleep, timeout};

use crate::base::fatal::cause;
use crate::base::types::{LogId, Membership, Vote};
use crate::member::Member;
use crate::member::protocol::link::Lane;
use crate::member::protocol::probe::Answer;
use crate::shared::acknowledgements::Moment;

const LEADER_CHANGED: &str = "the leader has changed";
const NOT_CONFIRMED: &str = "no majority confirms the leader to this member";

/// The index that a leader has returned for reads.
#[derive(Clone, Copy)]
pub(crate) struct ReadIndex {
    asked: Moment,
    /// The vote that has elected the leader.
    leader: Vote,
    index: u64,
}

impl Member {
    /// Confirms that this member still leads. Returns an entry of its term that covers everything committed before the call.
    pub(crate) async fn confirm_leadership(&self) -> Result<LogId, AbortReason> {
        match self.raft.get_read_linearizer(ReadPolicy::ReadIndex).await {
            Ok(read) => Ok(*read.read_log_id().log_id()),
            Err(RaftError::APIError(LinearizableReadError::QuorumNotEnough(_))) => {
                Err(self.no_quorum())
            }
            Err(RaftError::APIError(_)) => Err(self.not_leader()),
            Err(RaftError::Fatal(fatal)) => Err(AbortReason::Failed(cause(fatal).to_string())),
        }
    }

    /// Waits until this member has applied everything that was committed before the call.
    pub(crate) async fn catch_up(&self) -> Result<(), RequestError> {
        let began = self.shared.peers.acknowledgements.now();
        let limit = self.shared.options.commit_timeout;
        let mut what = "the leader does not answer".to_owned();
        let caught_up = async {
            while let Err(error) = Box::pin(self.try_catch_up(began, &mut what)).await {
                what = error;
                sleep(self.shared.options.election_timeout / 8).await;
            }
        };
        let result = timeout(limit, caught_up).await;
        result.map_err(|_| {
            if let Some(disks) = self.hanging_disks() {
                what = format!("{what}; {disks}");
            }
            RequestError::TimedOut { after: limit, what }
        })?;
        if self.shared.has_caught_up.load(Ordering::Acquire) {
            return Ok(());
        }
        let told = self
            .raft
            .with_state_machine(|machine| machine.caught_up().boxed());
        let told = Box::pin(told).await.map_err(cause).flatten();
        told.map_err(|error| RequestError::Failed(error.to_string()))
    }

    /// Catches up after the start, even if the program reads nothing.
    pub(crate) async fn catch_up_once(self: Arc<Self>) {
        _ = self.shared.has_state.subscribe().wait_for(|has| *has).await;
        while !self.shared.has_caught_up.load(Ordering::Acquire)
            && let Err(RequestError::TimedOut { .. }) = self.catch_up().await
        {}
    }

    /// Applies everything that was committed before `since`. Notes in `awaited` what it is waiting for.
    async fn try_catch_up(&self, since: Moment, awaited: &mut String) -> Result<(), String> {
        let metrics = self.metrics();
        let Some(leader) = metrics.current_leader else {
            return Err(match self.dialer.log.last() {
                Some(_) => "the cluster has no leader".to_owned(),
                None => self.shared.without_cluster(),
            });
        };
        if leader == self.shared.id {
            let entry = self.confirm_leadership().await;
            let entry = entry.map_err(|reason| reason.to_string())?;
            return self.apply_through(entry.index, awaited).await;
        }
        let address = metrics.membership_config.membership().get_node(&leader);
        let address = address.ok_or("the leader's address is unknown")?;
        let follow = async {
            if let Some(index) = self.probe_index(leader, awaited).await {
                return self.apply_through(index, awaited).await;
            }
            let read = self.ask_leader(metrics.vote, address, since).await?;
            // First, so that this member knows the voters.
            self.apply_through(read.index, awaited).await?;
            NOT_CONFIRMED.clone_into(awaited);
            self.confirm_leader(read.leader, since).await
        };
        // A leader that is lost may close no connection.
        let wait = self.raft.wait(None);
        let replaced = wait.metrics(|now| now.current_leader != Some(leader), "read");
        tokio::select! {
            biased;
            followed = follow => followed,
            _ = replaced => Err(LEADER_CHANGED.to_owned()),
        }
    }

    /// Returns an index that covers everything committed before the call, after one round trip. Returns `None` if a condition fails.
    async fn probe_index(&self, leader: u64, awaited: &mut String) -> Option<u64> {
        let id = self.shared.id;
        let state = self.raft.with_raft_state(|state| {
            (
                Answer::of(state),
                Arc::clone(state.membership_state.effective()),
            )
        });
        let (own, members) = state.await.ok()?;
        let members = members.membership();
        let mut asked = BTreeSet::from([leader]);
        if !is_majority(members, |voter| [id, leader].contains(voter)) {
            asked.extend(members.voter_ids().filter(|voter| *voter != id));
        }
        let ask = async |other| (other, self.probes.ask(other, members).await);
        let mut pending: FuturesUnordered<_> = asked.into_iter().map(ask).collect();
        let mut answers = BTreeMap::from([(id, Some(own))]);
        loop {
            answers.extend([pending.next().await?]);
            let Some(&led) = answers.get(&leader) else {
                continue;
            };
            let led = led.filter(|led| led.membership == own.membership)?;
            let entry = led.committed?;
            let accepts =
                |voter: &u64| matches!(answers.get(voter), Some(Some(it)) if it.term <= led.term);
            if is_majority(members, accepts) {
                return Some(entry.index);
            }
            NOT_CONFIRMED.clone_into(awaited);
        }
    }

    async fn apply_through(&self, index: u64, awaited: &mut String) -> Result<(), String> {
        *awaited = format!("log entry {index} is not applied yet");
        let wait = self.raft.wait(None);
        let applied = wait.applied_index_at_least(Some(index), "catch up").await;
        applied.map(drop).map_err(|error| error.to_string())
    }

    /// Asks the leader for the index of the last log entry that was committed at `since` or later.
    async fn ask_leader(
        &self,
        leader: Vote,
        address: &str,
        since: Moment,
    ) -> Result<ReadIndex, String> {
        let mut last = self.reads.lock().await;
        // Requested by another reader, while this one was waiting.
        if let Some(last) = last.filter(|last| last.asked > since && last.leader == leader) {
            return Ok(last);
        }
        let link = self
            .links
            .get(leader.leader_id.voted_for, address, Lane::Reads);
        let asked = self.shared.peers.acknowledgements.now();
        let index = link.lock().await.read_index().await;
        let index = index.map_err(|error| error.to_string())?;
        Ok(*last.insert(ReadIndex {
            asked,
            leader,
            index,
        }))
    }

    /// Confirms that a majority has accepted a leader after `since`. The leader itself has answered since then.
    async fn confirm_leader(&self, leader: Vote, since: Moment) -> Result<(), String> {
        // Not from the metrics, which may lag behind a vote that this member has already given.
        let state = self.raft.with_raft_state(|state| {
            let members = state.membership_state.effective().membership().clone();
            (*state.vote_ref(), members)
        });
        let (vote, members) = state.await.map_err(|fatal| cause(fatal).to_string())?;
        if vote != leader {
            return Err(LEADER_CHANGED.to_owned());
        }
        let record = &self.shared.peers.acknowledgements;
        let (term, certain) = (
            leader.leader_id.term,
            [self.shared.id, leader.leader_id.voted_for],
        );
        let voters = members.voter_ids().filter(|id| !certain.contains(id));
        let ask = async |voter| {
            let link = self
                .links
                .get(voter, members.get_node(&voter)?, Lane::Reads);
            let mut link = link.lock().await;
            // Another reader may have asked, while this one was waiting.
            if record.of_member(voter, term) > Some(since) {
                return None;
            }
            link.pass_on_heartbeat(leader).await.ok()
        };
        let mut asked: FuturesUnordered<_> = voters.map(ask).collect();
        while record.of_majority(&members, term, &certain) < Some(since) {
            asked.next().await.ok_or(NOT_CONFIRMED)?;
        }
        Ok(())
    }
}

/// Whether more than half of each set of voters counts.
pub(super) fn is_majority(members: &Membership, counts: impl Fn(&u64) -> bool) -> bool {
    let has_majority = |voters: &BTreeSet<u64>| {
        let counted = voters.iter().filter(|id| counts(id)).count();
        2 * counted > voters.len()
    };
    members.get_joint_config().iter().all(has_majority)
}
