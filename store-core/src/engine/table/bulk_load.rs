//! Bulk loading: builds a table from many objects at once.

use std::sync::Arc;
use std::{iter, thread};

use proposer::internal::ahead::Ahead;
use store_btree::{SortedKeys, temporary_array};

use crate::engine::read_ahead::{self, Part};
use crate::object::Object;
use crate::object::error::CreateError;

use super::def::TableDef;
use super::sort::{Sorted, sort_index_keys, sort_primary_keys};
use super::{PRIMARY, Table};

/// From this number of objects on, other threads sort the keys of the indexes. Unit tests use smaller tables.
const THREADED_MIN: usize = if cfg!(test) { 1_000 } else { 50_000 };

impl<O: Object> Table<O> {
    /// Builds a table from many objects. Faster than creating them one by one: it sorts the keys first, then writes every
    /// page once. For a large table, it computes the keys of the indexes on several threads.
    ///
    /// ```
    /// # #[derive(Debug)]
    /// # struct Host(String);
    /// # impl store_core::Object for Host {
    /// #     type Key = str;
    /// #     const TABLE: &'static str = "host";
    /// #     fn key(&self) -> &str { &self.0 }
    /// #     fn meta(&self) -> store_core::Meta { store_core::Meta::default() }
    /// #     fn set_meta(&mut self, _: store_core::Meta) {}
    /// #     fn indexes(_: &mut store_core::plumbing::Indexes<Self>) {}
    /// # }
    /// # impl store_core::Encoding for Host {
    /// #     fn encode(&self, _: &mut Vec<u8>) {}
    /// #     fn decode(_: &[u8]) -> Result<Self, store_core::DecodeError> { Err("not stored".into()) }
    /// # }
    /// # use std::sync::Arc;
    /// # use store_core::Table;
    /// let hosts = Table::from_objects((0..1_000).map(|number| Arc::new(Host(format!("host-{number}")))))?;
    /// assert_eq!(hosts.len(), 1_000);
    /// # Ok::<(), store_core::CreateError>(())
    /// ```
    ///
    /// # Errors
    /// If an object conflicts with an earlier one, or a key is too long.
    ///
    /// # Complexity
    /// O(n log n) per index; almost O(n) if the objects are already sorted.
    pub fn from_objects(objects: impl IntoIterator<Item = Arc<O>>) -> Result<Self, CreateError> {
        let objects: Vec<Arc<O>> = objects.into_iter().collect();
        Self::fill(TableDef::checked(), objects.len(), &|at| &objects[at])
    }

    /// Builds a table from `count` objects. `object` returns them by their number.
    pub(crate) fn fill<'a>(
        def: TableDef<O>,
        count: usize,
        object: &dyn Fn(usize) -> &'a Arc<O>,
    ) -> Result<Self, CreateError> {
        let mut table = Self::with(def);
        let Ok(slots) = u32::try_from(count) else {
            return Err(CreateError::Full { table: O::TABLE });
        };
        let mut came = temporary_array(count);
        for slot in 0..slots {
            came.push((slot, object(slot as usize)));
        }
        let mut primary = sort_primary_keys(&came)?;
        // Assign slots in primary key order, so that a scan in that order reads adjacent memory.
        let mut ranked = temporary_array(count);
        for (slot, at) in (0..).zip(primary.slots()) {
            ranked.push((slot, came[at as usize].1));
        }
        primary.number_by_order();
        drop(came);
        let def = Arc::clone(&table.def);
        let sort = |at: usize| sort_index_keys(&def.indexes[at], &ranked, &primary);
        sort_ahead(def.indexes.len(), count, &sort, &mut |sorted| {
            // All trees take their pages from one pool, so this thread builds them.
            for (at, keys) in sorted.enumerate() {
                table.build_index(at, &keys?);
            }
            Ok(())
        })?;
        // Last, so that the slots and the keys of the indexes are never in memory together.
        table.put_all(&ranked, &primary);
        Ok(table)
    }

    /// Stores objects in the slots of an empty table, and builds its primary tree.
    fn put_all(&mut self, objects: &[(u32, &Arc<O>)], primary: &SortedKeys) {
        let mut guard = self.version.write();
        self.hints.fit(objects.len());
        for (at, (expected, object)) in objects.iter().enumerate() {
            if let Some((_, later)) = objects.get(at + 8) {
                primary.read_ahead(at + 8);
                read_ahead::of_object::<O>(later, Part::Struct);
                self.hints.prefetch(primary.get(at + 8).bytes);
            }
            self.hints
                .record::<O>(primary.get(at).bytes, *expected, object);
            let slot = guard.insert_object(Arc::clone(object));
            assert!(
                slot == Some(*expected),
                "an empty table assigns its slots in order"
            );
        }
        guard.build_tree(PRIMARY, primary);
    }

    /// Builds the tree of an index, which must be empty.
    #[inline(never)]
    pub(super) fn build_index(&mut self, index: usize, keys: &SortedKeys) {
        self.version.write().build_tree(1 + index, keys);
    }
}

/// Builds a table from the sorted keys of its indexes, which it gets in order.
pub(super) type Build<'a> =
    dyn FnMut(&mut dyn Iterator<Item = Sorted>) -> Result<(), CreateError> + 'a;

/// Calls `sort` for each index while `build` runs. The code for threads is large, so this function has no type parameter.
pub(super) fn sort_ahead(
    indexes: usize,
    objects: usize,
    sort: &(dyn Fn(usize) -> Sorted + Sync),
    build: &mut Build<'_>,
) -> Result<(), CreateError> {
    let unthreaded = if objects < THREADED_MIN {
        usize::MAX
    } else {
        0
    };
    thread::scope(|scope| {
        let mut ahead = Ahead::new(scope, unthreaded);
        let mut sorts = (0..indexes).map(|at| move || sort(at));
        ahead.fill(&mut sorts);
        build(&mut iter::from_fn(|| ahead.next_of(&mut sorts)))
    })
}
