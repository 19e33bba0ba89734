#![doc = include_str!("../README.md")]
#![cfg_attr(feature = "safe-memory", forbid(unsafe_code))]

// The layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod key;

mod page_reads;

#[cfg(not(feature = "safe-memory"))]
mod sync;

#[cfg(not(feature = "safe-memory"))]
mod memory;
#[cfg(feature = "safe-memory")]
#[path = "safe_memory.rs"]
mod memory;

mod btree;

mod access;

#[cfg(feature = "testing")]
pub mod testing;

#[cfg(test)]
mod tests;

pub use access::VisitKeys;
pub use btree::check::check_tree;
pub use btree::node::HEAD;
pub use btree::scan::{Run, Scan};
pub use btree::sorted_keys::{Duplicate, SortedKey, SortedKeys, temporary_array};
pub use btree::tree::{Addition, FullKeys};
pub use key::{KEY_BYTES_MAX, common_prefix_len};
pub use memory::{
    AnyArc, ArcType, Slots, Tree, Usage, VersionHandle, WriteGuard, prefer_huge_pages,
    prefetch_address, prefetch_whole,
};
