//! Counts page reads, so that tests can check the cost of an operation. Only builds with the feature `testing` count.

#[cfg(feature = "testing")]
pub(crate) use counter::count_page_read;
#[cfg(feature = "testing")]
pub use counter::{COUNTS_PAGE_READS, count_page_reads};

/// Counts one page read.
#[cfg(not(feature = "testing"))]
#[inline]
pub(crate) const fn count_page_read() {}

#[cfg(feature = "testing")]
mod counter {
    use std::cell::Cell;

    /// Whether this build counts. Benchmarks get the features of tests, and must not pay for the count. So it also needs debug assertions,
    /// or the feature `count-page-reads`.
    pub const COUNTS_PAGE_READS: bool = cfg!(any(debug_assertions, feature = "count-page-reads"));

    thread_local! {
        static PAGE_READS: Cell<usize> = const { Cell::new(0) };
    }

    #[cfg_attr(not(debug_assertions), inline)]
    pub(crate) fn count_page_read() {
        if COUNTS_PAGE_READS {
            PAGE_READS.set(PAGE_READS.get() + 1);
        }
    }

    /// Returns how many pages `f` reads on this thread, or 0 without [`COUNTS_PAGE_READS`].
    pub fn count_page_reads(f: impl FnOnce()) -> usize {
        let before = PAGE_READS.get();
        f();
        PAGE_READS.get() - before
    }
}
