//! Lets a blocking caller write and apply its own proposal while the journal is idle. That saves two context switches.
//!
//! `propose` leaves such a proposal in [`JournalState::head`], and wakes no thread. The caller then takes the writer's place for one flush.
//! If the writer is busy, or there is more to do than a flush, the caller wakes the writing thread instead.
//!
//! # Order
//! 1. The head is filled only while no proposal is in flight, and is taken only under the writer's lock. So it is written first.
//! 2. Each thread locks `applying` before it unlocks the writer. So its proposals are applied before all later ones.

use std::cell::Cell;
use std::ptr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::journal::JournalState;
use crate::journal::commands::Group;
use crate::journal::writer::{SharedWriter, Writer, apply_unlocked};
use proposer::internal::lock;

thread_local! {
    /// The journal for which this thread has offered to commit. Null once that journal has accepted the offer.
    static OFFER: Cell<*const JournalState> = const { Cell::new(ptr::null()) };
}

/// Restores the previous offer, also after a panic. A transaction may commit to another store.
struct PreviousOffer(*const JournalState);

impl Drop for PreviousOffer {
    fn drop(&mut self) {
        OFFER.set(self.0);
    }
}

/// Whether this thread commits its next proposal itself. Call it while the intake is locked.
pub(in crate::journal) fn accept_offer(shared: &JournalState) -> bool {
    let is_accepted = ptr::eq(OFFER.get(), shared)
        && shared.in_flight.load(Ordering::Acquire) == 0
        && !shared.has_many_writers.load(Ordering::Relaxed);
    if is_accepted {
        OFFER.set(ptr::null());
    }
    is_accepted
}

/// Calls `submit`, and commits its proposal if the journal was idle.
pub(in crate::journal) fn commit(
    shared: &JournalState,
    writer: &SharedWriter,
    submit: &mut dyn FnMut(),
) {
    let previous = PreviousOffer(OFFER.replace(shared));
    submit();
    let is_accepted = OFFER.get().is_null();
    drop(previous);
    if is_accepted && commit_head(shared, writer).is_none() {
        shared.wake_writer();
    }
}

/// Returns `None` if it leaves something to the writing thread.
fn commit_head(shared: &JournalState, writer: &SharedWriter) -> Option<()> {
    let mut held = writer.try_lock().ok()?;
    let writer = held.as_mut()?;
    let group = writer.on_disk(Writer::write_head)??;
    let replica = Arc::clone(&writer.compaction.replica);
    apply_unlocked(shared, &*replica, held, group);
    Some(())
}

impl Writer {
    /// Makes the head durable and returns it, unless the log needs more than that.
    fn write_head(&mut self) -> Result<Option<Group>, String> {
        self.compaction.follow_state(self.disk_space.free)?;
        if self.log.is_file_full()
            || self.is_space_low().map_err(|error| error.to_string())?
            || self.compaction.is_due(self.log.accepted().version)
        {
            return Ok(None);
        }
        let mut group = Group::from_iter(lock(&self.shared.head).take());
        if group.is_empty() || !self.write(&group)? {
            if let Some(head) = group.pop_front() {
                *lock(&self.shared.head) = Some(head);
            }
            return Ok(None);
        }
        self.accept_growth();
        Ok(Some(group))
    }
}
