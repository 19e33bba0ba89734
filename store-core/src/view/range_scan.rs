//! Range scans: which entries of one index to read, and at which of them an object is returned.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::engine::{FEW_KEYS_MAX, Run, TableView};
use crate::object::key::KeyBuf;
use crate::object::key::key_range::KeyRange;
use crate::object::query::candidate::Candidate;
use crate::object::query::condition::Condition;
use crate::object::query::lookup::{Guard, Guards};
use crate::object::query::ranges::Span;

/// Reads one range of one index, and checks the further operands on each object.
pub(super) struct RangeScan {
    /// The index; `None` for the primary key.
    pub(super) index: Option<usize>,
    pub(super) range: KeyRange,
    /// The further operands of this scan alone. It has some if it comes from an *and* within an *or*.
    pub(super) own: Vec<Arc<Condition>>,
}

/// The smallest key in the range of each object with many keys, by slot. Valid for one scan of one version of a table.
#[derive(Default)]
pub(super) struct FirstKeys(BTreeMap<u32, Vec<u8>>);

impl RangeScan {
    pub(super) const fn new(index: Option<usize>, range: KeyRange) -> Self {
        Self {
            index,
            range,
            own: Vec::new(),
        }
    }

    /// Whether an entry has the smallest of the object's keys in the range. An object with several keys in the range is returned
    /// only at this entry.
    pub(super) fn is_first(
        &self,
        table: &TableView<'_>,
        (run, at): (&Run<'_>, usize),
        candidate: &mut Candidate<'_>,
        FirstKeys(known): &mut FirstKeys,
    ) -> bool {
        let slot = run.slots()[at];
        if let Some(first) = known.get(&slot) {
            return table.entry_starts_with(self.index, run, at, first);
        }
        let (Some(first), in_range @ 2..) = self.first_key(candidate) else {
            return true;
        };
        if in_range > FEW_KEYS_MAX {
            known.insert(slot, first.to_vec());
        }
        table.entry_starts_with(self.index, run, at, first)
    }

    /// Returns the smallest of an object's keys in the range, and their number.
    fn first_key<'c>(&self, candidate: &'c mut Candidate<'_>) -> (Option<&'c [u8]>, usize) {
        let mut count = 0;
        let in_range = candidate
            .keys(self.index)
            .filter(|it| self.range.contains(it));
        (in_range.inspect(|_| count += 1).min(), count)
    }

    /// Returns the key of the entry at which the scan returns an object, unless it has none in the range.
    pub(super) fn entry_key(&self, candidate: &mut Candidate<'_>) -> Option<KeyBuf> {
        let mut key = KeyBuf::from(self.first_key(candidate).0?);
        self.end_entry_key(candidate, &mut key);
        Some(key)
    }

    /// Turns a key of an object into the key of its entry. In a non-unique index, that ends with the primary key.
    pub(super) fn end_entry_key(&self, candidate: &mut Candidate<'_>, key: &mut KeyBuf) {
        if self
            .index
            .is_some_and(|it| !candidate.catalog.is_unique(it))
        {
            key.push_raw(candidate.primary_key());
        }
    }

    /// Whether the scan returns an object.
    pub(super) fn finds(&self, candidate: &mut Candidate<'_>) -> bool {
        candidate.checks += 1;
        let is_in_range = candidate.keys(self.index).any(|it| self.range.contains(it));
        is_in_range && self.own.iter().all(|it| it.matches(candidate))
    }

    /// Returns its range, and the single ranges among its own operands. A list may belong to many scans, which must not each copy it.
    pub(super) fn guards(&self) -> Guards<'_> {
        let (index, spans) = (self.index, [Span::of(&self.range)].into());
        let is_single = |it: &&Arc<Condition>| it.keys().is_some_and(|(_, set)| set.len() == 1);
        let own = self
            .own
            .iter()
            .filter(is_single)
            .filter_map(|it| it.guard());
        [Guard { index, spans }].into_iter().chain(own).collect()
    }
}
