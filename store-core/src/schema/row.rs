//! Names for an object of any table.

use std::sync::Arc;

use smallvec::SmallVec;

/// A stored object.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Row {
    pub(crate) ordinal: usize,
    pub(crate) slot: u32,
}

/// Objects that must be deleted in one transaction: a single object, or all that lie on common cycles of references.
pub(crate) type Group = SmallVec<Row, 1>;

/// The ordinal of a table and an encoded primary key. Unlike a slot, it does not pass to another object.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) struct ObjectId(pub(crate) usize, pub(crate) Arc<[u8]>);
