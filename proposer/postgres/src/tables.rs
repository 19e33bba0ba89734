//! What is stored: the tables, the statements that use them, and the bytes in their rows.
//! `docs/internals/formats.md` describes them.

pub(crate) mod additions;
pub(crate) mod entry;
pub(crate) mod findings;
pub(crate) mod listing;
pub(crate) mod lost;
pub(crate) mod row;
pub(crate) mod seal;
pub(crate) mod sql;

/// The format of the tables, of their functions, and of the bytes in them.
pub(crate) const FORMAT: u32 = 1;
