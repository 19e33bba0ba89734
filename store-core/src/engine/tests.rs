//! Tests of the engine: against plain maps, and of its cost. `store-btree` tests the tree and the memory alone.

mod bulk_load;
mod keys;
mod page_reads;
mod panics;
#[cfg(loom)]
mod publication;
mod rollback;
mod table;
mod threads;
mod tour;
