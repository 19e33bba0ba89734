//! The numbers that order a replicated history. Each has its own type: the transaction ([`Version`]), the history it belongs to
//! ([`Epoch`]), the leadership in which it was submitted ([`Term`]), and the attempt within that leadership ([`Incarnation`]).

use std::fmt;

macro_rules! number {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub struct $name(u64);

        impl $name {
            /// Zero: the value before the first event.
            pub const ZERO: Self = Self(0);

            /// Wraps a number.
            #[must_use]
            pub const fn new(number: u64) -> Self {
                Self(number)
            }

            /// Returns the number.
            #[must_use]
            pub const fn get(self) -> u64 {
                self.0
            }

            /// Returns the number that follows this one.
            ///
            /// # Panics
            /// On overflow, which takes 584 years at a billion steps per second.
            #[must_use]
            #[inline]
            pub const fn next(self) -> Self {
                Self(self.0.checked_add(1).expect("a counter does not reach u64::MAX"))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

number! {
    /// The number of a committed transaction: store-wide, and the same on every replica. Versions have no gaps within an
    /// [`Epoch`]. The first transaction of an epoch may [leap](Version::leap_above).
    ///
    /// Version 0 is the empty store of a new history.
    Version
}

number! {
    /// The ID of a history. Versions of different epochs are not comparable.
///
/// A new cluster and a restore of a backup each begin a new epoch.
    Epoch
}

number! {
    /// The number of a leadership. Each new leader, and each restart of a single node, gets a greater one.
    Term
}

number! {
    /// The number of an attempt within a term. After dropping proposals, a leader submits new ones in the next incarnation. So a
    /// replica can distinguish a proposal that was built on a dropped one from its replacement with the same version.
    Incarnation
}

/// A leap skips at least this many versions: more than a store usually commits between two backups.
const LEAP_MIN: u64 = 1 << 30;
/// A leap skips a multiple of this many versions. So its version identifies the one before it, among far more than a leader has in
/// flight, and replicas can skip a leap that was built on a dropped proposal.
const LEAP_UNIT: u64 = 1 << 16;
/// Every leap ends above this, which counting would not reach in nine years at a million transactions a second.
const LEAPT: u64 = 1 << 48;
/// No leap begins above this. A checkpoint holds versions up to twice as large.
const LEAP_FROM_MAX: u64 = 1 << 62;

impl Version {
    /// Returns a version that [follows](Version::follows) this one, and is at least a billion above both this one and `used`. `None` if one
    /// of them exceeds 2^62.
    ///
    /// A store leaps when it continues a history whose end was lost, so that it uses no version of the lost part again.
    #[must_use]
    pub fn leap_above(self, used: Self) -> Option<Self> {
        let from = self.max(used).0.max(LEAPT);
        (from <= LEAP_FROM_MAX)
            .then(|| Self(self.0 + (from - self.0).next_multiple_of(LEAP_UNIT) + LEAP_MIN + 1))
    }

    /// Returns the smallest version from this leap on that also [follows](Version::follows) `before`, which is earlier.
    #[doc(hidden)]
    #[must_use]
    pub fn following(self, before: Self) -> Option<Self> {
        before.leap_above(Self(self.0.saturating_sub(LEAP_MIN + 1)))
    }

    /// Whether this version is that of a [leap](Version::leap_above), or comes after one.
    #[must_use]
    pub const fn has_leapt(self) -> bool {
        self.0 > LEAPT
    }

    /// Whether a transaction with this version can come directly after `before`: as the next one, or as a [leap](Version::leap_above).
    #[must_use]
    pub const fn follows(self, before: Self) -> bool {
        match self.0.checked_sub(before.0) {
            Some(step) => step == 1 || step > LEAP_MIN && step % LEAP_UNIT == 1,
            None => false,
        }
    }

    /// Returns the version before this one; `None` at zero.
    #[must_use]
    pub const fn previous(self) -> Option<Self> {
        match self.0.checked_sub(1) {
            Some(number) => Some(Self(number)),
            None => None,
        }
    }
}

impl Term {
    /// Returns the fencing token of a leader whose log does not [raise its terms](crate::Quorum::raise_term). `version` is that of the
    /// state with which the leadership, or its epoch, has begun.
    ///
    /// The token is the term itself until the history [leaps](Version::leap_above) in a restore. From then on, the version is added, which
    /// is above all tokens of the lost history. Neither number ever falls, so each leader has a greater token than the one before.
    #[must_use]
    pub const fn fencing_token(self, version: Version) -> Self {
        if version.has_leapt() && self.0 <= LEAPT {
            Self(self.0.saturating_add(version.0))
        } else {
            self
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leap_follows_only_the_version_that_it_was_built_on() {
        let base = Version(5_000);
        for used in [0, 5_000, 5_001, 1 << 50, LEAP_FROM_MAX] {
            let leap = base.leap_above(Version(used)).unwrap();
            assert!(leap.0 > used.max(base.0) + 1_000_000_000);
            let followed = (0..60_000).filter(|other| leap.follows(Version(*other)));
            assert_eq!(followed.collect::<Vec<_>>(), [base.0]);
            assert!(!leap.next().follows(base), "the leap itself was dropped");
            assert!(!leap.follows(leap));
        }
        assert_eq!(base.leap_above(Version(u64::MAX)), None);
    }
}
