//! Finds the parts of a record that its type ignores, or reads as something else.
//!
//! A stored entry that the object's tree lacks may still be read: under an alias, or by a conversion. serde does not say so within a
//! flattened struct or a tagged enum. So a probe decides: **an entry is unknown if the object stays the same with an unreadable value in
//! its place.**

use std::cell::RefCell;
use std::collections::{BTreeSet, HashMap};

use proposer::DecodeError;

use super::align::{Alignment, Entry, align};
use super::bytes::{entries, hash_bytes, is_empty, is_reordered, items, mix, split_mark};
use super::path;
use super::tree::{Kind, Tree};
use crate::object::nesting::with_stack_for;
use crate::object::purpose::Context;

/// An extension that no type but a wildcard accepts.
const UNREADABLE: [u8; 3] = [0xd4, 0x7f, 0];

/// A thread remembers this many probes. The keys of a map may give each record other ones.
const PROBES_MAX: usize = 4_096;

thread_local! {
    /// Whether the entry at a [place](Examiner::place) is read. The records of a table have few places, and a probe costs a decoding.
    static PROBES: RefCell<HashMap<u64, bool>> = RefCell::default();
}

/// A part of a record that its object does not reproduce.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Misfit {
    pub(crate) fault: Fault,
    pub(crate) path: String,
    pub(crate) is_stowed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Fault {
    /// The value differs between two decodings.
    Unsteady,
    /// The type reads the value as another one.
    Changed,
    /// The type reads the field, but writes it under another name.
    Aliased,
    /// The type ignores the field. A write can carry it along.
    Unknown,
    /// Like `Unknown`, within a part that is converted, so that the object has no place for it.
    Homeless,
    /// The type cannot decode a stowed value.
    Unreadable,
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

/// Returns the misfits of a record, and attaches its unknown entries to the tree of its object.
pub(crate) fn examine(
    tree: &mut Tree,
    record: &[u8],
    view: View<'_>,
    declared: Declared<'_>,
) -> BTreeSet<Misfit> {
    let mut examiner = Examiner::new(tree, record, view, declared);
    examiner.examine_root(tree);
    examiner.misfits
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
    misfits: BTreeSet<Misfit>,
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
            misfits: BTreeSet::new(),
        }
    }

    fn examine_root(&mut self, tree: &mut Tree) {
        if self.own != self.record
            && let Ok(again) = (self.view)(self.record).map(|it| it.to_record())
            && !is_reordered(&self.own, &again)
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
            if !is_reordered(&part.to_record(), value) {
                self.within(step(node, key), |this| this.find_unsteady(part, value));
            }
        }
        if self.misfits.is_empty() {
            self.note(Fault::Unsteady);
        }
    }

    fn compare(&mut self, node: &mut Tree, stored: &'a [u8]) {
        let outer = self.place;
        self.place = hash_bytes(mix(outer, node.type_hash()), &node.tags);
        match align(node, stored) {
            None => self.note_changed(stored),
            Some(Alignment { pairs, unmatched }) => {
                let has_other_fields = pairs.len() < node.fields.len().max(node.parts.len());
                for entry in unmatched {
                    self.place_unmatched(node, entry, has_other_fields);
                }
                for (at, value) in pairs {
                    let key = step(node, &node.parts[at].0).to_vec();
                    self.within(&key, |this| this.compare(&mut node.parts[at].1, value));
                }
            }
        }
        if self.declared.opens_stowed && node.kind == Kind::Stowed {
            self.open(node);
        }
        self.place = outer;
    }

    fn note_changed(&mut self, stored: &'a [u8]) {
        if !self.declared.is_older {
            return self.note(Fault::Changed);
        }
        if self.is_read(stored) {
            self.probe_within(stored);
        } else {
            self.note_unknown(Fault::Homeless, stored);
        }
    }

    /// Decides about a stored entry that a node lacks. `has_other_fields` says that the node has a field which the record lacks.
    fn place_unmatched(
        &mut self,
        node: &mut Tree,
        (key, value): Entry<'a>,
        has_other_fields: bool,
    ) {
        self.within(step(node, key), |this| {
            // Without another field, the type reads a value that it never writes.
            let may_move =
                has_other_fields || this.declared.is_converted || node.kind == Kind::Flat;
            if !(may_move && this.is_read(value)) {
                if this.note_unknown(Fault::Unknown, value) {
                    node.unknown.push((key.to_vec(), value.to_vec()));
                }
                return;
            }
            // A flattened struct does not show the fields that it skips.
            let may_be_skipped = node.kind == Kind::Flat && is_empty(value);
            if !this.declared.is_older && !may_be_skipped {
                this.note(Fault::Aliased);
            }
            this.probe_within(value);
        });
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
        let start = value.as_ptr().addr() - self.record.as_ptr().addr();
        let (before, after) = (&self.record[..start], &self.record[start + value.len()..]);
        let probed = (self.view)(&[before, &UNREADABLE, after].concat());
        let is_read = !probed.is_ok_and(|tree| is_reordered(&tree.to_record(), &self.own));
        PROBES.with_borrow_mut(|probes| {
            if probes.len() >= PROBES_MAX {
                probes.clear();
            }
            probes.insert(self.place, is_read);
        });
        is_read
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
            Some((content, inner.misfits))
        };
        let Some((content, mut misfits)) = with_stack_for(record, || nesting.run(examine)) else {
            self.misfits.insert(Misfit {
                fault: Fault::Unreadable,
                path: self.path.clone(),
                is_stowed: true,
            });
            return;
        };
        self.misfits.append(&mut misfits);
        node.parts = vec![(Vec::new(), content)];
    }

    /// Runs `work` one step further in. An item has no key, and so no step.
    fn within(&mut self, key: &[u8], work: impl FnOnce(&mut Self)) {
        let (len, outer) = (self.path.len(), self.place);
        if !key.is_empty() {
            path::push(&mut self.path, key);
        }
        self.place = hash_bytes(outer, key);
        work(self);
        self.path.truncate(len);
        self.place = outer;
    }

    /// Notes an ignored value, and returns true, unless it may be lost.
    fn note_unknown(&mut self, fault: Fault, value: &[u8]) -> bool {
        let Declared {
            is_older,
            dropped,
            ignores_empty,
            ..
        } = self.declared;
        let is_dropped = is_older && dropped.iter().any(|it| path::matches(it, &self.path));
        let counts = !(is_dropped || (ignores_empty && is_empty(value)));
        if counts {
            self.note(fault);
        }
        counts
    }

    fn note(&mut self, fault: Fault) {
        self.misfits.insert(Misfit {
            fault,
            path: self.path.clone(),
            is_stowed: self.is_stowed,
        });
    }
}

/// Returns the key that stands for a part in a path. The keys of a map are data, so nil stands for them.
fn step<'k>(node: &Tree, key: &'k [u8]) -> &'k [u8] {
    if node.kind == Kind::Map { &[0xc0] } else { key }
}
