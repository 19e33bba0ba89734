//! The encoded size of the committed state, by which a log on disk limits its files, and the quota limits the state.
//!
//! Counting begins when the log first asks or a quota is set, so other stores do not pay for it.

use std::ops::{Add, Neg};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};
use std::{iter, thread};

use proposer::ahead::Ahead;

use crate::engine::Share;
use crate::schema::event::Event;
use crate::schema::{Schema, kind_of};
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

/// A change of the size, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    all: i64,
    /// The part of it that counts towards the quota.
    pub(crate) in_quota: i64,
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
                    sum = sum + size::<S>(object);
                });
            }
            sum
        };
        self.0.get_or_init(|| {
            let totals = Totals::default();
            totals.add(sum_of_shares(committed.objects(), &of_share));
            totals
        });
    }

    /// Returns by how much these events will grow the state, if counting has begun.
    #[inline]
    pub(crate) fn measure<S: Schema>(&self, events: &[Event<S>]) -> Option<Growth> {
        self.0.get().map(|_| growth(events, S::Any::clone))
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

impl Add for Growth {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            all: self.all + other.all,
            in_quota: self.in_quota + other.in_quota,
        }
    }
}

impl Neg for Growth {
    type Output = Self;

    fn neg(self) -> Self {
        Self {
            all: -self.all,
            in_quota: -self.in_quota,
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
        iter::from_fn(|| ahead.next_of(&mut jobs)).fold(Growth::default(), Add::add)
    })
}

/// Returns the growth by events, which must have their old objects. It measures what `measured` returns for each object.
pub(super) fn growth<S: Schema>(
    events: &[Event<S>],
    measured: impl Fn(&S::Any) -> S::Any,
) -> Growth {
    let of = |object: &S::Any| size::<S>(measured(object));
    let of_event = |event: &Event<S>| match event {
        Event::Created(new) => of(new),
        Event::Updated { old, new } => of(new) + -old.as_ref().map(of).unwrap_or_default(),
        Event::Deleted(old) => -of(old),
    };
    events
        .iter()
        .map(of_event)
        .fold(Growth::default(), Add::add)
}

/// Returns the size of an object in the log, which is within a few bytes of its size in a saved state.
fn size<S: Schema>(object: S::Any) -> Growth {
    let is_outside = kind_of::<S>(&object).is_outside_quota;
    let all = (S::encoded_change_len(&Event::Created(object)) as u64).cast_signed();
    Growth {
        all,
        in_quota: if is_outside { 0 } else { all },
    }
}
