//! The effect of a change on the result of a query.

use std::sync::Arc;

use crate::object::query::candidate::{Candidate, Catalog};
use crate::object::query::condition::Condition;
use crate::schema::event::Change;
use crate::watch::matching::Match;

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
    ///
    /// If both objects are `None`, the store cannot tell whether an object has left, because the old object of an update is unknown: read
    /// the result again. That happens only if a resumed watch matches more than the query, for example the whole table.
    Left {
        /// The object before the change; `None` if it is unknown.
        old: Option<&'a Arc<O>>,
        /// The object now; `None` if it was deleted, or may never have been in the result.
        new: Option<&'a Arc<O>>,
    },
}

impl<'a, O: 'static> ResultChange<'a, O> {
    /// Returns the effect of a change, or `None` if there is none.
    pub(crate) fn of(
        change: &Change<'a, O>,
        catalog: &dyn Catalog,
        query: &Condition,
    ) -> Option<Self> {
        let finds = |object: &O| query.matches(&mut Candidate::new(catalog, object));
        match *change {
            Change::Created(new) => finds(new).then_some(Self::Entered(new)),
            Change::Deleted(old) => finds(old).then_some(Self::Left {
                old: Some(old),
                new: None,
            }),
            Change::Updated { old: None, new } if finds(new) => Some(Self::Entered(new)),
            Change::Updated { old: None, new } => {
                let may_have_left =
                    Match::by_key(query, &mut Candidate::new(catalog, &**new)) != Match::No;
                may_have_left.then_some(Self::Left {
                    old: None,
                    new: None,
                })
            }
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
