//! Reads the trees of a table of any type, so that the code for queries is compiled once.
//!
//! An index is named by its position, and the primary key by `None`.

use std::any::Any;

use store_btree::{FullKeys, Run, Scan, Tree};

use crate::object::key::key_range::KeyRange;
use crate::object::query::candidate::{Candidate, Catalog};

/// Maximum number of objects per batch: a few times as many as a core can load in parallel.
pub(crate) const BATCH: usize = 64;

/// Minimum number of bytes of a primary key that a leaf stores. A search for a number then need not read the object. Whole IDs would
/// triple the size of the tree, and a `get` in a large table has its hint.
pub(super) const PRIMARY_PREFIX_MIN: usize = 9;

/// One of several parts of about equal size, which together have each object of a table once.
#[derive(Clone, Copy)]
pub(crate) struct Share {
    pub(crate) number: usize,
    pub(crate) of: usize,
}

impl Share {
    pub(crate) const ALL: Self = Self { number: 0, of: 1 };
}

/// The objects of a table, by slot.
pub(super) trait Objects {
    fn object(&self, slot: u32) -> &dyn Any;

    /// Prefetches up to [`BATCH`] objects.
    fn prefetch(&self, slots: &[u32]);

    /// Visits the complete keys of an object's entries.
    fn visit_entries(&self, index: Option<usize>, slot: u32, visit: &mut dyn FnMut(&[u8]));
}

/// One version of a table.
#[derive(Clone, Copy)]
pub(crate) struct TableView<'a> {
    /// The primary tree, and then one for each index.
    pub(super) trees: &'a [Tree],
    pub(super) objects: &'a dyn Objects,
    pub(crate) catalog: &'a dyn Catalog,
}

struct EntryKeys<'a>(&'a dyn Objects, Option<usize>);

impl FullKeys for EntryKeys<'_> {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        self.0.visit_entries(self.1, slot, visit);
    }
}

impl<'a> TableView<'a> {
    pub(super) fn tree(&self, index: Option<usize>) -> &'a Tree {
        &self.trees[index.map_or(0, |index| 1 + index)]
    }

    pub(super) fn full_keys(&self, index: Option<usize>) -> impl FullKeys + use<'a> {
        EntryKeys(self.objects, index)
    }

    /// Returns the object in a slot that an entry refers to.
    pub(crate) fn object(&self, slot: u32) -> &'a dyn Any {
        self.objects.object(slot)
    }

    pub(crate) fn candidate(&self, slot: u32) -> Candidate<'a> {
        Candidate::new(self.catalog, self.object(slot))
    }

    /// Prefetches up to [`BATCH`] objects.
    pub(crate) fn prefetch(&self, slots: &[u32]) {
        self.objects.prefetch(slots);
    }

    pub(crate) fn is_unique(&self, index: Option<usize>) -> bool {
        index.is_none_or(|index| self.catalog.is_unique(index))
    }

    /// Returns the slot of the entry with this complete key.
    pub(crate) fn slot(&self, index: Option<usize>, key: &[u8]) -> Option<u32> {
        let stored_min = index.map_or(PRIMARY_PREFIX_MIN, |_| 0);
        self.tree(index)
            .get(key, stored_min, &self.full_keys(index))
    }

    pub(crate) fn scan(&self, index: Option<usize>, reverse: bool) -> Scan<'a> {
        Scan::new(self.tree(index), reverse)
    }

    /// Returns the next entries in the key range `start..end`.
    pub(crate) fn next_run(
        &self,
        index: Option<usize>,
        scan: &mut Scan<'a>,
        (start, end): (&[u8], Option<&[u8]>),
    ) -> Option<Run<'a>> {
        scan.next(start, end, &self.full_keys(index))
    }

    /// Returns the entries that are in a range.
    pub(crate) fn entries(
        self,
        index: Option<usize>,
        range: KeyRange,
        reverse: bool,
    ) -> impl Iterator<Item = (Run<'a>, usize)> {
        let mut scan = self.scan(index, reverse);
        let runs = std::iter::from_fn(move || self.next_run(index, &mut scan, range.bounds()));
        runs.flat_map(move |run| run.positions(reverse).map(move |at| (run, at)))
    }

    /// Visits the slots of the objects that have a key in an index, until `visit` returns false.
    pub(crate) fn visit_slots(
        &self,
        index: usize,
        key: &KeyRange,
        visit: &mut dyn FnMut(u32) -> bool,
    ) {
        let mut scan = self.scan(Some(index), false);
        while let Some(run) = self.next_run(Some(index), &mut scan, key.bounds())
            && run.slots()[run.from..run.to]
                .iter()
                .all(|slot| visit(*slot))
        {}
    }

    /// Passes the slots of a share of the objects, in primary key order, and at most [`BATCH`] at once.
    pub(crate) fn for_each_batch(&self, share: Share, visit: &mut dyn FnMut(&[u32])) {
        let mut scan = self.scan(None, false);
        let runs = std::iter::from_fn(|| self.next_run(None, &mut scan, (&[], None))).fuse();
        for run in runs.skip(share.number).step_by(share.of) {
            run.slots()[run.from..run.to]
                .chunks(BATCH)
                .for_each(&mut *visit);
        }
    }

    /// Returns the complete key of an entry.
    pub(crate) fn entry_key(&self, index: Option<usize>, run: &Run<'_>, at: usize) -> Vec<u8> {
        run.full_key(self.tree(index), at, &self.full_keys(index))
    }

    /// Whether the complete key of an entry begins with `prefix`. Reads the object only if the leaf cannot tell.
    pub(crate) fn entry_starts_with(
        &self,
        index: Option<usize>,
        run: &Run<'_>,
        at: usize,
        prefix: &[u8],
    ) -> bool {
        let mut stored = Vec::new();
        run.push_stored_key(at, &mut stored);
        stored.starts_with(prefix)
            || prefix.starts_with(&stored) && self.entry_key(index, run, at).starts_with(prefix)
    }

    /// Returns the number of entries in the key range `start..end`.
    pub(crate) fn count_range(
        &self,
        index: Option<usize>,
        (start, end): (&[u8], Option<&[u8]>),
    ) -> usize {
        self.tree(index)
            .count_range(start, end, &self.full_keys(index))
    }

    /// Returns the slot of the entry that has `rank` others before it. Appends as much of its key as the leaf stores.
    pub(crate) fn entry_at(&self, index: usize, rank: usize, stored: &mut Vec<u8>) -> u32 {
        self.tree(Some(index)).select(rank, stored)
    }

    /// Whether no object of this version has several keys in an index.
    pub(crate) fn has_single_keys(&self, index: Option<usize>) -> bool {
        self.tree(index).repeats == 0
    }

    /// Whether it is certain that no object has several entries in a range.
    pub(crate) fn has_objects_once(&self, index: Option<usize>, range: &KeyRange) -> bool {
        range.exact || self.has_single_keys(index)
    }
}
