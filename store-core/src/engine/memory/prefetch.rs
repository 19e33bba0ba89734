//! Hints that load memory into the processor's cache before it is used, so that cache misses overlap with each other and with other work.
//!
//! They have no effect but on speed, and none at all on processors other than x86-64.

use std::ptr;

/// Size of a cache line, in bytes.
pub(super) const LINE: usize = 64;
/// Only this many bytes of a value are considered.
const VALUE_BYTES_MAX: usize = 4 * LINE;
/// Size of the reference counts before the value of an `Arc`, and of the header that common allocators put before a block.
const COUNTS: usize = 16;
const BLOCK_HEADER: usize = 8;

/// Prefetches the reference counts of the `Arc` that contains a value.
#[inline]
pub(crate) fn prefetch_counts<T: ?Sized>(value: &T) {
    prefetch_line(ptr::from_ref(value).cast::<u8>().wrapping_sub(COUNTS));
}

/// Prefetches a value in an `Arc`, with everything that freeing the `Arc` itself reads.
#[inline]
pub(crate) fn prefetch_shared<T: ?Sized>(value: &T) {
    let before = COUNTS + BLOCK_HEADER;
    let first = ptr::from_ref(value).cast::<u8>().wrapping_sub(before);
    prefetch_bytes(first, before + size_of_val(value).min(VALUE_BYTES_MAX));
}

/// Prefetches the successors of an item of an array.
#[inline]
pub(crate) fn prefetch_successors<T>(item: &T) {
    prefetch_line(
        ptr::from_ref(item)
            .cast::<u8>()
            .wrapping_add(VALUE_BYTES_MAX),
    );
}

/// Prefetches the beginnings of the blocks that a value owns, such as its strings. Call it before the value is cloned or dropped.
///
/// The fields of `T` are unknown here, so every word that could be an address on the heap counts as one.
#[inline]
pub(crate) fn prefetch_owned<T>(value: &T) {
    #[cfg(all(target_arch = "x86_64", not(miri)))]
    for at in 0..size_of::<T>().min(VALUE_BYTES_MAX) / size_of::<usize>() {
        // SAFETY: the word lies within the value. It may be padding, or a cell that another thread writes, so Rust code must not read it.
        // The instructions use it for a hint only. They do not branch on it, because valgrind would report that.
        unsafe {
            std::arch::asm!(
                "mov {word}, [{place}]",
                // Lengths and most other numbers are outside 2^32..2^47. Prefetching them would search the page tables in vain.
                "mov {high}, {word}",
                "shr {high}, 32",
                "dec {high}",
                "cmp {high}, 0x7fff",
                "cmovae {word}, {place}",
                "prefetcht0 [{word} - {header}]",
                "prefetcht0 [{word} + {last}]",
                place = in(reg) ptr::from_ref(value).cast::<usize>().wrapping_add(at),
                word = out(reg) _,
                high = out(reg) _,
                header = const BLOCK_HEADER,
                last = const LINE / 2 - BLOCK_HEADER - 1,
                options(nostack, readonly),
            );
        }
    }
    #[cfg(not(all(target_arch = "x86_64", not(miri))))]
    let _ = value;
}

/// Prefetches the beginning of a range, which need not be allocated.
#[inline]
pub(in crate::engine) fn prefetch_address(address: u64, len: usize) {
    if let Ok(address) = usize::try_from(address) {
        prefetch_bytes(ptr::without_provenance(address), len.min(VALUE_BYTES_MAX));
    }
}

/// Prefetches the beginning of a value that will be read soon.
#[inline]
pub(super) fn prefetch<T>(value: *const T) {
    prefetch_line(value.cast());
    if size_of::<T>() > LINE / 2 {
        // The value may start anywhere in its first line.
        prefetch_line(value.cast::<u8>().wrapping_add(LINE));
    }
}

/// Prefetches consecutive cache lines.
#[inline]
pub(super) fn prefetch_lines(first: *const u8, lines: usize) {
    for line in 0..lines {
        prefetch_line(first.wrapping_add(line * LINE));
    }
}

/// Prefetches a range that may start anywhere in a line.
#[inline]
fn prefetch_bytes(first: *const u8, len: usize) {
    prefetch_lines(first, len.div_ceil(LINE));
    prefetch_line(first.wrapping_add(len - 1));
}

#[inline]
fn prefetch_line(address: *const u8) {
    #[cfg(target_arch = "x86_64")]
    {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
        // SAFETY: a prefetch has no visible effect, whatever the address.
        unsafe { _mm_prefetch::<_MM_HINT_T0>(address.cast()) };
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = address;
}
