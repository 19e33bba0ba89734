//! Counts page reads, so that tests can check the cost of an operation. Other builds do not count.

/// Counts one page read.
#[cfg(not(test))]
#[inline]
pub(super) const fn count_page_read() {}

#[cfg(test)]
pub(super) use counter::{count_page_read, count_page_reads};

#[cfg(test)]
mod counter {
    use std::cell::Cell;

    thread_local! {
        static PAGE_READS: Cell<usize> = const { Cell::new(0) };
    }

    pub(in crate::engine) fn count_page_read() {
        PAGE_READS.set(PAGE_READS.get() + 1);
    }

    /// Returns how many pages `f` reads on this thread.
    pub(in crate::engine) fn count_page_reads(f: impl FnOnce()) -> usize {
        let before = PAGE_READS.get();
        f();
        PAGE_READS.get() - before
    }
}
