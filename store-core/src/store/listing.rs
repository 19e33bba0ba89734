//! Lists a new build when it first leads, even if the program writes nothing. A later release can then go back to it.
//!
//! A state without a list gets one only with a write. So a start alone leaves the data readable for release 0.2.

use std::sync::Arc;

use proposer::internal::threads;
use proposer::{Caller, Limits, Proposer};

use crate::commit::store_state::StoreState;
use crate::commit::transaction::OpenTransaction;
use crate::store::Core;

impl Core {
    /// Nothing depends on its success, because the first write lists the build, too.
    pub(super) fn list_when_leading(&self) {
        if !is_unlisted(&self.shared) {
            return;
        }
        if self.proposer.cluster().is_none() {
            return list(&self.shared, &*self.proposer, &self.limits);
        }
        // The thread has no handle of the store, so dropping the last one still closes the store, which ends the wait.
        let (shared, proposer, limits) = (
            Arc::clone(&self.shared),
            Arc::clone(&self.proposer),
            self.limits,
        );
        let wait = move || {
            while is_unlisted(&shared) {
                // Subscribe before the attempt, so that no election is missed.
                let changed = shared.standing.next_change();
                list(&shared, &*proposer, &limits);
                if is_unlisted(&shared) && changed.wait().is_err() {
                    return;
                }
            }
        };
        _ = threads::builder("list-build").spawn(wait);
    }
}

fn is_unlisted(shared: &StoreState) -> bool {
    let state = shared.snapshot();
    let (tables, program) = (state.tables(), &shared.program);
    // A build that returns may give its defaults to records that it has not seen.
    let has_residues = || {
        tables
            .kinds()
            .iter()
            .any(|it| tables.has_residues(it.ordinal))
    };
    tables.builds.as_ref().is_some_and(|it| {
        !program.is_writer_of(it)
            && (it.find(program.build()).is_none() || !it.is_complete || has_residues())
    })
}

/// Commits a transaction without changes, which has the list. On a follower, it is aborted.
fn list(shared: &StoreState, proposer: &dyn Proposer, limits: &Limits) {
    let open = OpenTransaction::begin(shared, proposer, limits, shared.lock_writer());
    let pending = open.propose(Caller::Blocking);
    _ = pending.returning(Ok::<_, ()>(())).wait();
}
