//! Finds the parts of a record that its type ignores, reads as something else, or fills with defaults.
//!
//! A stored entry that the object's tree lacks may still be read: under an alias, or by a conversion. serde does not say so within a
//! flattened struct or a tagged enum. So a probe decides: **an entry is unknown if the object stays the same with an unreadable value in
//! its place.**

use std::cell::RefCell;
use std::collections::HashMap;

use proposer::DecodeError;

use super::align::{Alignment, Entry, align};
use super::bytes::{NIL, entries, hash_bytes, is_empty, items, mix, split_mark, text};
use super::path;
use super::reading::{Fault, Misfit, Reading};
use super::tree::{Kind, Role, Tree, Unknown};
use crate::object::distance;
use crate::object::nesting::with_stack_for;
use crate::object::purpose::Context;

/// An extension that no type but a wildcard accepts.
const UNREADABLE: [u8; 3] = [0xd4, 0x7f, 0];
/// A name that no struct has.
const OTHER_NAME: [u8; 2] = [0xa1, 0];

/// A thread remembers this many probes. The keys of a map may give each record other ones.
const PROBES_MAX: usize = 4_096;

thread_local! {
    /// Whether the entry at a [place](Examiner::place) is read. The records of a table have few places, and a probe costs a decoding.
    static PROBES: RefCell<HashMap<u64, bool>> = RefCell::default();
}

/// What a table declares about a record.
#[derive(Clone, Copy, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Declared<'a> {
    /// Identifies the type and the record's format.
    pub(crate) reader: u64,
    /// Whether the record has an earlier format. Values and names may then change.
    pub(crate) is_older: bool,
    /// Whether an `older` struct reads it.
    pub(crate) is_converted: bool,
    /// Whether the table has raised its format. A stowed value has no format, so it then counts as older.
    pub(crate) has_older: bool,
    /// The fields that older records may lose.
    pub(crate) dropped: &'a [&'a str],
    /// Whether an unknown field that is nil, false, zero or empty does not count.
    pub(crate) ignores_empty: bool,
    pub(crate) opens_stowed: bool,
}

/// Decodes a record, and returns its tree.
pub(crate) type View<'a> = &'a (dyn Fn(&[u8]) -> Result<Tree, DecodeError> + Sync);

/// Compares a record with the tree of its object, and attaches its unknown entries to that tree.
pub(crate) fn examine(
    tree: &mut Tree,
    record: &[u8],
    view: View<'_>,
    declared: Declared<'_>,
) -> Reading {
    let mut examiner = Examiner::new(tree, record, view, declared);
    examiner.examine_root(tree);
    examiner.reading
}

struct Examiner<'a> {
    record: &'a [u8],
    /// The record of the decoded object.
    own: Vec<u8>,
    view: View<'a>,
    declared: Declared<'a>,
    is_stowed: bool,
    path: String,
    /// A hash of the reader, and of the types, tags and keys on the way to the current node. Equal places are read in the same way.
    place: u64,
    /// The stored entries of the structs on the way to the current node.
    outer_entries: Vec<Entry<'a>>,
    reading: Reading,
}

impl<'a> Examiner<'a> {
    fn new(tree: &Tree, record: &'a [u8], view: View<'a>, declared: Declared<'a>) -> Self {
        Self {
            record,
            own: tree.to_record(),
            view,
            declared,
            is_stowed: false,
            path: String::new(),
            place: declared.reader,
            outer_entries: Vec::new(),
            reading: Reading::default(),
        }
    }

    fn examine_root(&mut self, tree: &mut Tree) {
        if self.own != self.record
            && let Ok(again) = (self.view)(self.record).map(|it| it.to_record())
            && !is_alike(&self.own, &again)
        {
            // Each probe would find a difference.
            return self.find_unsteady(tree, split_mark(&again).1);
        }
        self.compare(tree, split_mark(self.record).1);
    }

    /// Notes the first place where a node differs from the encoding of a second copy.
    fn find_unsteady(&mut self, node: &Tree, again: &[u8]) {
        for (at, value) in align(node, again).map_or_default(|it| it.pairs) {
            let (key, part) = &node.parts[at];
            if !is_alike(&part.to_record(), value) {
                self.within(node.step(key), |this| this.find_unsteady(part, value));
            }
        }
        if self.reading.misfits.is_empty() {
            self.note(Fault::Unsteady);
        }
    }

    fn compare(&mut self, node: &mut Tree, stored: &'a [u8]) {
        let outer = self.place;
        // The variants of an untagged enum differ only in their fields.
        let fields = node.fields.iter().map(|name| name.as_bytes());
        self.place = fields.fold(
            hash_bytes(mix(outer, node.type_hash()), &node.tags),
            hash_bytes,
        );
        match align(node, stored) {
            Some(alignment) => self.compare_parts(node, stored, alignment),
            // An adapter may join the items of a hash set into one text.
            None if text(stored).is_some() && is_alike(&node.bytes, stored) => {}
            None => self.note_changed(stored),
        }
        if self.declared.opens_stowed && node.kind == Kind::Stowed {
            self.open(node);
        }
        self.place = outer;
    }

    fn compare_parts(&mut self, node: &mut Tree, stored: &'a [u8], alignment: Alignment<'a>) {
        let Alignment {
            pairs,
            unmatched,
            irregular,
        } = alignment;
        let has_other_fields = pairs.len() < node.fields.len().max(node.parts.len());
        let mut aliased = Vec::new();
        for entry in unmatched {
            self.within(node.step(entry.0), |this| {
                if this.place_unmatched(node, entry, has_other_fields) {
                    aliased.push(entry.1);
                }
            });
        }
        let is_struct = matches!(node.kind, Kind::Struct(_) | Kind::Flat);
        if is_struct && pairs.len() < node.parts.len() && !self.declared.is_converted {
            self.note_defaults(node, &pairs, &aliased);
        }
        for (at, group) in irregular {
            let step = node.step(&node.parts[at].0).to_vec();
            self.within(&step, |this| {
                this.place_irregular(&mut node.parts[at], &group);
            });
        }
        let named = entries(stored).filter(|_| is_struct && self.declared.is_converted);
        for (at, value) in pairs {
            let depth = self.outer_entries.len();
            let own_entry = named
                .iter()
                .flatten()
                .find(|(_, it)| std::ptr::eq(*it, value));
            self.outer_entries.extend(own_entry);
            let step = node.step(&node.parts[at].0).to_vec();
            self.within(&step, |this| this.compare(&mut node.parts[at].1, value));
            self.outer_entries.truncate(depth);
        }
    }

    /// Notes the parts of a struct that are neither stored, nor one of the values that it reads under an alias.
    fn note_defaults(&mut self, node: &Tree, pairs: &[(usize, &[u8])], aliased: &[&[u8]]) {
        let mut absent = vec![true; node.parts.len()];
        for (at, _) in pairs {
            absent[*at] = false;
        }
        for value in aliased {
            let is_target =
                |at: &usize| absent[*at] && is_alike(&node.parts[*at].1.to_record(), value);
            let targets = Vec::from_iter((0..absent.len()).filter(is_target));
            // If the value has changed, too, any of those parts may have it.
            if targets.is_empty() {
                return;
            }
            for at in targets {
                absent[at] = false;
            }
        }
        for at in (0..absent.len()).filter(|at| absent[*at]) {
            self.reading
                .add_default(node, at, &self.path, self.is_stowed);
        }
    }

    fn note_aliased(&mut self) {
        if self.declared.is_older {
            self.declare(Fault::Aliased);
        } else {
            self.note(Fault::Aliased);
        }
    }

    fn note_changed(&mut self, stored: &'a [u8]) {
        if !self.declared.is_older {
            return self.note(Fault::Changed);
        }
        if self.is_read(stored) {
            self.declare(Fault::Changed);
            self.probe_within(stored);
        } else {
            self.note_unknown(Fault::Homeless, stored);
        }
    }

    /// Decides about a stored entry that a node lacks, and returns whether the type reads it.
    ///
    /// `has_other_fields` says that the node has a field which the record lacks.
    fn place_unmatched(
        &mut self,
        node: &mut Tree,
        (key, value): Entry<'a>,
        has_other_fields: bool,
    ) -> bool {
        // Neither a flattened struct nor generated code shows the fields that it skips.
        let may_be_skipped = match node.kind {
            Kind::Flat => is_empty(value),
            _ => value == NIL && !has_other_fields,
        };
        // Otherwise, the type reads a value that it never writes.
        let may_move = has_other_fields || self.declared.is_converted || node.kind == Kind::Flat;
        if !((may_be_skipped || may_move) && self.is_read(value)) {
            let unknown = self.note_unknown(Fault::Unknown, value);
            node.unknown.extend(unknown.map(|it| Unknown {
                bytes: [key, value].concat(),
                ..it
            }));
            return false;
        }
        if !may_be_skipped {
            self.note_aliased();
        }
        self.probe_within(value);
        true
    }

    /// Decides about the stored keys of an entry, or the stored items of a set, that the type reads as one part.
    fn place_irregular(&mut self, (own_key, part): &mut (Vec<u8>, Tree), group: &[Entry<'a>]) {
        let mut found = Vec::new();
        for (key, value) in group {
            if key.is_empty() {
                self.find_surplus(&part.to_record(), value, &mut found);
            } else {
                self.find_surplus(own_key, key, &mut found);
            }
        }
        let ((key, _), twins) = group.split_last().expect("a group has an entry");
        let Some(cause) = found.into_iter().min_by_key(|it| it.is_nil) else {
            // The type loses duplicates, or a key has only gained fields.
            return twins.iter().for_each(|(_, value)| self.note_changed(value));
        };
        part.unknown
            .extend(twins.iter().map(|(key, value)| Unknown {
                role: Role::Twin,
                bytes: [*key, *value].concat(),
                path: cause.path.clone(),
                is_nil: false,
            }));
        if key != own_key {
            part.unknown.push(Unknown {
                role: Role::Key,
                bytes: key.to_vec(),
                // Without its key, an entry could replace its twin.
                is_nil: cause.is_nil && twins.is_empty(),
                ..cause
            });
        }
    }

    /// Notes the entries at any depth of `stored` that `own` lacks.
    fn find_surplus(&mut self, own: &[u8], stored: &[u8], found: &mut Vec<Unknown>) {
        for (own, stored) in items(own)
            .into_iter()
            .flatten()
            .zip(items(stored).unwrap_or_default())
        {
            self.find_surplus(own, stored, found);
        }
        let own = entries(own).unwrap_or_default();
        for (key, value) in entries(stored).unwrap_or_default() {
            self.within(key, |this| {
                match own.iter().find(|(name, _)| *name == key) {
                    Some((_, own)) => this.find_surplus(own, value, found),
                    None if this.is_read(value) => {
                        // The type may only skip it.
                        if !is_empty(value) {
                            this.note_aliased();
                        }
                    }
                    None => found.extend(this.note_unknown(Fault::Unknown, value)),
                }
            });
        }
    }

    /// Probes the entries within a value that the tree has no counterpart for.
    fn probe_within(&mut self, stored: &'a [u8]) {
        for item in items(stored).unwrap_or_default() {
            self.probe_within(item);
        }
        let (entries, outer) = (entries(stored).unwrap_or_default(), self.place);
        // No tags are known here, but the variants of an enum usually have different fields.
        self.place = entries
            .iter()
            .fold(outer, |place, (key, _)| hash_bytes(place, key));
        for (key, value) in entries {
            self.within(key, |this| {
                if this.is_read(value) {
                    this.probe_within(value);
                } else {
                    this.note_unknown(Fault::Homeless, value);
                }
            });
        }
        self.place = outer;
    }

    /// Whether the type reads a value of the record.
    fn is_read(&self, value: &[u8]) -> bool {
        if let Some(known) = PROBES.with_borrow(|probes| probes.get(&self.place).copied()) {
            return known;
        }
        let is_read = !self.is_same_with(value, &UNREADABLE);
        PROBES.with_borrow_mut(|probes| {
            if probes.len() >= PROBES_MAX {
                probes.clear();
            }
            probes.insert(self.place, is_read);
        });
        is_read
    }

    /// Whether the object stays the same with other bytes in place of a part of the record.
    fn is_same_with(&self, part: &[u8], other: &[u8]) -> bool {
        let start = part.as_ptr().addr() - self.record.as_ptr().addr();
        let (before, after) = (&self.record[..start], &self.record[start + part.len()..]);
        let probed = (self.view)(&[before, other, after].concat());
        probed.is_ok_and(|tree| is_alike(&tree.to_record(), &self.own))
    }

    /// Whether an `older` struct discards the current node on purpose: it requires a field around it, but takes any value for that.
    fn is_discarded(&self) -> bool {
        self.outer_entries.iter().any(|(key, value)| {
            self.is_same_with(value, &UNREADABLE) && !self.is_same_with(key, &OTHER_NAME)
        })
    }

    /// Examines a stowed value as a record of its own, and makes its content the part of its node.
    fn open(&mut self, node: &mut Tree) {
        // A chain of stowed values that is too deep for any stack stays closed.
        let (Some(open), Ok(nesting)) = (node.open, Context::within(&node.bytes)) else {
            return;
        };
        let declared = Declared {
            reader: self.place,
            is_older: self.declared.has_older,
            is_converted: false,
            ..self.declared
        };
        let (record, path) = (&node.bytes, self.path.clone());
        let examine = || {
            let mut content = open(record).ok()?;
            let mut inner = Examiner::new(&content, record, &open, declared);
            (inner.is_stowed, inner.path) = (true, path);
            inner.examine_root(&mut content);
            Some((content, inner.reading))
        };
        let Some((content, inner)) = with_stack_for(record, || nesting.run(examine)) else {
            self.reading.misfits.insert(Misfit {
                fault: Fault::Unreadable,
                path: self.path.clone(),
                is_stowed: true,
            });
            return;
        };
        self.reading.misfits.extend(inner.misfits);
        self.reading.declared.extend(inner.declared);
        self.reading.defaults.extend(inner.defaults);
        node.parts = vec![(Vec::new(), content)];
    }

    /// Runs `work` one step further in.
    fn within(&mut self, key: &[u8], work: impl FnOnce(&mut Self)) {
        let (len, outer) = (self.path.len(), self.place);
        path::push(&mut self.path, key);
        self.place = hash_bytes(outer, key);
        work(self);
        self.path.truncate(len);
        self.place = outer;
    }

    /// Notes an ignored value. Returns an entry for it, without its bytes, unless it may be lost.
    fn note_unknown(&mut self, fault: Fault, value: &[u8]) -> Option<Unknown> {
        let Declared {
            is_older,
            dropped,
            ignores_empty,
            ..
        } = self.declared;
        if is_older && dropped.iter().any(|it| path::matches(it, &self.path)) {
            self.declare(Fault::Unknown);
            return None;
        }
        if (ignores_empty && is_empty(value)) || self.is_discarded() {
            return None;
        }
        let is_nil = value == NIL;
        self.note(if is_nil { Fault::Unknown } else { fault });
        Some(Unknown {
            role: Role::Entry,
            bytes: Vec::new(),
            path: self.path.clone(),
            is_nil,
        })
    }

    fn note(&mut self, fault: Fault) {
        self.reading.misfits.insert(self.misfit(fault));
    }

    fn declare(&mut self, fault: Fault) {
        self.reading.declared.insert(self.misfit(fault));
    }

    fn misfit(&self, fault: Fault) -> Misfit {
        Misfit {
            fault,
            path: self.path.clone(),
            is_stowed: self.is_stowed,
        }
    }
}

/// Whether two encodings have the same bytes in any order, as those of one value with a hash collection do.
fn is_alike(one: &[u8], other: &[u8]) -> bool {
    one.len() == other.len() && distance(one, other) == 0
}
