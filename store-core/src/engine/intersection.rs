//! Finds the objects that two ranges have in common, if both are in the order of the primary key.
//!
//! The range that is behind skips to the next entry of the other one. Two entries belong to the same object if they have the same slot.
//! Otherwise the bytes in their leaves usually tell which comes first, so few objects are read.

use crate::object::Object;
use crate::object::key::KeyBuf;
use crate::object::query::KeyRange;

use super::btree::scan::{Run, Scan};
use super::btree::tree::{FullKeys, node};
use super::memory::Tree;
use super::table::Table;

/// A range whose keys each consist of the same `value` and a primary key.
pub(crate) struct Operand<'k> {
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
    index: Option<usize>,
    tree: &'a Tree,
    reverse: bool,
    value: Vec<u8>,
    /// The range of `scan`.
    range: KeyRange,
    scan: Scan<'a>,
    /// What is left of the current leaf.
    run: Option<Run<'a>>,
    /// The key of the next entry, or its first bytes.
    key: Vec<u8>,
}

impl<O: Object> Table<O> {
    pub(crate) fn intersection(
        &self,
        operands: [Operand<'_>; 2],
        reverse: bool,
    ) -> Intersection<'_> {
        let [first, other] = operands;
        Intersection([
            Side::new(self.tree(first.index), &first, reverse),
            Side::new(self.tree(other.index), &other, reverse),
        ])
    }

    /// Takes the next step, with at most `want` entries. Returns `None` at the end.
    pub(crate) fn intersect<'a>(
        &self,
        intersection: &mut Intersection<'a>,
        want: usize,
    ) -> Option<Meeting<'a>> {
        let [first, other] = &intersection.0;
        let (first, other) = (self.full_keys(first.index), self.full_keys(other.index));
        intersection.next(want, [&first, &other], &self.full_keys(None))
    }
}

impl<'a> Intersection<'a> {
    fn next(
        &mut self,
        want: usize,
        full: [&dyn FullKeys; 2],
        primary: &dyn FullKeys,
    ) -> Option<Meeting<'a>> {
        let [first, other] = &mut self.0;
        let reverse = first.reverse;
        let (mut own, mut others) = (first.run(full[0])?, other.run(full[1])?);
        let pairs = own.positions(reverse).zip(others.positions(reverse));
        let slots = (own.slots(), others.slots());
        let common = pairs
            .take(want)
            .take_while(|(a, b)| slots.0[*a] == slots.1[*b])
            .count();
        let heads = [
            own.take(common.max(1), reverse),
            others.take(common.max(1), reverse),
        ];
        if common > 0 {
            (first.run, other.run) = (Some(own), Some(others));
            return Some(Meeting::Both(heads[0]));
        }
        first.read_key(heads[0]);
        other.read_key(heads[1]);
        first.complete_key(heads[0], other, primary);
        other.complete_key(heads[1], first, primary);
        // The other key may have grown.
        first.complete_key(heads[0], other, primary);
        if (first.primary() < other.primary()) == reverse {
            other.skip_to(first.primary(), others, full[1]);
            Some(Meeting::OnlyOther)
        } else {
            first.skip_to(other.primary(), own, full[0]);
            Some(Meeting::OnlyFirst(heads[0]))
        }
    }
}

impl<'a> Side<'a> {
    fn new(tree: &'a Tree, operand: &Operand<'_>, reverse: bool) -> Self {
        Self {
            index: operand.index,
            tree,
            reverse,
            value: operand.value.to_vec(),
            range: operand.range.clone(),
            scan: Scan::new(tree, reverse),
            run: None,
            key: Vec::new(),
        }
    }

    /// Returns the rest of the current leaf, or the entries of the next one.
    fn run(&mut self, full: &dyn FullKeys) -> Option<Run<'a>> {
        if self.run.is_none_or(|run| run.is_empty()) {
            let (start, end) = self.range.bounds();
            self.run = self.scan.next(start, end, full);
        }
        self.run
    }

    /// Returns as much as is known of the primary key of the next entry.
    fn primary(&self) -> &[u8] {
        self.key.get(self.value.len()..).unwrap_or_default()
    }

    fn read_key(&mut self, head: Run<'_>) {
        self.key.clear();
        node(head.leaf()).push_key(head.from, &mut self.key);
    }

    /// Reads the primary key from the object, if the known bytes do not tell it from that of the other side.
    fn complete_key(&mut self, head: Run<'_>, other: &Self, primary: &dyn FullKeys) {
        if other.primary().starts_with(self.primary()) {
            self.key.clone_from(&self.value);
            primary.for_each_key(head.slots()[head.from], &mut |key| {
                self.key.extend_from_slice(key);
            });
        }
    }

    /// Continues at the first entry that does not precede all primary keys with this prefix. `rest` follows the current entry.
    fn skip_to(&mut self, primary: &[u8], mut rest: Run<'a>, full: &dyn FullKeys) {
        let mut bound = KeyBuf::from(&self.value[..]);
        bound.push_raw(primary);
        if self.reverse {
            bound = bound
                .after()
                .expect("a greater key because the current entry has one");
        }
        let at = self.tree.lower_bound(rest.leaf(), bound.as_slice(), full);
        if self.reverse {
            rest.to = at.clamp(rest.from, rest.to);
        } else {
            rest.from = at.clamp(rest.from, rest.to);
        }
        self.run = Some(rest);
        if rest.is_empty() {
            self.scan = Scan::new(self.tree, self.reverse);
            if self.reverse {
                self.range.end = Some(bound);
            } else {
                self.range.start = bound;
            }
        }
    }
}
