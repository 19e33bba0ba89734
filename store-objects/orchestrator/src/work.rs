//! Counts the work of the loops, for the tests of their cost. Outside of these tests, it does nothing.
//!
//! The loops read rows through [`Scan`], and call [`count_step`] for each node, slot or waiting object that they visit in memory.

#[cfg(test)]
use std::cell::Cell;
use std::sync::Arc;

use store_core::{Kind, Query, Read};

/// Reads rows, and counts them.
pub(crate) trait Scan: Read {
    fn scan<O: Kind<Self::Schema>>(&self, query: Query<O>) -> impl Iterator<Item = &Arc<O>> {
        self.find(query).inspect(|_| count_step())
    }
}

impl<R: Read> Scan for R {}

#[cfg(test)]
thread_local! {
    /// The number of calls of [`count_step`].
    pub(crate) static STEPS: Cell<usize> = const { Cell::new(0) };
}

/// Counts a row, an attempt or a step of a search.
pub(crate) fn count_step() {
    #[cfg(test)]
    STEPS.set(STEPS.get() + 1);
}
