//! The changes of one transaction, as the pipeline and the history keep them: the events and their sizes, but no bytes.

use std::ops::Deref;
use std::sync::Arc;

use crate::schema::event::Event;
use crate::schema::growth::Growth;

/// Changes above this size, such as those of a restore, take a noticeable share of the memory.
pub(super) const LARGE_BYTES: usize = 16 << 20;

/// The changes of one transaction, in order. Clones share them.
#[derive(Clone)]
pub(crate) struct Changes {
    events: Arc<[Event]>,
    /// Their size in the log.
    pub(super) encoded_len: usize,
    /// The size of the objects that they replace or delete. Zero unless the store counts its size, which needs that pass anyway.
    pub(super) removed_len: usize,
}

impl Changes {
    pub(crate) fn new(events: impl Into<Arc<[Event]>>, encoded_len: usize) -> Self {
        Self {
            events: events.into(),
            encoded_len,
            removed_len: 0,
        }
    }

    pub(crate) fn shared(&self) -> Arc<[Event]> {
        Arc::clone(&self.events)
    }

    /// Returns the changes, so that they get their old objects. Clones keep what they have.
    pub(crate) fn events_mut(&mut self) -> &mut [Event] {
        Arc::make_mut(&mut self.events)
    }

    pub(crate) const fn encoded_len(&self) -> usize {
        self.encoded_len
    }

    pub(crate) const fn are_large(&self) -> bool {
        self.encoded_len > LARGE_BYTES
    }

    /// Returns an upper bound for the size of their old and new objects.
    pub(crate) const fn objects_len(&self) -> usize {
        self.encoded_len + self.removed_len
    }

    /// Returns what they count in a history. Each new object is in the state, or a later transaction counts it as removed. So the two
    /// sizes need not be added.
    pub(crate) fn kept_len(&self) -> usize {
        self.encoded_len.max(self.removed_len)
    }

    /// Returns by how much the changes grow the state. Updates must have their old objects.
    ///
    /// `added` is the size of the new objects, if that is known.
    pub(crate) fn measure(&mut self, added: Option<Growth>) -> Growth {
        added.unwrap_or_else(|| Growth::added(self)) - self.measure_removed()
    }

    /// Notes and returns the size of the objects that the changes remove.
    pub(crate) fn measure_removed(&mut self) -> Growth {
        self.note_removed(Growth::removed(self))
    }

    /// Like [`Changes::measure_removed`], if that size is known.
    pub(crate) fn note_removed(&mut self, removed: Growth) -> Growth {
        self.removed_len = removed.len();
        removed
    }

    /// Lets the size of applied changes cover the objects that they have deleted. The log may have had only their tombstones.
    pub(crate) fn count_deleted(&mut self) {
        self.encoded_len = self.encoded_len.max(deletion_lens(self).sum());
    }
}

impl Deref for Changes {
    type Target = [Event];

    fn deref(&self) -> &[Event] {
        &self.events
    }
}

impl Event {
    /// Returns the size of the change in the log, in bytes. It visits all fields of the object.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        Growth::of(self.object()).len()
    }
}

/// Returns the size of the largest deletion, which does not count towards the log's limit.
pub(crate) fn exempt_len(changes: &[Event]) -> usize {
    deletion_lens(changes).max().unwrap_or(0)
}

fn deletion_lens(changes: &[Event]) -> impl Iterator<Item = usize> {
    let is_deletion = |change: &&Event| matches!(change, Event::Deleted(_));
    changes.iter().filter(is_deletion).map(Event::encoded_len)
}
