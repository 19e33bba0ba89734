//! Linearizable reads, and the confirmation of a leadership on which they rest.
//!
//! A leader's commit index covers everything that was committed before a read if a majority still accepts that leader after the read
//! has begun. Only answers to requests that were sent after the beginning show that. No clock and no timeout is involved.
//!
//! A follower does not take its leader's word for it, because a leader of release 0.2.4 may count an older answer. The follower and
//! its leader are a majority of three voters. If they are none, the follower passes a heartbeat of the leader on to the other voters.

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
use crate::base::types::{LogId, Vote};
use crate::member::Member;
use crate::member::protocol::link::Lane;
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
