//! Lets a blocking caller write and apply its own proposal while the journal is idle. That saves two context switches.
//!
//! `propose` leaves such a proposal in [`JournalState::head`], and wakes no thread. The caller's [`Turn`] then takes the writer's place for
//! one flush. If the writer is busy, or there is more to do than a flush, the caller wakes the writing thread instead.
//!
//! # Order
//! 1. The head is filled only while no proposal is in flight, and is taken only under the writer's lock. So it is written first.
//! 2. Each thread locks `applying` before it unlocks the writer. So its proposals are applied before all later ones.

use std::sync::Arc;

use crate::journal::JournalState;
use crate::journal::commands::Group;
use crate::journal::writer::{SharedWriter, Writer, apply_unlocked};
use proposer::Turn;
use proposer::internal::lock;

/// Returns the turn of the caller whose proposal has just become the head.
pub(in crate::journal) fn turn(shared: &Arc<JournalState>, writer: &Arc<SharedWriter>) -> Turn {
    let (running, dropped, writer) = (Arc::clone(shared), Arc::clone(shared), Arc::clone(writer));
    let commit = move || {
        if commit_head(&running, &writer) == Commit::LeftToWriter {
            running.wake_writer();
        }
    };
    Turn::new(commit, move || dropped.wake_writer())
}

#[derive(PartialEq, Eq)]
enum Commit {
    Applied,
    LeftToWriter,
}

fn commit_head(shared: &JournalState, writer: &SharedWriter) -> Commit {
    let Ok(mut held) = writer.try_lock() else {
        return Commit::LeftToWriter;
    };
    // The writing thread has not begun yet, or has ended.
    let Some(writer) = held.as_mut() else {
        return Commit::LeftToWriter;
    };
    // Only the writing thread reports a failure, or does more than a flush.
    let Some(Some(group)) = writer.on_disk(Writer::write_head) else {
        return Commit::LeftToWriter;
    };
    let replica = Arc::clone(&writer.compaction.replica);
    apply_unlocked(shared, &*replica, held, group);
    Commit::Applied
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
