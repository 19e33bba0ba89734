//! Lets a blocking caller append and apply its own proposal while the driver's thread sleeps. That saves two hand-offs between threads.
//!
//! `propose` wakes nobody for such a proposal. The caller's [`Turn`] then carries out the state's actions until its group is applied, or an
//! append does not commit. It leaves everything else to the thread.

use std::sync::Arc;

use proposer::{ProposalId, Turn};
use tokio::runtime::Handle;

use super::{Driver, Seat, guarded};
use crate::error::Result;
use crate::shared::{Shared, lock};
use crate::state::{Action, Call};

/// Whether this thread may wait for the database. A thread within one runtime cannot wait in another.
pub(crate) fn may_block() -> bool {
    Handle::try_current().is_err_and(|it| it.is_missing_context())
}

/// Returns the turn of the caller whose proposal is the next to be appended.
pub(crate) fn turn(shared: &Arc<Shared>, seat: &Arc<Seat>, proposal: ProposalId) -> Turn {
    let (running, dropped, seat) = (Arc::clone(shared), Arc::clone(shared), Arc::clone(seat));
    let commit = move || {
        if commit_oldest(&running, &seat, proposal) == Commit::LeftToDriver {
            running.wake_driver();
        }
    };
    Turn::new(commit, move || dropped.wake_driver())
}

#[derive(PartialEq, Eq)]
enum Commit {
    Applied,
    LeftToDriver,
}

fn commit_oldest(shared: &Shared, seat: &Seat, proposal: ProposalId) -> Commit {
    // The turn may have moved to another thread.
    if !may_block() {
        return Commit::LeftToDriver;
    }
    let Some(_loan) = shared.turn.borrow() else {
        return Commit::LeftToDriver;
    };
    let mut seat = lock(seat);
    let Some(driver) = seat.as_mut().filter(|it| it.failure.is_none()) else {
        return Commit::LeftToDriver;
    };
    if !shared.look(|state| state.is_next(proposal)) {
        // Other work comes first, and only the driver may do it.
        return Commit::LeftToDriver;
    }
    let is_applied = shared.as_own_thread(|| guarded(|| driver.commit_group()));
    shared.decide(|state, _, _| state.end_call());
    match is_applied {
        Ok(true) => Commit::Applied,
        Ok(false) => Commit::LeftToDriver,
        Err(failure) => {
            driver.failure = Some(failure);
            Commit::LeftToDriver
        }
    }
}

impl Driver {
    /// Returns whether it has applied the oldest group.
    fn commit_group(&mut self) -> Result<bool> {
        // A login needs more stack than a caller may have.
        while self.session.is_open() {
            let action = self.next();
            let is_append = matches!(action, Action::Encode(..) | Action::Append { .. });
            let is_apply = matches!(action, Action::Call(Call::ApplyGroup(..)));
            self.carry_out(action)?;
            if !is_append {
                return Ok(is_apply);
            }
        }
        Ok(false)
    }
}
