//! The memory for the pages of one table: it comes from the allocator while the table is small, and from [regions](super::regions) after.
//!
//! Each change frees about the same pages that it allocates, so the pool keeps some free ones.

use std::alloc::{Layout, alloc_zeroed, dealloc, handle_alloc_error};
use std::ptr::NonNull;

use super::prefetch::LINE;
use super::regions::{REGION, Regions};

/// Size of the free pages that a table keeps for reuse, in bytes: enough for a transaction that changes a few thousand objects.
/// Beyond that, it keeps only [`FREE_PAGES_MIN`] of each size, which may double the total. The others are freed.
pub(super) const POOL_BYTES_MAX: usize = 4 << 20;
/// Number of free pages of each size that a table keeps in any case. After a bulk load, the free pages have sizes that updates never
/// need. Without this, they would take all the space, and each update would allocate new pages.
const FREE_PAGES_MIN: usize = 32;
/// Larger pages, needed only for very long keys, are neither kept for reuse nor put into regions.
const POOLED_SIZE_MAX: usize = 4 << 10;
/// A table is large from this size of its pages on, and until it has shrunk to half of it. The unused part of a region is small beside
/// the pages and objects of such a table.
const LARGE_BYTES: usize = 4 * REGION;

/// With `--cfg fresh_pages`, the allocator gets every page back at once, so that a sanitizer detects a use after free.
const REUSES: bool = !cfg!(fresh_pages);

/// Free pages by size, most recently used first, and statistics of the pages in use.
pub(super) struct Pool {
    free: [Vec<NonNull<u8>>; POOLED_SIZE_MAX / LINE + 1],
    free_bytes: usize,
    regions: Regions,
    is_large: bool,
    /// [`LARGE_BYTES`], except in tests.
    large_bytes: usize,
    /// Pages in use by any version.
    pub(super) pages: usize,
    /// Size of these pages in bytes.
    pub(super) bytes: usize,
}

// SAFETY: the free pages are plain memory that only the pool refers to.
unsafe impl Send for Pool {}

impl Pool {
    pub(super) fn new() -> Self {
        Self {
            free: [const { Vec::new() }; POOLED_SIZE_MAX / LINE + 1],
            free_bytes: 0,
            regions: Regions::default(),
            is_large: false,
            large_bytes: LARGE_BYTES,
            pages: 0,
            bytes: 0,
        }
    }

    /// Lets the pool use regions from this size of its pages on.
    #[cfg(feature = "testing")]
    pub(super) const fn use_regions_from(&mut self, large_bytes: usize) {
        self.large_bytes = large_bytes;
    }

    /// Returns the memory for a page: initialized, and aligned to a cache line. `size` is a positive multiple of a cache line.
    #[inline]
    pub(super) fn allocate(&mut self, size: usize) -> NonNull<u8> {
        self.pages += 1;
        self.bytes += size;
        let Some(page) = self.free.get_mut(size / LINE).and_then(Vec::pop) else {
            return self.allocate_new(size);
        };
        self.free_bytes -= size;
        page
    }

    fn allocate_new(&mut self, size: usize) -> NonNull<u8> {
        self.is_large |= REUSES && self.bytes >= self.large_bytes;
        if self.is_large
            && size <= POOLED_SIZE_MAX
            && let Some(page) = self.regions.allocate(size)
        {
            return page;
        }
        assert!(size > 0, "a page has a head");
        // Zeroed, so that all bytes of a page are initialized for its whole life, whatever it is reused for.
        // SAFETY: the layout is not empty.
        let page = NonNull::new(unsafe { alloc_zeroed(layout(size)) });
        page.unwrap_or_else(|| handle_alloc_error(layout(size)))
    }

    /// Frees a page. Keeps it for reuse if few of its size are free, or all free pages take at most `free_bytes_max`.
    ///
    /// # Safety
    /// [`Pool::allocate`] has returned the page for this size, and nothing refers to it any more.
    #[inline]
    pub(super) unsafe fn release(&mut self, page: NonNull<u8>, size: usize, free_bytes_max: usize) {
        self.pages -= 1;
        self.bytes -= size;
        if self.is_large && self.bytes < self.large_bytes / 2 {
            // A free page would keep its whole region.
            self.is_large = false;
            self.clear();
        }
        match self.free.get_mut(size / LINE) {
            Some(free)
                if REUSES
                    && (free.len() < FREE_PAGES_MIN
                        || self.free_bytes + size <= free_bytes_max)
                    && (self.is_large || !self.regions.contains(page)) =>
            {
                self.free_bytes += size;
                free.push(page);
            }
            // SAFETY: the caller guarantees it.
            _ => unsafe { self.deallocate(page, size) },
        }
    }

    /// Frees the pages that are kept for reuse.
    #[cold]
    fn clear(&mut self) {
        for lines in 0..self.free.len() {
            for page in std::mem::take(&mut self.free[lines]) {
                // SAFETY: the page has the size of its list, and nothing else refers to it.
                unsafe { self.deallocate(page, lines * LINE) };
            }
        }
        self.free_bytes = 0;
    }

    /// # Safety
    /// Like [`Pool::release`].
    unsafe fn deallocate(&mut self, page: NonNull<u8>, size: usize) {
        // SAFETY: the page goes back to where it came from, with the same size.
        unsafe {
            if self.regions.contains(page) {
                self.regions.release(page, size);
            } else {
                dealloc(page.as_ptr(), layout(size));
            }
        }
    }
}

impl Drop for Pool {
    fn drop(&mut self) {
        self.clear();
    }
}

fn layout(size: usize) -> Layout {
    Layout::from_size_align(size, LINE).expect("a page is smaller than half the address space")
}

#[cfg(all(test, not(fresh_pages)))]
mod tests {
    use super::*;

    const PAGE: usize = 2 << 10;

    /// Returns a pool, and pages of it that have this size together.
    fn filled(bytes: usize) -> (Pool, Vec<NonNull<u8>>) {
        let mut pool = Pool::new();
        let pages = (0..bytes / PAGE).map(|_| pool.allocate(PAGE)).collect();
        (pool, pages)
    }

    fn release(pool: &mut Pool, pages: impl IntoIterator<Item = NonNull<u8>>, size: usize) {
        for page in pages {
            // SAFETY: the tests pass each page once, with its size.
            unsafe { pool.release(page, size, POOL_BYTES_MAX) };
        }
    }

    /// After a bulk load, each update allocated four pages, which took a third of its time.
    #[test]
    fn free_pages_of_other_sizes_do_not_take_all_the_space() {
        let (mut pool, pages) = filled(POOL_BYTES_MAX + PAGE);
        release(&mut pool, pages, PAGE);
        assert_eq!(pool.free_bytes, POOL_BYTES_MAX);
        for size in [9 * LINE, POOLED_SIZE_MAX + LINE] {
            let page = pool.allocate(size);
            release(&mut pool, [page], size);
        }
        assert_eq!(pool.free_bytes, POOL_BYTES_MAX + 9 * LINE);
    }

    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "only Linux has regions")]
    fn a_small_table_has_no_region() {
        let (mut pool, pages) = filled(LARGE_BYTES - PAGE);
        assert_eq!(pool.regions.len(), 0);
        release(&mut pool, pages, PAGE);
    }

    /// The first pages that are freed come from all regions, and the pool keeps them for reuse.
    #[test]
    #[cfg_attr(not(target_os = "linux"), ignore = "only Linux has regions")]
    fn a_table_that_shrinks_returns_its_regions() {
        let (mut pool, mut pages) = filled(LARGE_BYTES - PAGE + 3 * REGION);
        let expected = if cfg!(feature = "no-huge-pages") {
            0
        } else {
            3
        };
        assert_eq!(pool.regions.len(), expected);
        let survivor = pages.remove(0);
        pages.sort_by_key(|page| page.addr().get() % REGION);
        release(&mut pool, pages, PAGE);
        assert_eq!(pool.regions.len(), 0);
        release(&mut pool, [survivor], PAGE);
    }
}
