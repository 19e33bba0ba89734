//! The encoded size of the committed state, by which a log on disk limits its files, and the quota limits the state.
//!
//! Counting begins when the log first asks or a quota is set, so other stores do not pay for it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{iter, thread};

use proposer::internal::ahead::Ahead;

use crate::engine::Share;
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::schema::tables::Tables;

/// From this number of objects on, several threads count them.
const THREADED_MIN: usize = 10_000;
const SHARES: usize = 4;

/// Change it only while the committed state cannot change otherwise, and in the same step of the pipeline.
#[derive(Default)]
pub(crate) struct StateSize(OnceLock<Totals>);

#[derive(Default)]
struct Totals {
    all: AtomicU64,
    in_quota: AtomicU64,
}

impl StateSize {
    /// Returns the size in bytes; `None` before [`begin`](Self::begin).
    pub(crate) fn bytes(&self) -> Option<u64> {
        Some(self.0.get()?.all.load(Ordering::Relaxed))
    }

    /// Returns the part of that size which counts towards the quota.
    pub(crate) fn bytes_in_quota(&self) -> Option<u64> {
        Some(self.0.get()?.in_quota.load(Ordering::Relaxed))
    }

    /// Counts all objects of the committed state, unless counting has begun already.
    pub(crate) fn begin(&self, committed: &Tables) {
        self.0.get_or_init(|| {
            let totals = Totals::default();
            totals.add(total(committed));
            totals
        });
    }

    /// Like [`Changes::measure`], if counting has begun.
    pub(crate) fn measure(&self, changes: &mut Changes, added: Option<Growth>) -> Option<Growth> {
        self.0.get().map(|_| changes.measure(added))
    }

    /// Like [`measure`](Self::measure), for the difference between two states. Also returns the size of its old and new objects.
    pub(crate) fn measure_difference(&self, events: &[Event]) -> Option<(Growth, usize)> {
        self.0.get()?;
        let (added, removed) = (Growth::added(events), Growth::removed(events));
        Some((added - removed, (added + removed).len()))
    }

    /// Counts what has led to a new committed state.
    pub(crate) fn count(&self, growth: Option<Growth>) {
        if let Some((totals, growth)) = self.0.get().zip(growth) {
            totals.add(growth);
        }
    }
}

impl Totals {
    fn add(&self, growth: Growth) {
        for (total, bytes) in [(&self.all, growth.all), (&self.in_quota, growth.in_quota)] {
            let sum = total.load(Ordering::Relaxed).saturating_add_signed(bytes);
            total.store(sum, Ordering::Relaxed);
        }
    }
}

fn total(tables: &Tables) -> Growth {
    let of_share = |share| {
        let mut sum = Growth::default();
        for table in tables.iter() {
            table.scan(share, &mut |_, object| sum = sum + Growth::of(&object));
        }
        sum
    };
    if tables.objects() < THREADED_MIN {
        return of_share(Share::ALL);
    }
    let mut jobs = (0..SHARES).map(|number| move || of_share(Share { number, of: SHARES }));
    thread::scope(|scope| {
        let mut ahead = Ahead::new(scope, 0);
        iter::from_fn(|| ahead.next_of(&mut jobs)).sum()
    })
}
