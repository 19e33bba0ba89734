//! Answers heartbeats while the disk is busy.
//!
//! openraft answers an append only after all earlier entries are flushed, so a slow flush on the followers would end the leader's lease.
//! But the answer to an append without entries claims only two things: this member accepts the leader, and has stored the log up to the
//! position in the request. A heartbeat names a position that the member has acknowledged before.

use std::future::pending;
use std::io;

use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, FlushPoint};
use tokio::sync::oneshot;

use crate::base::types::{LogId, Types, Vote};
use crate::member::Member;

/// Passes an append to openraft, and returns the answer as soon as it is certain.
pub(super) async fn append(
    member: &Member,
    request: AppendEntriesRequest<Types>,
) -> io::Result<AppendEntriesResponse<Types>> {
    let (leader, position) = (request.vote, request.prev_log_id);
    let is_heartbeat = request.entries.is_empty();
    tokio::select! {
        // openraft must get the append first: it renews the lease that the answer grants.
        biased;
        response = member.raft.append_entries(request) => response.map_err(io::Error::other),
        () = accepted(member, leader, position), if is_heartbeat => Ok(AppendEntriesResponse::Success),
    }
}

/// Ends if this member still follows `leader`, and has stored its vote and its log up to `position`. Otherwise it never ends.
async fn accepted(member: &Member, leader: Vote, position: Option<LogId>) {
    let is_stored = |flushed: &Option<FlushPoint<Types>>| {
        (flushed.as_ref()).is_some_and(|at| at.vote == leader && at.last_log_id >= position)
    };
    let mut progress = member.raft.watch_log_progress();
    // A member whose disk hangs must not keep a leader in office that cannot commit without it.
    if progress.wait_until(is_stored).await.is_ok() && !member.shared.peers.flushes.is_given_up() {
        // `with_raft_state` would log an error whenever openraft's own answer comes first.
        let (answer, follows) = oneshot::channel();
        let ask = (member.raft).external_request(move |state| _ = answer.send(*state.vote_ref()));
        if ask.await.is_ok() && follows.await == Ok(leader) {
            return;
        }
    }
    pending::<()>().await;
}
