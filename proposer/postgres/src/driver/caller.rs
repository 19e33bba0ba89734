//! Lets a blocking caller append and apply its own proposal while the driver's thread sleeps. That saves two hand-offs between threads.
//!
//! `propose` wakes nobody for such a proposal. The caller then carries out the state's actions until its group is applied, or an append does
//! not commit. It leaves everything else to the thread.

use std::cell::Cell;

use proposer::ProposalId;
use tokio::runtime::Handle;

use super::{Driver, Seat, guarded};
use crate::error::Result;
use crate::shared::{Shared, lock};
use crate::state::{Action, Call};

#[derive(Clone, Copy)]
enum Offer {
    None,
    /// For the instance with this ID.
    Open(i64),
    Accepted(ProposalId),
}

thread_local! {
    static OFFER: Cell<Offer> = const { Cell::new(Offer::None) };
}

/// Restores the previous offer, because a transaction may commit to another store. After a panic, it passes the proposal on.
struct Offering<'a>(&'a Shared, Offer);

impl Drop for Offering<'_> {
    fn drop(&mut self) {
        if matches!(OFFER.replace(self.1), Offer::Accepted(_)) {
            self.0.wake_driver();
        }
    }
}

/// Whether this thread will commit the proposal, or wake the driver for it.
pub(crate) fn accept_offer(shared: &Shared, proposal: ProposalId) -> bool {
    let is_open = matches!(OFFER.get(), Offer::Open(instance) if instance == shared.id);
    if is_open {
        OFFER.set(Offer::Accepted(proposal));
    }
    is_open
}

/// Calls `submit`, and commits its proposal if the log is idle.
pub(crate) fn commit(shared: &Shared, seat: &Seat, submit: &mut dyn FnMut()) {
    // A thread within one runtime cannot wait in another.
    if !Handle::try_current().is_err_and(|it| it.is_missing_context()) {
        return submit();
    }
    let offering = Offering(shared, OFFER.replace(Offer::Open(shared.id)));
    submit();
    let offer = OFFER.replace(Offer::None);
    drop(offering);
    if let Offer::Accepted(proposal) = offer
        && commit_oldest(shared, seat, proposal).is_none()
    {
        shared.wake_driver();
    }
}

/// Returns `None` if it leaves the proposal, or a failure, to the thread.
fn commit_oldest(shared: &Shared, seat: &Seat, proposal: ProposalId) -> Option<()> {
    let _loan = shared.turn.borrow()?;
    let mut seat = lock(seat);
    let driver = seat.as_mut().filter(|it| it.failure.is_none())?;
    shared.look(|state| state.is_next(proposal)).then_some(())?;
    let is_applied = shared.as_own_thread(|| guarded(|| driver.commit_group()));
    shared.decide(|state, _, _| state.end_call());
    driver.failure = is_applied.as_ref().err().cloned();
    is_applied.ok()?.then_some(())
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
