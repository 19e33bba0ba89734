//! The definition of a table: its indexes.

use std::any::Any;
use std::fmt;
use std::sync::Arc;

use crate::object::Object;
use crate::object::index::{IndexDef, Indexes};
use crate::object::key::KEY_BYTES_MAX;
use crate::object::key::key_set::KeySet;
use crate::object::query::candidate::Catalog;
use crate::object::query::typed;
use crate::object::reference::{Reference, References};

use super::refusal::Refusal;

/// The indexes of a table.
pub struct TableDef<O: Object> {
    pub(super) indexes: Vec<Arc<IndexDef<O>>>,
}

impl<O: Object> TableDef<O> {
    /// Collects the indexes that the kind declares.
    #[must_use]
    pub fn new() -> Self {
        let mut indexes = Indexes::new();
        O::indexes(&mut indexes);
        Self {
            indexes: indexes.into_list(),
        }
    }

    pub(crate) const fn without_indexes() -> Self {
        Self {
            indexes: Vec::new(),
        }
    }

    /// Collects the indexes that the kind declares, for a table outside a store.
    ///
    /// # Panics
    /// If two indexes have the same name.
    pub(super) fn checked() -> Self {
        let def = Self::new();
        if let Err(what) = def.check() {
            panic!("{what}");
        }
        def
    }

    /// Checks that the names of the indexes are unique, and that each reference has its index.
    pub(crate) fn check(&self) -> Result<(), String> {
        check_names(O::TABLE, &self.names(), &References::<O>::declared())
    }

    pub(super) fn names(&self) -> Vec<&'static str> {
        let mut names = Vec::new();
        for index in &self.indexes {
            names.push(index.name);
        }
        names
    }

    /// Replaces the content of a set with the keys of an object. On error, the set still contains all of them.
    pub(super) fn fill_keys(&self, object: &O, keys: &mut KeySet) -> Result<(), Refusal<O>> {
        let primary = keys.begin(object.key());
        let mut too_long = (primary > KEY_BYTES_MAX).then_some(("id", primary));
        for (at, index) in self.indexes.iter().enumerate() {
            let added = keys.add_index(at, !index.unique, |keys| index.add_keys(object, keys));
            if let Err(bytes) = added {
                too_long.get_or_insert((index.name, bytes));
            }
        }
        too_long.map_or(Ok(()), |(index, bytes)| {
            Err(Refusal::KeyTooLong { index, bytes })
        })
    }

    /// Like [`TableDef::fill_keys`] for an object and the stored one that it replaces, but leaves out indexes whose fields are unchanged.
    pub(super) fn fill_changed_keys(
        &self,
        (object, keys): (&O, &mut KeySet),
        (stored, old_keys): (&O, &mut KeySet),
    ) -> Result<(), Refusal<O>> {
        keys.begin(object.key());
        old_keys.begin(stored.key());
        for (at, index) in self.indexes.iter().enumerate() {
            if !(index.is_unchanged)(object, stored) {
                for (object, keys) in [(object, &mut *keys), (stored, &mut *old_keys)] {
                    let added =
                        keys.add_index(at, !index.unique, |keys| index.add_keys(object, keys));
                    let index = index.name;
                    added.map_err(|bytes| Refusal::KeyTooLong { index, bytes })?;
                }
            }
        }
        Ok(())
    }

    /// Whether two objects have the same keys in every index. Overwrites the two sets.
    pub(super) fn have_same_keys(
        &self,
        one: &O,
        other: &O,
        keys: &mut KeySet,
        others: &mut KeySet,
    ) -> bool {
        self.indexes.iter().all(|index| {
            if (index.is_unchanged)(one, other) {
                return true;
            }
            index.fill_keys(one, keys);
            index.fill_keys(other, others);
            keys.is_same(others)
        })
    }

    pub(crate) fn has_overlong_key(&self, object: &O) -> bool {
        self.fill_keys(object, &mut KeySet::default()).is_err()
    }

    /// Returns a definition whose unique indexes accept duplicates.
    pub(crate) fn relaxed(&self) -> Self {
        let mut indexes = Vec::new();
        for index in &self.indexes {
            indexes.push(index.relaxed().unwrap_or_else(|| Arc::clone(index)));
        }
        Self { indexes }
    }

    pub(crate) fn indexes(&self) -> &[Arc<IndexDef<O>>] {
        &self.indexes
    }

    /// Returns the position of the index with this name, if it exists.
    pub(crate) fn find(&self, name: &str) -> Option<usize> {
        self.indexes
            .iter()
            .position(|index| std::ptr::eq(index.name, name) || index.name == name)
    }
}

impl<O: Object> Catalog for TableDef<O> {
    fn position(&self, name: &'static str) -> usize {
        self.find(name).unwrap_or_else(|| {
            panic!(
                "table {} has no index {name}; list it in Object::indexes, or add it with add_index",
                O::TABLE
            )
        })
    }

    fn is_unique(&self, index: usize) -> bool {
        self.indexes[index].unique
    }

    fn add_keys(&self, index: Option<usize>, object: &dyn Any, keys: &mut KeySet) {
        match index {
            None => keys.push(typed::<O>(object).key()),
            Some(index) => self.indexes[index].add_keys(typed(object), keys),
        }
    }
}

impl<O: Object> Default for TableDef<O> {
    fn default() -> Self {
        Self::new()
    }
}

impl<O: Object> Clone for TableDef<O> {
    fn clone(&self) -> Self {
        Self {
            indexes: self.indexes.clone(),
        }
    }
}

impl<O: Object> fmt::Debug for TableDef<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list()
            .entries(self.indexes.iter().map(|index| index.name))
            .finish()
    }
}

fn check_names(table: &str, indexes: &[&str], references: &[Reference]) -> Result<(), String> {
    let mut needed = references.iter().map(|reference| reference.index);
    if let Some(index) = needed.find(|index| !indexes.contains(index)) {
        return Err(format!(
            "table `{table}` has a reference with the index `{index}`; list that in `Object::indexes`, too"
        ));
    }
    let mut places = indexes.iter().enumerate();
    match places.find(|(place, name)| indexes[..*place].contains(name)) {
        Some((_, name)) => Err(format!("table `{table}` has two indexes named `{name}`")),
        None => Ok(()),
    }
}
