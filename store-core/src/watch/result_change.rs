//! The effect of a change on the result of a query.

use std::sync::Arc;

use crate::schema::event::Change;

/// The effect of a change on the result of a query. To keep the result of a snapshot up to date, apply these in order.
#[derive(Debug)]
pub enum ResultChange<'a, O> {
    /// The object is now in the result. It was not before, or that is unknown.
    Entered(&'a Arc<O>),
    /// The object was in the result and still is.
    Changed {
        /// The object before.
        old: &'a Arc<O>,
        /// The object now.
        new: &'a Arc<O>,
    },
    /// The object is no longer in the result.
    Left {
        /// The object before the change; `None` if it is unknown whether it was in the result.
        old: Option<&'a Arc<O>>,
        /// The object now; `None` if it was deleted.
        new: Option<&'a Arc<O>>,
    },
}

impl<'a, O> ResultChange<'a, O> {
    /// Returns the effect of a change, or `None` if there is none. `finds` tells whether an object matches the query.
    pub(crate) fn of(change: &Change<'a, O>, finds: impl Fn(&O) -> bool) -> Option<Self> {
        match *change {
            Change::Created(new) => finds(new).then_some(Self::Entered(new)),
            Change::Deleted(old) => finds(old).then_some(Self::Left {
                old: Some(old),
                new: None,
            }),
            Change::Updated { old: None, new } if finds(new) => Some(Self::Entered(new)),
            Change::Updated { old: None, new } => Some(Self::Left {
                old: None,
                new: Some(new),
            }),
            Change::Updated {
                old: Some(old),
                new,
            } => match (finds(old), finds(new)) {
                (false, false) => None,
                (false, true) => Some(Self::Entered(new)),
                (true, true) => Some(Self::Changed { old, new }),
                (true, false) => Some(Self::Left {
                    old: Some(old),
                    new: Some(new),
                }),
            },
        }
    }
}
