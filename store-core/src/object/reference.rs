//! References: an index of one table whose keys are primary keys of another one.

use std::any::{Any, TypeId};
use std::fmt;
use std::marker::PhantomData;

use crate::object::index::Index;

use super::Object;

/// The references of a table, as [`Object::references`] lists them.
///
/// Each key in such an index must be the primary key of an object of the target table. `#[references(Host)]` declares the same; the
/// documentation of the derive has [the rules](derive@crate::Object#references).
///
/// A store does not open if the table does not list the index, or the schema does not have the target.
pub struct References<O> {
    list: Vec<Reference>,
    of: PhantomData<fn(&O)>,
}

impl<O: Object> References<O> {
    /// Adds a reference that prevents the deletion of its target.
    pub fn add<T: Object>(&mut self, index: Index<O, impl RefersTo<T::Key> + ?Sized>) -> &mut Self {
        self.list.push(Reference::new::<O, T>(index, false));
        self
    }

    /// Adds a reference whose object is deleted together with its target.
    pub fn add_cascading<T: Object>(
        &mut self,
        index: Index<O, impl RefersTo<T::Key> + ?Sized>,
    ) -> &mut Self {
        self.list.push(Reference::new::<O, T>(index, true));
        self
    }

    /// Returns the references that the table declares.
    pub(crate) fn declared() -> Vec<Reference> {
        let (list, of) = (Vec::new(), PhantomData);
        let mut references = Self { list, of };
        O::references(&mut references);
        references.list
    }
}

impl<O> fmt::Debug for References<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.list.iter().map(|reference| reference.index))
            .finish()
    }
}

/// A key of this type can refer to an object whose primary key has the type `K`.
///
/// Each type refers to itself. Text and bytes may be owned or borrowed on either side. Implement it for `str` if your primary key wraps a
/// text.
///
/// # Correctness
/// A key has the same [encoding](crate::Key::encode) as the primary key that it stands for.
#[diagnostic::on_unimplemented(
    message = "a key of type `{Self}` cannot refer to a table whose primary key has the type `{K}`",
    label = "this reference has keys of type `{Self}`",
    note = "give the field the type of the target's key, or an `Option` or a list of that type"
)]
pub trait RefersTo<K: ?Sized>: fmt::Debug + 'static {}

#[diagnostic::do_not_recommend]
impl<K: fmt::Debug + ?Sized + 'static> RefersTo<K> for K {}
#[diagnostic::do_not_recommend]
impl RefersTo<String> for str {}
#[diagnostic::do_not_recommend]
impl RefersTo<Vec<u8>> for [u8] {}
// The derive sees only the name of a type, so a field whose type is an alias has owned keys.
#[diagnostic::do_not_recommend]
impl RefersTo<str> for String {}
#[diagnostic::do_not_recommend]
impl RefersTo<[u8]> for Vec<u8> {}

/// Whether the target table has an object with this encoded key.
pub(crate) type Exists<'a> = &'a dyn Fn(&[u8]) -> bool;

type MissingKeys = dyn Fn(&dyn Any, Option<&dyn Any>, Exists<'_>) -> Vec<String> + Send + Sync;

/// A reference without the types of its tables.
pub(crate) struct Reference {
    pub(crate) table: &'static str,
    pub(crate) index: &'static str,
    pub(crate) target: TypeId,
    pub(crate) target_table: &'static str,
    pub(crate) cascades: bool,
    /// Returns the text of each key of an object whose target does not exist, unless the object's previous state has that key, too.
    pub(crate) missing_keys: Box<MissingKeys>,
}

impl Reference {
    fn new<O: Object, T: Object>(
        index: Index<O, impl RefersTo<T::Key> + ?Sized>,
        cascades: bool,
    ) -> Self {
        const OF_ITS_TABLE: &str = "a reference is asked about objects of its table";
        Self {
            table: O::TABLE,
            index: index.name(),
            target: TypeId::of::<T>(),
            target_table: T::TABLE,
            cascades,
            missing_keys: Box::new(move |object, old, exists| {
                let old = old.map(|old| old.downcast_ref().expect(OF_ITS_TABLE));
                index.refused_keys(object.downcast_ref().expect(OF_ITS_TABLE), old, exists)
            }),
        }
    }

    pub(crate) fn missing(&self, key: String, target_key: String) -> ReferenceError {
        ReferenceError::Missing {
            table: self.table,
            key,
            index: self.index,
            target_table: self.target_table,
            target_key,
        }
    }

    pub(crate) fn in_use(&self, key: String, target_key: String) -> ReferenceError {
        ReferenceError::InUse {
            table: self.table,
            key,
            index: self.index,
            target_table: self.target_table,
            target_key,
        }
    }

    pub(crate) fn too_large(&self, key: String, target_key: String) -> ReferenceError {
        ReferenceError::CascadeTooLarge {
            table: self.table,
            key,
            index: self.index,
            target_table: self.target_table,
            target_key,
        }
    }
}

/// Why a [reference](References) does not allow a change. Get it with [`WriteError::rule`](crate::WriteError::rule), or with the method of
/// that name of an operation's error.
///
/// Each variant names an object by `table` and `key`, and most also name its target. Keys are shown by `Debug`, without the quotes of a
/// string.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ReferenceError {
    /// The target does not exist.
    #[error(
        "{table} {key} refers to {target_table} {target_key}, which does not exist; create that first, or change `{index}`"
    )]
    #[non_exhaustive]
    Missing {
        /// The table of the object that refers.
        table: &'static str,
        /// Its primary key.
        key: String,
        /// The index of the reference. The derive names it after the field.
        index: &'static str,
        /// The table of the target.
        target_table: &'static str,
        /// The primary key that no object has.
        target_key: String,
    },
    /// The target cannot be deleted, because an object refers to it. In a cascade, the target may be any object of the cascade.
    #[error(
        "{target_table} {target_key} is in use: {table} {key} refers to it; delete that first, or change its `{index}`"
    )]
    #[non_exhaustive]
    InUse {
        /// The table of an object that refers. There may be others.
        table: &'static str,
        /// Its primary key.
        key: String,
        /// The index of the reference.
        index: &'static str,
        /// The table of the target.
        target_table: &'static str,
        /// Its primary key.
        target_key: String,
    },
    /// The target and the objects that would be deleted with it exceed the limits of one transaction. No reference or rule refuses their
    /// deletion, so [`Store::delete_cascade`](crate::Store::delete_cascade) can delete them in portions.
    #[error(
        "{target_table} {target_key} cannot be deleted with all that refers to it, such as {table} {key}, because that is too much for \
         one transaction; delete it in portions, with `Store::delete_cascade` or `WriteTx::delete_cascade_portion`"
    )]
    #[non_exhaustive]
    CascadeTooLarge {
        /// The table of an object that refers to the target with `cascade`.
        table: &'static str,
        /// Its primary key.
        key: String,
        /// The index of the reference.
        index: &'static str,
        /// The table of the object whose deletion was asked for.
        target_table: &'static str,
        /// Its primary key.
        target_key: String,
    },
    /// A cascade cannot be deleted in portions, because a part that cannot be divided exceeds the limits of one transaction. That part is a
    /// cycle of references.
    #[error(
        "{table} {key} cannot be deleted, because it and the objects on a cycle with it, {objects} in all, are too much for one \
         transaction; first open the cycle with an update, or make the objects smaller"
    )]
    #[non_exhaustive]
    PortionTooLarge {
        /// The table of an object of that part.
        table: &'static str,
        /// Its primary key.
        key: String,
        /// The number of objects in that part.
        objects: usize,
    },
    /// The object cannot be updated, because it [is expiring](crate::Meta::is_expiring).
    #[error(
        "{table} {key} has expired, and is being deleted with all that refers to it; create it again once it is gone"
    )]
    #[non_exhaustive]
    Expiring {
        /// The table of the object.
        table: &'static str,
        /// Its primary key.
        key: String,
    },
}
