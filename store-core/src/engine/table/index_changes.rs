//! Adding, replacing and removing indexes of a table in use.

use std::sync::Arc;

use store_btree::{SortedKeys, temporary_array};

use crate::object::Object;
use crate::object::error::CreateError;
use crate::object::index::{Index, IndexDef};
use crate::object::key::Key;

use super::Table;
use super::bulk_load::sort_ahead;
use super::def::TableDef;
use super::sort::{Sorted, sort_index_keys, sort_primary_keys};

type Replace<O> = fn(&IndexDef<O>) -> Option<Arc<IndexDef<O>>>;

impl<O: Object> Table<O> {
    /// Adds an index and fills it.
    ///
    /// Existing clones of the table do not get it.
    ///
    /// # Errors
    /// If a key is too long, or if the index is unique and two objects have the same key. The table is unchanged.
    ///
    /// # Panics
    /// If the table already has an index of that name.
    ///
    /// # Complexity
    /// O(n log n).
    pub fn add_index<K: Key + ?Sized + 'static>(
        &mut self,
        index: Index<O, K>,
    ) -> Result<(), CreateError> {
        assert!(
            self.def.find(index.name()).is_none(),
            "table {} already has an index {}",
            O::TABLE,
            index.name()
        );
        let indexes = vec![Arc::new(IndexDef::of(index))];
        self.adopt_indexes(&TableDef { indexes })
    }

    /// Returns the objects with their slots, in the order of their primary keys.
    fn all_rows(&self) -> Vec<(u32, &Arc<O>)> {
        let mut objects = temporary_array(self.len());
        self.for_each_row(&mut |slot, object| objects.push((slot, object)));
        objects
    }

    #[inline(never)]
    fn sorted_keys(&self, index: &IndexDef<O>) -> Sorted {
        let objects = self.all_rows();
        sort_index_keys(index, &objects, &sort_primary_keys(&objects)?)
    }

    fn add(&mut self, index: &Arc<IndexDef<O>>, keys: &SortedKeys) {
        let at = self.def.indexes.len();
        let mut def = TableDef::clone(&self.def);
        def.indexes.push(Arc::clone(index));
        // First, because it can panic.
        self.version.write().add_tree();
        self.def = Arc::new(def);
        self.build_index(at, keys);
    }

    /// Whether the table has every index of another definition.
    pub(crate) fn has_indexes_of(&self, other: &TableDef<O>) -> bool {
        let mut others = other.indexes.iter();
        others.all(|index| self.def.find(index.name).is_some())
    }

    /// Adds every index of another definition that this table lacks, in their order, until one fails.
    #[inline(never)]
    pub(crate) fn adopt_indexes(&mut self, other: &TableDef<O>) -> Result<(), CreateError> {
        let mut missing = other.indexes.clone();
        missing.retain(|index| self.def.find(index.name).is_none());
        // Other threads read this version while the table gets its trees.
        let before = self.clone();
        let objects = before.all_rows();
        let primary = sort_primary_keys(&objects)?;
        let sort = |at: usize| sort_index_keys(&missing[at], &objects, &primary);
        sort_ahead(missing.len(), objects.len(), &sort, &mut |sorted| {
            for (at, keys) in sorted.enumerate() {
                self.add(&missing[at], &keys?);
            }
            Ok(())
        })
    }

    /// Rebuilds each index for which `replace` returns another definition. Returns whether there was one.
    pub(crate) fn replace_indexes(&mut self, replace: Replace<O>) -> Result<bool, CreateError> {
        let before = Arc::clone(&self.def);
        for (at, index) in before.indexes.iter().enumerate() {
            let Some(index) = replace(index) else {
                continue;
            };
            let (keys, mut def) = (self.sorted_keys(&index)?, TableDef::clone(&self.def));
            def.indexes[at] = index;
            let mut guard = self.version.write();
            self.def = Arc::new(def);
            guard.build_tree(1 + at, &keys);
        }
        Ok(!Arc::ptr_eq(&before, &self.def))
    }

    /// Removes an index. Returns false if the table has no index of that name.
    ///
    /// Existing clones of the table keep it.
    pub fn drop_index(&mut self, name: &str) -> bool {
        let Some(at) = self.def.find(name) else {
            return false;
        };
        let mut def = TableDef::clone(&self.def);
        def.indexes.remove(at);
        let mut guard = self.version.write();
        self.def = Arc::new(def);
        guard.remove_tree(1 + at);
        true
    }
}
