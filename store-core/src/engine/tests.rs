//! Tests of the engine: against plain maps, against its safe twin, and of its cost.

mod bulk_load;
mod keys;
#[cfg(not(feature = "safe-memory"))]
mod owners;
mod page_reads;
mod panics;
#[cfg(loom)]
mod publication;
mod rollback;
mod table;
mod threads;
mod tour;
mod tree;
#[cfg(not(feature = "safe-memory"))]
mod twin;
