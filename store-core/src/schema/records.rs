//! The buffer in which a transaction owns the encodings of its objects.
//!
//! Invariant: the record at each position belongs to the change at that position.
//!
//! A transaction owns its bytes. A write encodes its object into the transaction's buffer, where the size limit, the
//! quota and the log read it. The buffer and the events together are the payload (`schema/logged.rs`). On a follower, the buffer has the
//! records that the changes came with. A schema can choose only the frame around a record (`schema/framing.rs`).
//!
//! ```text
//! the write (schema/read_back.rs)                                    a follower (schema/logged.rs)
//!
//! given object                                                       the log's bytes --> the buffer
//!   | 1. encode, and check the depth                                   | decode
//! bytes                                                              object --> its table
//!   | decode                                                           | 1. encode
//! copy --> its table                                                 bytes --> compared with the record
//!   | 2. encode                                                            \-> their length: the size of the state
//! the buffer --> in frames: the entry in the log
//!            \-> its length: the limits, and the size of the state
//! ```
//!
//! An exact table stores the given object after step 1. If the size of the state is counted, each replica also measures the object that a
//! change replaces. Storing that size would make each page of slots a quarter larger, in every store. `tests/store/costs.rs` counts the
//! passes. These cases differ:
//!
//! - An object with a value that has another form in JSON, such as an address or a UUID, is compared with its copy. That takes three
//!   passes.
//! - The buffer has only the length of a record if the log needs no bytes, as `Loopback`, or if the table is exact and written by hand, as
//!   SwarmKit's are. A log that asks for such a record gets the object encoded then, outside the writer lock.

use std::collections::BTreeMap;
use std::ops::Range;

use smallvec::SmallVec;

use crate::schema::codec::{Record, change_len};
use crate::schema::kind_def::KindDef;
use crate::schema::residue::Residue;

/// What a transaction knows about the encoding of an object.
#[derive(Clone)]
pub(crate) struct Body {
    format: u32,
    len: usize,
    /// Its start in the buffer. `None` if the object was only counted: the log then encodes it, outside the writer lock.
    start: Option<usize>,
    /// What reproduces the record, if that is not the object's own encoding.
    pub(crate) residue: Option<Residue>,
}

impl Body {
    /// Describes an object of this size in the current format, without its bytes.
    pub(crate) const fn counted(kind: &KindDef, len: usize) -> Self {
        Self {
            format: kind.format,
            len,
            start: None,
            residue: None,
        }
    }

    /// Describes a record that its object and this residue reproduce.
    pub(crate) fn reproduced(record: Record<'_>, residue: Option<Residue>) -> Self {
        Self {
            format: record.format,
            len: record.body.len(),
            start: None,
            residue,
        }
    }

    pub(crate) const fn format(&self) -> u32 {
        self.format
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the size of its change in the log.
    pub(crate) fn change_len(&self, kind: &KindDef) -> usize {
        change_len(kind, self.format, self.len)
    }

    fn range(&self) -> Option<Range<usize>> {
        self.start.map(|start| start..start + self.len)
    }
}

/// The records of a transaction's changes.
#[derive(Default)]
pub(crate) struct Records {
    /// False if nobody is likely to read the bytes, as with a log in memory.
    keeps_bytes: bool,
    bytes: Vec<u8>,
    /// The end of the bytes that `bodies` refer to. Later ones belong to a write that is under way, or has failed.
    end: usize,
    bodies: SmallVec<Body, 1>,
}

/// A state of [`Records`] to which they can go back.
#[derive(Clone, Copy, Default)]
pub(crate) struct Mark {
    pub(crate) changes: usize,
    end: usize,
}

impl Records {
    pub(crate) fn new(keeps_bytes: bool) -> Self {
        Self {
            keeps_bytes,
            ..Self::default()
        }
    }

    pub(crate) const fn keeps_bytes(&self) -> bool {
        self.keeps_bytes
    }

    /// Copies the record of the next change into the buffer. It stays only if [`Records::push`] gets the result before the next call.
    pub(crate) fn stage(&mut self, record: Record<'_>) -> Body {
        if self.keeps_bytes {
            self.bytes.truncate(self.end);
            self.bytes.extend_from_slice(record.body);
        }
        Body {
            start: self.keeps_bytes.then_some(self.end),
            ..Body::reproduced(record, None)
        }
    }

    /// Adds the record of the next change.
    pub(crate) fn push(&mut self, body: Body) {
        if let Some(range) = body.range() {
            debug_assert!(
                range == (self.end..self.bytes.len()),
                "the body was staged last"
            );
            self.end = range.end;
        }
        self.bodies.push(body);
    }

    pub(crate) fn body(&self, at: usize) -> &Body {
        &self.bodies[at]
    }

    /// Returns the record of a change of this kind, unless it was only counted.
    pub(crate) fn get(&self, at: usize, kind: &'static KindDef) -> Option<Record<'_>> {
        let body = &self.bodies[at];
        Some(Record {
            format: body.format,
            ..Record::new(kind, &self.bytes[body.range()?])
        })
    }

    /// Returns the residues, by the positions of their changes.
    pub(crate) fn residues(&self) -> BTreeMap<usize, Residue> {
        let mut residues = BTreeMap::new();
        for (at, body) in self.bodies.iter().enumerate() {
            if let Some(residue) = &body.residue {
                residues.insert(at, residue.clone());
            }
        }
        residues
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark {
            changes: self.bodies.len(),
            end: self.end,
        }
    }

    pub(crate) fn go_back_to(&mut self, mark: Mark) {
        self.bodies.truncate(mark.changes);
        self.end = mark.end;
    }

    /// Frees the spare room, because a log may keep the records for long.
    pub(crate) fn seal(&mut self) {
        self.bytes.truncate(self.end);
        self.bytes.shrink_to_fit();
    }

    /// Returns the size of the buffer.
    pub(crate) const fn bytes(&self) -> usize {
        self.end
    }
}
