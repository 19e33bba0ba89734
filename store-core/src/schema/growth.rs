//! By how much changes grow the encoded state.

use std::iter::Sum;
use std::ops::{Add, Sub};

use crate::schema::codec::change_len;
use crate::schema::dyn_object::DynObject;
use crate::schema::event::Event;
use crate::schema::kind_def::KindDef;

/// A change of the size, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    pub(crate) all: i64,
    /// The part of it that counts towards the quota.
    pub(crate) in_quota: i64,
}

impl Growth {
    /// Returns the size of an object in the log, which is within a few bytes of its size in a checkpoint.
    pub(crate) fn of(object: &DynObject) -> Self {
        Self::of_body(object.kind(), object.body_len())
    }

    /// Like [`Growth::of`], for an object whose encoding has this size.
    pub(crate) fn of_body(kind: &KindDef, body_len: usize) -> Self {
        let all = (change_len(kind, kind.format, body_len) as u64).cast_signed();
        Self {
            all,
            in_quota: if kind.is_outside_quota { 0 } else { all },
        }
    }

    /// Returns a growth that is not negative as a number of bytes.
    pub(crate) fn len(self) -> usize {
        self.all.try_into().unwrap_or(0)
    }

    /// Returns the size of the objects that changes add.
    pub(crate) fn added(changes: &[Event]) -> Self {
        changes.iter().filter_map(Event::added).map(Self::of).sum()
    }

    /// Returns the size of the objects that changes remove. Updates must have their old objects.
    pub(crate) fn removed(changes: &[Event]) -> Self {
        let removed = changes.iter().filter_map(Event::removed);
        removed.map(Self::of).sum()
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

impl Sub for Growth {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        Self {
            all: self.all - other.all,
            in_quota: self.in_quota - other.in_quota,
        }
    }
}

impl Sum for Growth {
    fn sum<I: Iterator<Item = Self>>(parts: I) -> Self {
        parts.fold(Self::default(), Add::add)
    }
}
