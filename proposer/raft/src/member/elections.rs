//! Ends what openraft would leave open for good: an election whose votes arrive late, and a handover that has failed.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::raft::VoteRequest;
use tokio::time::Instant;

use crate::base::sync::lock;
use crate::base::types::{LogId, Vote, nobody};
use crate::member::Member;

/// Makes this member the leader if a majority has voted for it, although openraft has stopped waiting. Runs until openraft has stopped.
pub(crate) async fn count_late_votes(member: Arc<Member>) {
    loop {
        let (mut request, mut voters) = member.shared.campaign.late_votes().await;
        // openraft stores the member's own vote before it asks the others.
        voters.insert(member.shared.id);
        let vote = request.vote;
        // The log, and with it the voters, cannot change while the member has this vote.
        let has_won = member.raft.with_raft_state(move |state| {
            let members = state.membership_state.effective().membership();
            let is_majority =
                |all: &BTreeSet<u64>| all.intersection(&voters).count() > all.len() / 2;
            *state.vote_ref() == vote && members.get_joint_config().iter().all(is_majority)
        });
        let Ok(has_won) = has_won.await else { return };
        if has_won {
            // A member leads once it accepts its own vote as committed. openraft refuses that if a later term has begun meanwhile.
            request.vote.committed = true;
            let _stopped = member.raft.vote(request).await;
        }
    }
}

impl Member {
    /// Records that this member begins a handover in `term`, which may take `limit`. A repetition does not extend that time.
    pub(super) fn note_handover(&self, term: u64, limit: Duration) {
        let mut handover = lock(&self.handover);
        if handover.is_none_or(|(begun, _)| begun != term) {
            *handover = Some((term, Instant::now() + limit));
        }
    }

    /// Resigns if a handover has not ended in time. openraft would neither lead nor campaign again.
    pub(crate) async fn end_failed_handover(&self) {
        let is_over = |(_, deadline): &mut (u64, Instant)| *deadline <= Instant::now();
        let Some((term, _)) = lock(&self.handover).take_if(is_over) else {
            return;
        };
        let metrics = self.metrics();
        if (metrics.current_leader, metrics.current_term) == (Some(self.shared.id), term) {
            // Disturbs nobody if this member is only cut off: a successor's vote in that term is the greater one.
            let _stopped = self.resign(term + 1).await;
        }
    }

    /// Ends this member's leadership with a vote for nobody in `term`, and returns that vote.
    pub(super) async fn resign(&self, term: u64) -> io::Result<Vote> {
        let vote = Vote::new(term, nobody(self.shared.id));
        let mut request = VoteRequest::new(vote, Some(LogId::new_term_index(term, 0)));
        request.leadership_transfer = true;
        self.raft.vote(request).await.map_err(io::Error::other)?;
        Ok(vote)
    }
}
