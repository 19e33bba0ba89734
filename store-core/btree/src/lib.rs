//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! `AnyArc` holds the `Arc` of an object without naming its type. With it, the events of `store-core` need no type parameter.
//!
//! # Safety
//!
//! The public interface is safe: trees and slots cannot leave their version, and each slot number is checked. Wrong keys, such as a
//! duplicate, can cause a panic, a wrong result or a leak, but no undefined behaviour. Only the module `memory` contains `unsafe` code. The
//! tests compare it with a safe twin.
//!
//! All versions of a table share one lock, which a `WriteGuard` holds. A thread that has a guard must not fork, write or collect another
//! version of that table, or ask for its memory usage. Reads take no lock.
//!
//! # Features
//!
//! All are off by default.
//!
//! - `safe-memory`: memory without `unsafe` code, based on reference counts; slower.
//! - `no-huge-pages`: large tables take all memory from the global allocator, and ask for no huge pages; slower.
//! - `testing`, `count-page-reads`: for the tests of `store-core`.
//!
//! `store-core/src/engine/mod.rs` explains the design, and shows a leaf byte by byte.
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
