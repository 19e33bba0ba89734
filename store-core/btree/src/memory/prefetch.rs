//! Hints that load memory into the processor's cache before it is used, so that cache misses overlap with each other and with other work.
//!
//! They have no effect but on speed, and none at all on processors other than x86-64.

use std::ptr;

/// Size of a cache line, in bytes.
pub(super) const LINE: usize = 64;
/// Only this many bytes of a value are considered.
const VALUE_BYTES_MAX: usize = 4 * LINE;

/// Prefetches a value that will be copied or dropped soon.
#[inline]
pub fn prefetch_whole<T: ?Sized>(value: &T) {
    prefetch_bytes(
        ptr::from_ref(value).cast(),
        size_of_val(value).clamp(1, VALUE_BYTES_MAX),
    );
}

/// Prefetches the beginning of a range, which need not be allocated.
#[inline]
pub fn prefetch_address(address: u64, len: usize) {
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
    prefetch_line(first.wrapping_add(len.wrapping_sub(1)));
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
