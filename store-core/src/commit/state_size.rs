//! The encoded size of the committed state, by which a log on disk limits its files.
//!
//! Counting begins when the log first asks, so a store in memory does not pay for it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::schema::Schema;
use crate::schema::event::Event;
use crate::view::snapshot::Snapshot;

/// Change it only while the committed state cannot change otherwise.
#[derive(Default)]
pub(crate) struct StateSize(OnceLock<AtomicU64>);

impl StateSize {
    /// Returns the size in bytes; `None` before [`begin`](Self::begin).
    pub(crate) fn bytes(&self) -> Option<u64> {
        self.0.get().map(|bytes| bytes.load(Ordering::Relaxed))
    }

    /// Counts all objects of the committed state, unless counting has begun already.
    pub(crate) fn begin<S: Schema>(&self, committed: &Snapshot<S>) {
        self.0.get_or_init(|| {
            let mut bytes = 0;
            committed.for_each(|object| bytes += size::<S>(object));
            bytes.into()
        });
    }

    /// Counts the events that lead to a new committed state. They have their old objects.
    pub(crate) fn count<S: Schema>(&self, events: &[Event<S>]) {
        let Some(total) = self.0.get() else { return };
        let mut bytes = total.load(Ordering::Relaxed);
        for event in events {
            let (old, new) = match event {
                Event::Created(new) => (None, Some(new)),
                Event::Updated { old, new } => (old.as_ref(), Some(new)),
                Event::Deleted(old) => (Some(old), None),
            };
            let of = |object: Option<&S::Any>| object.cloned().map_or(0, size::<S>);
            bytes = (bytes + of(new)).saturating_sub(of(old));
        }
        total.store(bytes, Ordering::Relaxed);
    }
}

/// Returns the size of an object in the log, which is within a few bytes of its size in a saved state.
fn size<S: Schema>(object: S::Any) -> u64 {
    S::encoded_change_len(&Event::Created(object)) as u64
}
