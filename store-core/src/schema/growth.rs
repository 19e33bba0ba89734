//! By how much changes grow the encoded state.

use std::iter::Sum;
use std::ops::{Add, Sub};

use crate::schema::event::Event;
use crate::schema::{Schema, kind_of};

/// A change of the size, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Growth {
    pub(crate) all: i64,
    /// The part of it that counts towards the quota.
    pub(crate) in_quota: i64,
}

impl Growth {
    /// Returns the size of an object in the log, which is within a few bytes of its size in a checkpoint.
    pub(crate) fn of<S: Schema>(object: S::Any) -> Self {
        let is_outside = kind_of::<S>(&object).is_outside_quota;
        let all = (S::encoded_change_len(&Event::Created(object)) as u64).cast_signed();
        Self {
            all,
            in_quota: if is_outside { 0 } else { all },
        }
    }

    /// Returns a growth that is not negative as a number of bytes.
    pub(crate) fn len(self) -> usize {
        self.all.try_into().unwrap_or(0)
    }

    /// Returns the size of the objects that changes add.
    pub(crate) fn added<S: Schema>(changes: &[Event<S>]) -> Self {
        Self::of_all(changes, Event::added)
    }

    /// Returns the size of the objects that changes remove. Updates must have their old objects.
    pub(crate) fn removed<S: Schema>(changes: &[Event<S>]) -> Self {
        Self::of_all(changes, Event::removed)
    }

    fn of_all<S: Schema>(changes: &[Event<S>], object: fn(&Event<S>) -> Option<&S::Any>) -> Self {
        let mut sum = Self::default();
        for change in changes {
            if let Some(object) = object(change) {
                sum = sum + Self::of::<S>(object.clone());
            }
        }
        sum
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
