//! Applies durable transactions to the replica.
//!
//! The thread that has flushed a group applies it: another one would need longer to wake, and to load the objects into its cache. That is
//! the journal's thread, or a caller (`writer/caller.rs`). Both hold [`JournalState::applying`], so that calls do not overlap.
//!
//! # Order
//! 1. A whole group is flushed before its first transaction is applied.
//! 2. A transaction is in the history before it is applied, so that code notified of it can read it from the log.
//! 3. After an error, nothing more is applied. The journal first rejects all proposals with the reason, then ends the replica.

use std::iter;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::Ordering;

use crate::journal::JournalState;
use crate::journal::commands::{Group, panicked};
use proposer::internal::lock;
use proposer::{AbortReason, Change, Outcome, ProposalId, Replica, Term};

/// What to tell the replica.
pub(super) enum ApplierCommand {
    /// Apply these durable transactions.
    Apply(Group),
    /// Report that these transactions were dropped, and why.
    Drop(Vec<ProposalId>, AbortReason),
    /// Only wait for the previous call.
    Nothing,
    /// Make the replica the leader.
    Lead(Term),
}

/// Ends the replica if the writer has failed, or a call of the replica has.
pub(super) fn end(shared: &JournalState, replica: &dyn Replica, failure: Option<String>) {
    // Waits for a caller that is still applying its transaction.
    let applied = lock(&shared.applying).clone();
    if let Some(failure) = applied.err().or(failure) {
        let reason = AbortReason::Failed(failure);
        shared.end(reason.clone());
        let _call = shared.calling_thread.call();
        replica.end(reason);
    }
}

/// Performs a command, unless an earlier one has failed. `applying` is the content of [`JournalState::applying`].
pub(super) fn perform(
    shared: &JournalState,
    replica: &dyn Replica,
    applying: &mut Result<(), String>,
    command: ApplierCommand,
) {
    if applying.is_err() {
        return;
    }
    let _call = shared.calling_thread.call();
    let work = AssertUnwindSafe(|| {
        match command {
            ApplierCommand::Apply(group) => {
                shared
                    .has_many_writers
                    .store(group.len() > 1, Ordering::Relaxed);
                shared.in_flight.fetch_sub(group.len(), Ordering::Release);
                return apply(shared, replica, group);
            }
            ApplierCommand::Drop(ids, reason) => {
                shared.in_flight.fetch_sub(ids.len(), Ordering::Release);
                drop_all(replica, &ids, &reason);
            }
            ApplierCommand::Nothing => {}
            ApplierCommand::Lead(term) => replica.lead(term),
        }
        Ok(())
    });
    *lock(&shared.calling_since) = Some(shared.clock.elapsed());
    // The replica is user code. If it panics, waiters must still get an error.
    *applying = catch_unwind(work).unwrap_or_else(|panic| Err(panicked(&*panic)));
    *lock(&shared.calling_since) = None;
    if let Err(failure) = applying {
        // The writer checks this before it writes the next group.
        shared.end(AbortReason::Failed(failure.clone()));
    }
}

fn apply(shared: &JournalState, replica: &dyn Replica, mut group: Group) -> Result<(), String> {
    let mut applying = None;
    // What the last `push` evicted. Drop it only after the new transaction was applied.
    let mut evicted = None;
    let mut proposals = iter::from_fn(|| {
        let (proposal, size) = group.pop_front()?;
        applying = Some(proposal.id);
        let size = size.max(proposal.payload.kept_len());
        drop(evicted.replace(shared.history.push(Change::of(&proposal), size)));
        Some(proposal)
    });
    let applied = replica.apply_group(&mut proposals);
    if let Some(id) = applying {
        applied.require_accepted(id)?;
    }
    if !group.is_empty() {
        return Err("the replica applied only a part of a group".to_owned());
    }
    Ok(())
}

/// Reports dropped transactions to the replica.
fn drop_all(replica: &dyn Replica, ids: &[ProposalId], reason: &AbortReason) {
    let attempt = |id: &ProposalId| (id.term, id.incarnation);
    // One call per attempt, because `settle` also covers later proposals of the attempt.
    for dropped in ids.chunk_by(|one, next| attempt(one) == attempt(next)) {
        let (from, reason) = (dropped[0], reason.clone());
        replica.settle(Outcome::Aborted { from, reason });
    }
}
