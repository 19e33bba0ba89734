//! The linearizable reads that wait. Only a statement that was sent after a question may answer it.

use std::collections::VecDeque;
use std::time::Instant;

use proposer::{Confirmation, Term};

pub(crate) struct Question {
    /// The term that this instance must still lead, if any.
    pub(crate) term: Option<Term>,
    pub(crate) deadline: Instant,
    pub(crate) confirmation: Confirmation,
}

/// Separates the questions before a statement from those after it.
#[derive(Clone, Copy)]
pub(crate) struct Mark(usize);

#[derive(Default)]
pub(crate) struct Questions {
    waiting: VecDeque<Question>,
    /// The number of questions that have left.
    ended: usize,
}

impl Questions {
    pub(crate) fn push(&mut self, question: Question) {
        self.waiting.push_back(question);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    pub(crate) fn mark(&self) -> Mark {
        Mark(self.ended + self.waiting.len())
    }

    /// Answer them without a lock.
    pub(crate) fn take_before(&mut self, mark: Mark) -> Vec<Question> {
        self.take(mark.0.saturating_sub(self.ended))
    }

    pub(crate) fn take_late(&mut self, now: Instant) -> Vec<Question> {
        self.take(
            self.waiting
                .iter()
                .take_while(|it| it.deadline <= now)
                .count(),
        )
    }

    pub(crate) fn take_all(&mut self) -> Vec<Question> {
        self.take(self.waiting.len())
    }

    fn take(&mut self, count: usize) -> Vec<Question> {
        self.ended += count;
        self.waiting.drain(..count).collect()
    }
}
