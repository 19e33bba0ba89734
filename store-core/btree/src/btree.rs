//! Ordered indexes: copy-on-write B+trees that map byte keys to slots.
//!
//! From the bottom up: `node` and `entries` read and write a page as a sorted list of keys; `tree` inserts and
//! removes keys; `scan` reads ranges, and `ranks` counts them; `sorted_keys` and `build` make a tree of many keys at once; `check`
//! checks the invariants.

pub(super) mod build;
pub(super) mod check;
mod entries;
pub(super) mod node;
mod ranks;
pub(super) mod scan;
pub(super) mod sorted_keys;
pub(super) mod tree;

// The modules import these from here, because `tests/twin.rs` includes their files next to another `memory`.
use super::{memory, page_reads};
