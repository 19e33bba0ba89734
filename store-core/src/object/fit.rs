//! How a type fits a stored record. The record is the truth, and a decoded object is only a view of it.
//!
//! | module | answers |
//! |---|---|
//! | [`mask`] | which entries to leave out of the object's encoding to get the record |
//! | [`examine`] | which parts of the record the type ignores, reads as something else, or fills with defaults |
//! | [`carry`] | where the ignored parts belong in a changed object |
//!
//! The last two work on the [`tree`] that `Serialize` shows, because bytes cannot tell a struct from a map, or a tag from a field. Their
//! functions recurse, so call them [with a stack](super::nesting::with_stack_for) for the record.

#![cfg_attr(
    not(feature = "derive"),
    expect(dead_code, reason = "only a derived table has a tree")
)]

mod align;
pub(crate) mod bytes;
pub(crate) mod carry;
pub(crate) mod examine;
pub(crate) mod mask;
pub(crate) mod path;
pub(crate) mod reading;
pub(crate) mod tree;
