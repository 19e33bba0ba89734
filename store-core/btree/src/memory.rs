//! The memory of a table: pages, slots, and the versions that share them. The only module with `unsafe` code.
//!
//! The rest of the crate changes pages only through [`Tree::edit`] and the methods of [`Slots`], which check that the pages belong to the
//! open version. One rule is left to it: a tree or an array of slots that was taken out of its version is not read after that version ends.
//! Other crates cannot break this rule, because they get only shared references to both (`access.rs`).
//!
//! The feature `safe-memory` replaces this module with `safe_memory.rs`: the same interface, built on reference counts,
//! without `unsafe`, and slower. The tests run against both (`cargo xtask ci twin`).

#![expect(
    unsafe_code,
    reason = "reference counts on pages would double the time of an update with a million objects: see store-core/src/engine/mod.rs"
)]

mod any_arc;

mod dead;

mod table_version;

mod prefetch;

mod regions;

mod pool;

mod page;

mod open_tree;

mod slots;

mod versions;

pub use any_arc::{AnyArc, ArcType};
pub(crate) use open_tree::{OpenBox, OpenPage, OpenPages};
pub(crate) use page::{Page, PageBox, Pages};
pub use prefetch::{prefetch_address, prefetch_whole};
pub use regions::prefer_huge_pages;
pub use slots::Slots;
pub use table_version::Tree;
pub use versions::{Usage, VersionHandle, WriteGuard};

/// Casts words to bytes.
#[cfg_attr(not(debug_assertions), inline)]
pub(crate) fn bytes(words: &[u32]) -> &[u8] {
    // SAFETY: a word has four bytes, and bytes need no alignment.
    unsafe { std::slice::from_raw_parts(words.as_ptr().cast(), size_of_val(words)) }
}

/// Casts words to mutable bytes.
pub(crate) fn bytes_mut(words: &mut [u32]) -> &mut [u8] {
    // SAFETY: as in `bytes`; any four bytes are a valid word.
    unsafe { std::slice::from_raw_parts_mut(words.as_mut_ptr().cast(), size_of_val(words)) }
}
