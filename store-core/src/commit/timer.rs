//! Measures how long operations of a store take.

use std::time::{Duration, Instant};

/// An operation whose duration a store measures, for [`StoreOptions::observer`](crate::StoreOptions::observer).
///
/// Lookups are not among them: measuring would take as long as the lookup.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Operation {
    /// [`Store::update`](crate::Store::update) or [`Store::update_async`](crate::Store::update_async), until the commit.
    Update,
    /// [`Store::batch`](crate::Store::batch), until the last commit.
    Batch,
    /// The closure of one transaction and its submission to the log, while all others wait.
    Transaction,
}

impl Operation {
    /// Returns the name for metrics, such as `update`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Update => "update",
            Self::Batch => "batch",
            Self::Transaction => "transaction",
        }
    }
}

/// Receives the duration of each operation.
type Observer = dyn Fn(Operation, Duration) + Send + Sync;

/// Reports the time until it is dropped.
pub(crate) struct Timer<'a> {
    observer: &'a Observer,
    operation: Operation,
    begun: Instant,
}

impl<'a> Timer<'a> {
    /// Begins to measure.
    pub(crate) fn start(observer: &'a Observer, operation: Operation) -> Self {
        Self {
            observer,
            operation,
            begun: Instant::now(),
        }
    }
}

impl Drop for Timer<'_> {
    fn drop(&mut self) {
        (self.observer)(self.operation, self.begun.elapsed());
    }
}
