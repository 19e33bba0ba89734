//! Ordered indexes: copy-on-write B+trees that map byte keys to slots.
//!
//! From the bottom up: `node` and `entries` read and write a page as a sorted list of keys; `tree` inserts and
//! removes keys; `scan` reads ranges, and `ranks` counts them; `sorted_keys` and `build` make a tree of many keys at once; `check`
//! checks the invariants.

pub(crate) mod build;
pub(crate) mod check;
mod entries;
pub(crate) mod node;
mod ranks;
pub(crate) mod scan;
pub(crate) mod sorted_keys;
pub(crate) mod tree;

// The modules import these from here, because `tests/twin.rs` includes their files next to another `memory`.
use super::{memory, page_reads};
