//! Finds the objects that two ranges have in common, if both are in the order of the primary key.
//!
//! The range that is behind skips to the next entry of the other one. Two entries belong to the same object if they have the same slot.
//! Otherwise the bytes in their leaves usually tell which comes first, so few objects are read.

use std::cmp::Ordering;

use store_btree::{FullKeys, Run, Scan, Tree, common_prefix_len};

use crate::object::key::KeyBuf;
use crate::object::key::key_range::KeyRange;

use super::table_view::TableView;

/// A range whose keys each consist of the same `value` and a primary key.
pub(crate) struct OrderedRange<'k> {
    /// The index; `None` for the primary key.
    pub(crate) index: Option<usize>,
    pub(crate) value: &'k [u8],
    pub(crate) range: &'k KeyRange,
}

/// An intersection in progress: the range whose entries it returns, and the other one.
pub(crate) struct Intersection<'a>([Side<'a>; 2]);

/// One step of an intersection. It takes O(log n).
pub(crate) enum Meeting<'a> {
    /// The other range has the objects of these entries, too.
    Both(Run<'a>),
    /// The other range lacks the object of this one entry.
    OnlyFirst(Run<'a>),
    /// The other range has skipped ahead.
    OnlyOther,
}

struct Side<'a> {
    tree: &'a Tree,
    reverse: bool,
    value: Vec<u8>,
    /// The range of `scan`.
    start: Vec<u8>,
    end: Option<Vec<u8>>,
    scan: Scan<'a>,
    /// What is left of the current leaf.
    run: Option<Run<'a>>,
    /// The slot of the next entry, and its key or a prefix of that key.
    slot: u32,
    key: Vec<u8>,
}

/// The keys in the range of a side. They need no function of an index, which may be slow.
struct SideKeys<'k> {
    value: &'k [u8],
    primary: &'k dyn FullKeys,
}

impl FullKeys for SideKeys<'_> {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        self.primary
            .for_each_key(slot, &mut |key| visit(&[self.value, key].concat()));
    }
}

impl<'a> Intersection<'a> {
    pub(crate) fn new(
        table: &TableView<'a>,
        operands: [OrderedRange<'_>; 2],
        reverse: bool,
    ) -> Self {
        Self(operands.map(|operand| Side::new(table.tree(operand.index), &operand, reverse)))
    }

    /// Takes the next step, with at most `want` entries. Returns `None` at the end.
    pub(crate) fn next(&mut self, table: &TableView<'_>, want: usize) -> Option<Meeting<'a>> {
        let primary = &table.full_keys(None);
        let [first, other] = &mut self.0;
        let reverse = first.reverse;
        let (mut own, mut others) = (first.run(primary)?, other.run(primary)?);
        let pairs = own.positions(reverse).zip(others.positions(reverse));
        let slots = (own.slots(), others.slots());
        let common = pairs
            .take(want)
            .take_while(|(a, b)| slots.0[*a] == slots.1[*b])
            .count();
        let (head, other_head) = (
            own.take(common.max(1), reverse),
            others.take(common.max(1), reverse),
        );
        if common > 0 {
            (first.run, other.run) = (Some(own), Some(others));
            return Some(Meeting::Both(head));
        }
        first.read_key(slots.0, head);
        other.read_key(slots.1, other_head);
        let mut order = first.order(other);
        if order.is_none() {
            first.complete_key(primary);
            other.complete_key(primary);
            order = first.order(other);
        }
        if (order == Some(Ordering::Less)) == reverse {
            other.skip_to(first, others, primary);
            Some(Meeting::OnlyOther)
        } else {
            first.skip_to(other, own, primary);
            Some(Meeting::OnlyFirst(head))
        }
    }
}

impl<'a> Side<'a> {
    fn new(tree: &'a Tree, operand: &OrderedRange<'_>, reverse: bool) -> Self {
        let (start, end) = operand.range.bounds();
        Self {
            tree,
            reverse,
            value: operand.value.to_vec(),
            start: start.to_vec(),
            end: end.map(<[u8]>::to_vec),
            scan: Scan::new(tree, reverse),
            run: None,
            slot: 0,
            key: Vec::new(),
        }
    }

    /// Returns the rest of the current leaf, or the entries of the next one.
    #[inline]
    fn run(&mut self, primary: &dyn FullKeys) -> Option<Run<'a>> {
        if self.run.is_none_or(|run| run.is_empty()) {
            let (start, end, value) = (&self.start, self.end.as_deref(), &self.value);
            self.run = self.scan.next(start, end, &SideKeys { value, primary });
        }
        self.run
    }

    fn read_key(&mut self, slots: &[u32], head: Run<'_>) {
        self.slot = slots[head.from];
        self.key.clear();
        head.push_stored_key(head.from, &mut self.key);
    }

    /// Reads the rest of the key from the object.
    fn complete_key(&mut self, primary: &dyn FullKeys) {
        self.key.truncate(self.value.len());
        primary.for_each_key(self.slot, &mut |key| self.key.extend_from_slice(key));
    }

    /// Returns as much as is known of the primary key of the next entry. A leaf always stores the whole value.
    fn primary(&self) -> &[u8] {
        &self.key[self.value.len()..]
    }

    /// Compares the primary keys of the next entries, if the known bytes differ.
    fn order(&self, other: &Self) -> Option<Ordering> {
        let at = common_prefix_len(self.primary(), other.primary());
        Some(self.primary().get(at)?.cmp(other.primary().get(at)?))
    }

    /// Replaces the key by the bound of the entries that are not behind the other side.
    fn aim_at(&mut self, ahead: &Self) {
        self.key.truncate(self.value.len());
        self.key.extend_from_slice(ahead.primary());
        if self.reverse {
            let after = KeyBuf::from(&self.key[..]).after();
            let after = after.expect("a greater key because the current entry has one");
            after.as_slice().clone_into(&mut self.key);
        }
    }

    /// Skips the entries that are behind the other side. `rest` follows the current entry.
    fn skip_to(&mut self, ahead: &mut Self, mut rest: Run<'a>, primary: &dyn FullKeys) {
        self.aim_at(ahead);
        let value = &self.value;
        let at = rest.lower_bound(self.tree, &self.key, &SideKeys { value, primary });
        if self.reverse {
            rest.to = at.clamp(rest.from, rest.to);
        } else {
            rest.from = at.clamp(rest.from, rest.to);
        }
        self.run = Some(rest);
        if rest.is_empty() {
            // With only a prefix, the search could end in an earlier leaf, and a second one would follow.
            ahead.complete_key(primary);
            self.aim_at(ahead);
            let bound = if self.reverse {
                self.end.get_or_insert_default()
            } else {
                &mut self.start
            };
            bound.clone_from(&self.key);
            self.scan.skip();
        }
    }
}
