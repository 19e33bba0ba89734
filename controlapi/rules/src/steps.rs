//! Bounds work whose length depends on a request, and allows to cancel it.

use std::cell::Cell;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// The remaining budget of a piece of work.
///
/// The work calls [`Steps::spend`] regularly and returns early once that returns false; its result is then not used.
pub struct Steps {
    /// Until the budget ends; for work in turns, until the turn ends.
    left: Cell<usize>,
    turns: Option<Turns>,
}

/// The turns of work without a budget.
struct Turns {
    /// Set when the result is no longer needed.
    is_unwanted: Arc<AtomicBool>,
    /// Lets other work run, and returns when it is this work's turn again.
    next: Box<dyn Fn()>,
}

/// Steps per turn: a few milliseconds.
const TURN_STEPS: usize = 4_096;

impl Steps {
    /// Returns an unlimited budget.
    #[must_use]
    pub const fn unlimited() -> Self {
        Self::limited(usize::MAX)
    }

    /// Returns a budget of `left` steps.
    #[must_use]
    pub const fn limited(left: usize) -> Self {
        Self {
            left: Cell::new(left),
            turns: None,
        }
    }

    /// Returns a budget that ends when the flag is set. Calls `next` after each turn of a few thousand steps; it returns when
    /// the next turn begins.
    pub fn in_turns(is_unwanted: Arc<AtomicBool>, next: impl Fn() + 'static) -> Self {
        Self {
            left: Cell::new(TURN_STEPS),
            turns: Some(Turns {
                is_unwanted,
                next: Box::new(next),
            }),
        }
    }

    /// Spends steps of roughly 0.1 to 1 µs each. Returns whether the work may continue.
    #[must_use]
    pub fn spend(&self, steps: usize) -> bool {
        let mut left = self.left.get().saturating_sub(steps);
        if let Some(Turns { is_unwanted, next }) = &self.turns {
            if left == 0 {
                next();
                left = TURN_STEPS;
            }
            if is_unwanted.load(Ordering::Relaxed) {
                left = 0;
            }
        }
        self.left.set(left);
        left > 0
    }

    /// Whether the work ran out of budget or was cancelled, so that its result is incomplete.
    pub const fn ran_out(&self) -> bool {
        self.left.get() == 0
    }
}

impl fmt::Debug for Steps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Steps")
            .field("left", &self.left)
            .finish_non_exhaustive()
    }
}
