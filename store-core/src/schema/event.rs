//! Events: changes of single objects.

use std::sync::Arc;

use crate::object::Object;
use crate::object::topic::{Topic, index_of};
use crate::schema::dyn_object::DynObject;
use crate::schema::framing::Action;

/// A change of one object of any kind.
///
/// Transactions record events, the log replicates them, and watchers receive them. Events share their objects; nothing is
/// copied. [`Event::of`] returns the change with the type of its object.
#[derive(Clone, Debug)]
pub enum Event {
    /// The object was created.
    Created(DynObject),
    /// The object was replaced.
    Updated {
        /// The previous object. `None` only if the event was read back from a log that does not store it.
        old: Option<DynObject>,
        /// The new object.
        new: DynObject,
    },
    /// The object was deleted. This is its last state.
    Deleted(DynObject),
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

impl Event {
    /// Returns the object: its new state, or its last one if it was deleted.
    #[must_use]
    pub const fn object(&self) -> &DynObject {
        match self {
            Self::Created(object) | Self::Updated { new: object, .. } | Self::Deleted(object) => {
                object
            }
        }
    }

    /// Returns the object before an update, if known.
    #[must_use]
    pub const fn old(&self) -> Option<&DynObject> {
        match self {
            Self::Updated { old, .. } => old.as_ref(),
            Self::Created(_) | Self::Deleted(_) => None,
        }
    }

    /// Returns the object that the change puts into its table.
    pub(crate) const fn added(&self) -> Option<&DynObject> {
        match self {
            Self::Created(new) | Self::Updated { new, .. } => Some(new),
            Self::Deleted(_) => None,
        }
    }

    /// Returns the object that the change takes out of its table, if known.
    pub(crate) const fn removed(&self) -> Option<&DynObject> {
        match self {
            Self::Deleted(old) => Some(old),
            Self::Created(_) | Self::Updated { .. } => self.old(),
        }
    }

    /// Returns the typed change, if the object is of kind `O`.
    #[must_use]
    pub fn of<O: Object>(&self) -> Option<Change<'_, O>> {
        let object = self.object().of()?;
        Some(match self {
            Self::Created(_) => Change::Created(object),
            Self::Updated { old, .. } => Change::Updated {
                old: old.as_ref().and_then(DynObject::of),
                new: object,
            },
            Self::Deleted(_) => Change::Deleted(object),
        })
    }

    /// Returns a change as the log has it: an update lacks its old object.
    pub(crate) const fn new(action: Action, object: DynObject) -> Self {
        match action {
            Action::Create => Self::Created(object),
            Action::Update => Self::Updated {
                old: None,
                new: object,
            },
            Action::Delete => Self::Deleted(object),
        }
    }

    pub(crate) const fn action(&self) -> Action {
        match self {
            Self::Created(_) => Action::Create,
            Self::Updated { .. } => Action::Update,
            Self::Deleted(_) => Action::Delete,
        }
    }

    pub(crate) const fn ordinal(&self) -> usize {
        self.object().ordinal()
    }
}

impl watch_queue::Topics for Event {
    type Topic = Topic;

    fn topics(&self, visit: &mut dyn FnMut(Topic)) {
        visit(Topic::table(self.ordinal()));
    }

    /// Visits every key that the object has or had in an index.
    fn keys_in(&self, dimension: usize, visit: &mut dyn FnMut(&[u8])) {
        let object = self.object();
        match index_of(dimension) {
            None => visit(object.erased().encoded_key().as_slice()),
            Some(index) => (object.kind().index_keys)(index, object, self.old(), visit),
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
