//! The linearizable reads that wait. Only a statement that was sent after a read began may answer it.

use std::collections::VecDeque;
use std::collections::vec_deque::Drain;
use std::time::Instant;

use proposer::{Confirmation, Term};

pub(super) struct Read {
    /// The term that this instance must still lead, if any.
    pub(super) term: Option<Term>,
    deadline: Instant,
    pub(super) confirmation: Confirmation,
}

/// Separates the reads before a statement from those after it.
#[derive(Clone, Copy)]
pub(super) struct Mark(usize);

#[derive(Default)]
pub(super) struct Reads {
    waiting: VecDeque<Read>,
    /// The number of reads that have left.
    ended: usize,
}

impl Reads {
    pub(super) fn push(
        &mut self,
        term: Option<Term>,
        deadline: Instant,
        confirmation: Confirmation,
    ) {
        self.waiting.push_back(Read {
            term,
            deadline,
            confirmation,
        });
    }

    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(super) fn mark(&self) -> Mark {
        Mark(self.ended + self.waiting.len())
    }

    pub(super) fn has_any_before(&self, mark: Mark) -> bool {
        mark.0 > self.ended
    }

    pub(super) fn take_before(&mut self, mark: Mark) -> Vec<Read> {
        self.take(mark.0.saturating_sub(self.ended)).collect()
    }

    pub(super) fn take_late(&mut self, now: Instant) -> Vec<Read> {
        let late = self.waiting.iter().take_while(|it| it.deadline <= now);
        self.take(late.count()).collect()
    }

    fn take(&mut self, count: usize) -> Drain<'_, Read> {
        self.ended += count;
        self.waiting.drain(..count)
    }
}
