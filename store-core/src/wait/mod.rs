//! Waiting for a turn, an outcome or a version: a fair lock, tickets, positions, and the synchronization under them. Also the cell
//! in which readers find the committed state without waiting.
//!
//! Nothing here knows tables, so `tests/loom.rs` can model these files alone.

pub(crate) mod block;
pub(crate) mod fair_lock;
pub(crate) mod panics;
pub(crate) mod pending;
pub(crate) mod position;
pub(crate) mod predicate;
pub(crate) mod published;
pub(crate) mod sync;
pub(crate) mod ticket;
pub(crate) mod wait_for;
pub(crate) mod waiters;
