//! Whether a change matches a watch, if the log has kept only a part of the change.
//!
//! The log does not store the old object of an update, and on a full disk it stores only the key of a deleted object. The primary key
//! is always known, and it never changes.

use crate::object::query::candidate::Candidate;
use crate::object::query::condition::Condition;

/// An answer in three-valued logic. *And* is the minimum, and *or* is the maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Match {
    No,
    /// The answer depends on an object that the store no longer has.
    Unknown,
    Yes,
}

/// How much of the object in an event is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Known {
    Object,
    /// The object is a tombstone. Predicates must not see it.
    Key,
}

impl Match {
    /// Returns the *or* of the answers. Stops at the first that is [`Match::Yes`].
    pub(crate) fn any(answers: impl IntoIterator<Item = Self>) -> Self {
        let mut any = Self::No;
        for answer in answers {
            any = any.max(answer);
            if any == Self::Yes {
                break;
            }
        }
        any
    }

    /// Returns whether an object matches a condition, if only its primary key is known.
    pub(crate) fn by_key(condition: &Condition, candidate: &mut Candidate<'_>) -> Self {
        let mut of = |condition| Self::by_key(condition, candidate);
        match condition {
            Condition::Keys(None, _) => condition.matches(candidate).into(),
            Condition::Keys(..) | Condition::Filter(_) => Self::Unknown,
            Condition::And(all) => all.iter().map(of).min().unwrap_or(Self::Yes),
            Condition::Or(any, _) => Self::any(any.iter().map(of)),
            Condition::Not(condition) => match of(condition) {
                Self::No => Self::Yes,
                Self::Unknown => Self::Unknown,
                Self::Yes => Self::No,
            },
        }
    }
}

impl From<bool> for Match {
    fn from(matches: bool) -> Self {
        if matches { Self::Yes } else { Self::No }
    }
}
