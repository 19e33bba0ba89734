//! The encoded size of the committed state, by which a log on disk limits its files, and the quota limits the state.
//!
//! Counting begins when the log first asks or a quota is set, so other stores do not pay for it.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{iter, thread};

use proposer::internal::ahead::Ahead;

use crate::engine::Share;
use crate::schema::Schema;
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::growth::Growth;
use crate::view::read::Read as _;
use crate::view::snapshot::Snapshot;

/// From this number of objects on, several threads count them.
const THREADED_MIN: u64 = 10_000;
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
    pub(crate) fn begin<S: Schema>(&self, committed: &Snapshot<S>) {
        let of_share = |share| {
            let mut sum = Growth::default();
            for kind in S::kinds() {
                (kind.scan)(committed.tables().0, share, &mut |object| {
                    sum = sum + Growth::of::<S>(object);
                });
            }
            sum
        };
        self.begin_with(committed.objects(), &of_share);
    }

    fn begin_with(&self, objects: u64, of_share: &(dyn Fn(Share) -> Growth + Sync)) {
        self.0.get_or_init(|| {
            let totals = Totals::default();
            totals.add(sum_of_shares(objects, of_share));
            totals
        });
    }

    /// Returns by how much these changes will grow the state, if counting has begun. Updates must have their old objects.
    #[inline]
    pub(crate) fn measure<S: Schema>(&self, changes: &mut Changes<S>) -> Option<Growth> {
        self.0.get().map(|_| changes.measure())
    }

    /// Like [`measure`](Self::measure), for the difference between two states. Also returns the size of its old and new objects.
    pub(crate) fn measure_difference<S: Schema>(
        &self,
        events: &[Event<S>],
    ) -> Option<(Growth, usize)> {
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

/// The code for threads is large, so this function has no type parameter.
fn sum_of_shares(objects: u64, of_share: &(dyn Fn(Share) -> Growth + Sync)) -> Growth {
    if objects < THREADED_MIN {
        return of_share(Share::ALL);
    }
    let mut jobs = (0..SHARES).map(|number| move || of_share(Share { number, of: SHARES }));
    thread::scope(|scope| {
        let mut ahead = Ahead::new(scope, 0);
        iter::from_fn(|| ahead.next_of(&mut jobs)).sum()
    })
}
