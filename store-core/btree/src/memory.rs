//! The memory of a table: pages, slots, and the versions that share them. The only module with `unsafe` code.
//!
//! The rest of the engine changes pages only through [`Tree::edit`] and the methods of [`Slots`], which check that the pages belong to the
//! open version. One rule is left to it: a tree or an array of slots that was taken out of its version is not read after that version ends.
//!
//! The feature `safe-memory` replaces this module with `safe_memory.rs`: the same interface, built on reference counts,
//! without `unsafe`, and slower. The tests run against both (`cargo xtask ci twin`).

#![expect(
    unsafe_code,
    reason = "reference counts on pages would double the time of an update with a million objects: see engine/mod.rs"
)]

mod dead;

mod table_version;

mod prefetch;

mod regions;

mod pool;

mod page;

mod open_tree;

mod slots;

mod versions;

pub(super) use open_tree::{OpenBox, OpenPage, OpenPages};
pub(super) use page::{Page, PageBox, Pages};
pub(super) use prefetch::{prefetch_address, prefetch_whole};
pub(super) use regions::prefer_huge_pages;
pub(super) use slots::Slots;
pub(super) use table_version::{TableVersion, Tree};
pub(super) use versions::{PageWriter, VersionHandle};

/// Casts words to bytes.
pub(super) fn bytes(words: &[u32]) -> &[u8] {
    // SAFETY: a word has four bytes, and bytes need no alignment.
    unsafe { std::slice::from_raw_parts(words.as_ptr().cast(), size_of_val(words)) }
}

/// Casts words to mutable bytes.
pub(super) fn bytes_mut(words: &mut [u32]) -> &mut [u8] {
    // SAFETY: as in `bytes`; any four bytes are a valid word.
    unsafe { std::slice::from_raw_parts_mut(words.as_mut_ptr().cast(), size_of_val(words)) }
}
