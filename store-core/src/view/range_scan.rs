//! Range scans: which entries of one index to read, and which of their objects match.

use std::collections::BTreeMap;

use crate::engine::{FEW_KEYS_MAX, Run, Table, TableDef};
use crate::object::Object;
use crate::object::key::{Key as _, KeyBuf};
use crate::object::query::{Contains, KeyRange, Plan};
use crate::view::operand::Operand;

/// Reads one range of one index, and checks the further operands on each object.
pub(crate) struct RangeScan<O> {
    /// The index; `None` for the primary key.
    pub(crate) index: Option<usize>,
    pub(crate) range: KeyRange,
    /// The further operands of this scan alone. It has some if it comes from an *and* within an *or*.
    pub(crate) own: Vec<Operand<O>>,
}

/// The smallest key in the range of each object with many keys, by slot. Valid for one scan of one version of a table.
#[derive(Default)]
pub(crate) struct FirstKeys(BTreeMap<u32, Vec<u8>>);

/// The number of an object's keys in an index.
#[derive(Default)]
struct KeyCount {
    all: usize,
    in_range: usize,
}

impl<O> RangeScan<O> {
    pub(crate) const fn new(index: Option<usize>, range: KeyRange) -> Self {
        Self {
            index,
            range,
            own: Vec::new(),
        }
    }
}

impl<O: Object> RangeScan<O> {
    /// Whether an entry has the smallest of the object's keys in the range. An object with several keys in the range is returned
    /// only at this entry.
    #[inline]
    pub(crate) fn is_first(
        &self,
        table: &Table<O>,
        run: &Run<'_>,
        at: usize,
        known: &mut FirstKeys,
    ) -> bool {
        let index = self
            .index
            .filter(|_| !table.has_objects_once(self.index, &self.range));
        index.is_none_or(|index| self.is_first_of_several(table, index, run, at, known))
    }

    #[inline(never)]
    fn is_first_of_several(
        &self,
        table: &Table<O>,
        index: usize,
        run: &Run<'_>,
        at: usize,
        FirstKeys(known): &mut FirstKeys,
    ) -> bool {
        let slot = run.slots()[at];
        if let Some(first) = known.get(&slot) {
            return table.entry_starts_with(index, run, at, first);
        }
        let (first, KeyCount { in_range, .. }) =
            self.first_key(table.def(), index, table.row(slot));
        let Some(first) = first.filter(|_| in_range > 1) else {
            return true;
        };
        if in_range > FEW_KEYS_MAX {
            known.insert(slot, first.as_slice().to_vec());
        }
        table.entry_starts_with(index, run, at, first.as_slice())
    }

    /// Returns the smallest of an object's keys in the range.
    fn first_key(&self, def: &TableDef<O>, index: usize, object: &O) -> (Option<KeyBuf>, KeyCount) {
        let (mut first, mut count) = (None::<KeyBuf>, KeyCount::default());
        def.indexes()[index].keys(object, &mut |key| {
            count.all += 1;
            if self.range.contains(key) {
                count.in_range += 1;
                if first.as_ref().is_none_or(|first| key < first.as_slice()) {
                    first = Some(KeyBuf::from(key));
                }
            }
        });
        (first, count)
    }

    /// Returns the key of the entry at which the scan returns an object, unless it has none in the range. Also returns the number of the
    /// object's keys in the index.
    pub(crate) fn entry_key(&self, def: &TableDef<O>, object: &O) -> (Option<KeyBuf>, usize) {
        let Some(index) = self.index else {
            let key = KeyBuf::of(object.key());
            return (self.range.contains(key.as_slice()).then_some(key), 1);
        };
        let (mut key, count) = self.first_key(def, index, object);
        if let Some(key) = &mut key {
            self.end_entry_key(def, object, key);
        }
        (key, count.all)
    }

    /// Turns a key of an object into the key of its entry. In a non-unique index, that ends with the primary key.
    pub(super) fn end_entry_key(&self, def: &TableDef<O>, object: &O, key: &mut KeyBuf) {
        if self.index.is_some_and(|index| !def.indexes()[index].unique) {
            object.key().encode(key);
        }
    }

    /// Whether the scan returns an object.
    pub(crate) fn finds(&self, def: &TableDef<O>, object: &O) -> bool {
        let driven = match self.index {
            None => self.range.contains(KeyBuf::of(object.key()).as_slice()),
            Some(index) => has_key_in(def, index, &self.range, object),
        };
        driven && self.own.iter().all(|plan| matches(def, plan, object))
    }
}

/// Whether an object matches a plan.
#[inline(never)]
pub(crate) fn matches<O: Object>(
    def: &TableDef<O>,
    plan: &Plan<O, impl Contains>,
    object: &O,
) -> bool {
    match plan {
        Plan::All => true,
        Plan::Primary(range) => range.contains(KeyBuf::of(object.key()).as_slice()),
        Plan::Range { index, range } => has_key_in(def, def.position(index), range, object),
        Plan::And(plans) => plans.iter().all(|plan| matches(def, plan, object)),
        Plan::Or(plans) => plans.iter().any(|plan| matches(def, plan, object)),
        Plan::Not(plan) => !matches(def, plan, object),
        Plan::Filter(accept) => accept(object),
    }
}

fn has_key_in<O: Object>(
    def: &TableDef<O>,
    index: usize,
    range: &impl Contains,
    object: &O,
) -> bool {
    let mut found = false;
    def.indexes()[index].keys(object, &mut |key| found |= range.contains(key));
    found
}
