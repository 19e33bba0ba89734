//! Topics connect an event to the watches that may want it, without asking every watch.
//!
//! The topic of an event is its table. Its keys are those that its object has or had, with one dimension for each index.

/// A table, as a topic of the queue that delivers events to watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Topic(usize);

impl Topic {
    pub(crate) const fn table(ordinal: usize) -> Self {
        Self(ordinal)
    }
}

/// Returns the dimension of the index at this position, or with `None` of the primary key.
pub(crate) fn dimension_of(index: Option<usize>) -> usize {
    index.map_or(0, |index| index + 1)
}

/// The inverse of [`dimension_of`].
pub(crate) const fn index_of(dimension: usize) -> Option<usize> {
    dimension.checked_sub(1)
}
