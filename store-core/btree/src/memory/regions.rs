//! Regions: the memory for the pages of a large table, in huge pages of the operating system.
//!
//! A search in a large table reads a few pages that are far apart. With the usual pages of 4 KiB, translating each address takes longer
//! than reading the memory. So a large table maps regions of 2 MiB, asks Linux to back each with one huge page, and divides them itself.
//! Other systems have no regions, and neither has a build with the feature `no-huge-pages`.
//!
//! Invariants: each byte of a region belongs to one block in use or to one gap. Gaps of one region are never adjacent. A region without a
//! block in use is unmapped.

use std::collections::{BTreeMap, BTreeSet};
use std::ptr::NonNull;

/// Size and alignment of a region, in bytes: those of a huge page.
pub(super) const REGION: usize = 2 << 20;

const USES_HUGE_PAGES: bool = !cfg!(feature = "no-huge-pages");

/// The regions of one table.
#[derive(Default)]
pub(super) struct Regions {
    /// By their addresses.
    mapped: BTreeMap<usize, NonNull<u8>>,
    /// The size of each gap, by its address.
    gaps: BTreeMap<usize, usize>,
    /// The same gaps, as size and address.
    gaps_by_size: BTreeSet<(usize, usize)>,
}

// SAFETY: the regions are plain memory that is not tied to a thread.
unsafe impl Send for Regions {}

impl Regions {
    /// Returns a block of initialized bytes, or `None` if the system provides no region. If all sizes are multiples of a cache line, all
    /// blocks are aligned to one.
    ///
    /// It takes the smallest gap that fits, so that large gaps grow and regions become empty.
    pub(super) fn allocate(&mut self, size: usize) -> Option<NonNull<u8>> {
        assert!((1..=REGION).contains(&size), "a block fits into a region");
        let (gap, address) = if let Some(&gap) = self.gaps_by_size.range((size, 0)..).next() {
            self.remove_gap(gap.1, gap.0);
            gap
        } else {
            let region = USES_HUGE_PAGES.then(map)??;
            self.mapped.insert(region.addr().get(), region);
            (REGION, region.addr().get())
        };
        if gap > size {
            self.add_gap(address + size, gap - size);
        }
        let offset = address % REGION;
        // SAFETY: the offset lies within the region.
        Some(unsafe { self.mapped[&(address - offset)].add(offset) })
    }

    /// Whether a block is part of a region.
    pub(super) fn contains(&self, block: NonNull<u8>) -> bool {
        self.mapped
            .contains_key(&(block.addr().get() / REGION * REGION))
    }

    /// Frees a block, and its region if that has no other.
    ///
    /// # Safety
    /// [`Regions::allocate`] has returned the block for this size, and nothing refers to it any more.
    pub(super) unsafe fn release(&mut self, block: NonNull<u8>, size: usize) {
        let (mut start, mut end) = (block.addr().get(), block.addr().get() + size);
        let region = start / REGION * REGION;
        if let Some((&before, &size)) = self.gaps.range(region..start).next_back()
            && before + size == start
        {
            self.remove_gap(before, size);
            start = before;
        }
        if end < region + REGION
            && let Some(&size) = self.gaps.get(&end)
        {
            self.remove_gap(end, size);
            end += size;
        }
        if end - start < REGION {
            self.add_gap(start, end - start);
        } else if let Some(region) = self.mapped.remove(&region) {
            // SAFETY: no block of the region is in use.
            unsafe { unmap(region, REGION) };
        }
    }

    /// Returns the number of regions.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.mapped.len()
    }

    fn add_gap(&mut self, address: usize, size: usize) {
        self.gaps.insert(address, size);
        self.gaps_by_size.insert((size, address));
    }

    fn remove_gap(&mut self, address: usize, size: usize) {
        self.gaps.remove(&address);
        self.gaps_by_size.remove(&(size, address));
    }
}

/// Asks the system to back a large array from the allocator with huge pages. Call it before the array is first written.
pub fn prefer_huge_pages<T>(array: &mut [T]) {
    let start = array.as_mut_ptr().cast::<u8>();
    let before = start.addr().wrapping_neg() % REGION;
    let size = size_of_val(array).saturating_sub(before) / REGION * REGION;
    if USES_HUGE_PAGES && size > 0 {
        // SAFETY: the range lies within the array, and the advice changes no content.
        #[cfg(target_os = "linux")]
        unsafe {
            libc::madvise(start.add(before).cast(), size, libc::MADV_HUGEPAGE);
        }
    }
}

/// Maps a region of zeros.
#[cfg(target_os = "linux")]
fn map() -> Option<NonNull<u8>> {
    use libc::{MADV_HUGEPAGE, MAP_ANONYMOUS, MAP_FAILED, MAP_PRIVATE, PROT_READ, PROT_WRITE};

    let (access, kind) = (PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS);
    // SAFETY: the kernel chooses addresses that are not in use. Twice the size contains an aligned region, and the rest is unmapped before
    // anything refers to it. The advice changes no content; a kernel without huge pages refuses it, and the region then has small ones.
    unsafe {
        let start = libc::mmap(std::ptr::null_mut(), 2 * REGION, access, kind, -1, 0);
        let start = NonNull::new(start.cast::<u8>()).filter(|_| start != MAP_FAILED)?;
        // The last aligned region, because it adjoins the previous one. The kernel then counts both as one mapping.
        let before = REGION - start.addr().get() % REGION;
        let region = start.add(before);
        unmap(start, before);
        if before < REGION {
            unmap(region.add(REGION), REGION - before);
        }
        libc::madvise(region.as_ptr().cast(), REGION, MADV_HUGEPAGE);
        Some(region)
    }
}

#[cfg(not(target_os = "linux"))]
const fn map() -> Option<NonNull<u8>> {
    None
}

/// Returns memory to the system. If the process has too many mappings to split one, the memory is lost.
///
/// # Safety
/// [`map`] has mapped the range, and nothing refers to it.
unsafe fn unmap(start: NonNull<u8>, size: usize) {
    // SAFETY: the caller guarantees it.
    #[cfg(target_os = "linux")]
    unsafe {
        libc::munmap(start.as_ptr().cast(), size);
    }
    #[cfg(not(target_os = "linux"))]
    let _ = (start, size);
}

#[cfg(all(test, not(feature = "no-huge-pages")))]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_array_keeps_its_content_in_huge_pages() {
        for len in [0, 1, REGION, 2 * REGION + 1] {
            let mut array = vec![7_u8; len];
            prefer_huge_pages(&mut array);
            assert!(array == vec![7; len]);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]

        /// Each block is marked at both ends, and the blocks and gaps must cover the regions exactly.
        #[test]
        #[cfg_attr(not(target_os = "linux"), ignore = "only Linux has regions")]
        fn blocks_never_overlap_and_empty_regions_are_unmapped(
            steps in prop::collection::vec((1..=8_usize, prop::option::weighted(0.4, any::<prop::sample::Index>())), 1..200),
        ) {
            let (mut regions, mut blocks) = (Regions::default(), Vec::new());
            let release = |regions: &mut Regions, (block, size, mark): (NonNull<u8>, usize, u8)| {
                // SAFETY: the block is in use, and has this size.
                unsafe {
                    assert_eq!([block.read(), block.add(size - 1).read()], [mark; 2]);
                    regions.release(block, size);
                }
            };
            for (mark, (parts, freed)) in (0_u8..).zip(steps) {
                let size = parts * REGION / 32;
                let block = regions.allocate(size).unwrap();
                prop_assert!(regions.contains(block));
                for at in [0, size - 1] {
                    // SAFETY: the offset lies within the block.
                    unsafe { block.add(at).write(mark) };
                }
                blocks.push((block, size, mark));
                if let Some(freed) = freed {
                    release(&mut regions, blocks.swap_remove(freed.index(blocks.len())));
                }
                let used: usize = blocks.iter().map(|(_, size, _)| size).sum();
                prop_assert_eq!(used + regions.gaps.values().sum::<usize>(), regions.len() * REGION);
            }
            for block in blocks {
                release(&mut regions, block);
            }
            prop_assert_eq!((regions.len(), regions.gaps_by_size.len()), (0, 0));
        }
    }
}
