//! Events: changes of single objects.

use std::fmt;
use std::sync::Arc;

use crate::object::topic::{Topic, index_of};
use crate::schema::kind::Kind;
use crate::schema::{AnyObject, Schema};

/// A change of one object of any kind.
///
/// Transactions record events, the log replicates them, and watchers receive them. Events share their objects; nothing is
/// copied.
pub enum Event<S: Schema> {
    /// The object was created.
    Created(S::Any),
    /// The object was replaced.
    Updated {
        /// The previous object. `None` only if the event was read back from a log that does not store it.
        old: Option<S::Any>,
        /// The new object.
        new: S::Any,
    },
    /// The object was deleted. This is its last state.
    Deleted(S::Any),
}

/// A change of one object of kind `O`.
#[derive(Debug)]
pub enum Change<'a, O> {
    /// The object was created.
    Created(&'a Arc<O>),
    /// The object was replaced.
    Updated {
        /// The previous object, if known.
        old: Option<&'a Arc<O>>,
        /// The new object.
        new: &'a Arc<O>,
    },
    /// The object was deleted. This is its last state.
    Deleted(&'a Arc<O>),
}

impl<S: Schema> Event<S> {
    /// Returns the object: its new state, or its last one if it was deleted.
    #[must_use]
    pub const fn object(&self) -> &S::Any {
        match self {
            Self::Created(object) | Self::Updated { new: object, .. } | Self::Deleted(object) => {
                object
            }
        }
    }

    /// Returns the object before an update, if known.
    #[must_use]
    pub const fn old(&self) -> Option<&S::Any> {
        match self {
            Self::Updated { old, .. } => old.as_ref(),
            Self::Created(_) | Self::Deleted(_) => None,
        }
    }

    /// Returns the object that the change puts into its table.
    pub(crate) const fn added(&self) -> Option<&S::Any> {
        match self {
            Self::Created(new) | Self::Updated { new, .. } => Some(new),
            Self::Deleted(_) => None,
        }
    }

    /// Returns the object that the change takes out of its table, if known.
    pub(crate) const fn removed(&self) -> Option<&S::Any> {
        match self {
            Self::Deleted(old) => Some(old),
            Self::Created(_) | Self::Updated { .. } => self.old(),
        }
    }

    /// Returns the typed change, if the object is of kind `O`.
    #[must_use]
    pub fn of<O: Kind<S>>(&self) -> Option<Change<'_, O>> {
        Some(match self {
            Self::Created(object) => Change::Created(O::unwrap(object)?),
            Self::Updated { old, new } => Change::Updated {
                old: old.as_ref().and_then(O::unwrap),
                new: O::unwrap(new)?,
            },
            Self::Deleted(object) => Change::Deleted(O::unwrap(object)?),
        })
    }

    /// Returns the same change in another schema. `None` if that schema lacks the object's table.
    pub(crate) fn map<T: Schema>(
        &self,
        convert: impl Fn(&S::Any) -> Option<T::Any>,
    ) -> Option<Event<T>> {
        Some(match self {
            Self::Created(object) => Event::Created(convert(object)?),
            Self::Updated { old, new } => Event::Updated {
                new: convert(new)?,
                old: old.as_ref().and_then(convert),
            },
            Self::Deleted(object) => Event::Deleted(convert(object)?),
        })
    }

    /// Returns the same change in a schema that extends this one.
    pub(crate) fn wrapped<T: Schema>(self, wrap: impl Fn(S::Any) -> T::Any) -> Event<T> {
        match self {
            Self::Created(object) => Event::Created(wrap(object)),
            Self::Updated { old, new } => Event::Updated {
                new: wrap(new),
                old: old.map(wrap),
            },
            Self::Deleted(object) => Event::Deleted(wrap(object)),
        }
    }

    pub(crate) fn ordinal(&self) -> usize {
        self.object().ordinal()
    }
}

impl<S: Schema> watch_queue::Topics for Event<S> {
    type Topic = Topic;

    fn topics(&self, visit: &mut dyn FnMut(Topic)) {
        visit(Topic::table(self.ordinal()));
    }

    fn keys_in(&self, dimension: usize, visit: &mut dyn FnMut(&[u8])) {
        (S::kinds()[self.ordinal()].event_keys)(self, index_of(dimension), visit);
    }
}

impl<S: Schema> Clone for Event<S> {
    fn clone(&self) -> Self {
        match self {
            Self::Created(object) => Self::Created(object.clone()),
            Self::Updated { old, new } => Self::Updated {
                old: old.clone(),
                new: new.clone(),
            },
            Self::Deleted(object) => Self::Deleted(object.clone()),
        }
    }
}

impl<S: Schema> fmt::Debug for Event<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Created(object) => f.debug_tuple("Created").field(object).finish(),
            Self::Updated { old, new } => f
                .debug_struct("Updated")
                .field("old", old)
                .field("new", new)
                .finish(),
            Self::Deleted(object) => f.debug_tuple("Deleted").field(object).finish(),
        }
    }
}

impl<'a, O> Change<'a, O> {
    /// Returns the object: its new state, or its last one if it was deleted.
    #[must_use]
    pub const fn object(&self) -> &'a Arc<O> {
        match self {
            Self::Created(object) | Self::Updated { new: object, .. } | Self::Deleted(object) => {
                object
            }
        }
    }
}
