//! The encoded size of the committed state, by which a log on disk limits its files.
//!
//! Counting begins when the log first asks, so a store in memory does not pay for it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{iter, thread};

use proposer::ahead::Ahead;

use crate::engine::Share;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::view::read::Read as _;
use crate::view::snapshot::Snapshot;

/// From this number of objects on, several threads count them.
const THREADED_MIN: u64 = 10_000;
const SHARES: usize = 4;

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
        let of_share = |share| {
            let mut bytes = 0;
            for kind in S::kinds() {
                (kind.scan)(committed.tables().0, share, &mut |object| {
                    bytes += size::<S>(object);
                });
            }
            bytes
        };
        self.0
            .get_or_init(|| sum_of_shares(committed.objects(), &of_share).into());
    }

    /// Returns by how much a transaction will grow the state, if counting has begun. Its author has the objects in the processor's cache.
    #[inline]
    pub(crate) fn measure<S: Schema>(&self, events: &[Event<S>]) -> Option<i64> {
        self.0.get().map(|_| growth(events))
    }

    /// Counts the events that lead to a new committed state, unless they were measured before.
    pub(crate) fn count<S: Schema>(&self, events: &[Event<S>], measured: Option<i64>) {
        let Some(total) = self.0.get() else { return };
        let growth = measured.unwrap_or_else(|| growth(events));
        total.store(
            total.load(Ordering::Relaxed).saturating_add_signed(growth),
            Ordering::Relaxed,
        );
    }
}

/// The code for threads is large, so this function has no type parameter.
fn sum_of_shares(objects: u64, of_share: &(dyn Fn(Share) -> u64 + Sync)) -> u64 {
    if objects < THREADED_MIN {
        return of_share(Share::ALL);
    }
    let mut jobs = (0..SHARES).map(|number| move || of_share(Share { number, of: SHARES }));
    thread::scope(|scope| {
        let mut ahead = Ahead::new(scope, 0);
        iter::from_fn(|| ahead.next_of(&mut jobs)).sum()
    })
}

/// The events must have their old objects.
fn growth<S: Schema>(events: &[Event<S>]) -> i64 {
    let of = |object: &S::Any| size::<S>(object.clone()).cast_signed();
    let of_event = |event: &Event<S>| match event {
        Event::Created(new) => of(new),
        Event::Updated { old, new } => of(new) - old.as_ref().map_or(0, of),
        Event::Deleted(old) => -of(old),
    };
    events.iter().map(of_event).sum()
}

/// Returns the size of an object in the log, which is within a few bytes of its size in a saved state.
fn size<S: Schema>(object: S::Any) -> u64 {
    S::encoded_change_len(&Event::Created(object)) as u64
}
