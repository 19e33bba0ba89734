//! Limits the transactions that watchers keep alive, in a store with a quota.
//!
//! Buffers share their objects, so a transaction counts once, however many watchers have not read it. Readers report nothing, which keeps
//! receiving cheap. Instead, this module notes each delivered transaction, and looks into the buffers only when the notes exceed the limit.
//!
//! The largest transaction does not count, so that a restore ends no watch.

use watch_queue::{Position, Queue, Topics};

/// The default limit: three times that of the transactions in flight. They may commit at once, and an update counts two objects.
pub(crate) const UNREAD_BYTES_MAX: usize = 96 << 20;

/// The number of further notes after which those of read transactions are removed. They take 1 MiB.
const NOTES_MAX: usize = 1 << 16;

/// The transactions that watchers may not have read, oldest first, each with the size of its objects.
#[derive(Default)]
pub(crate) struct Unread {
    notes: Vec<(Position, usize)>,
    size: Size,
    /// The number of notes that the last look has left.
    confirmed: usize,
}

#[derive(Clone, Copy, Default)]
struct Size {
    sum: usize,
    largest: usize,
}

impl Size {
    fn add(&mut self, bytes: usize) {
        (self.sum, self.largest) = (self.sum + bytes, self.largest.max(bytes));
    }

    const fn exceeds(self, bytes_max: usize) -> bool {
        self.sum - self.largest > bytes_max
    }
}

impl Unread {
    /// Notes a delivered transaction. Returns a position if the watchers that have not read up to there must end.
    pub(crate) fn note<E: Topics>(
        &mut self,
        (at, bytes): (Position, usize),
        watchers: &Queue<E>,
        bytes_max: usize,
    ) -> Option<Position> {
        self.notes.push((at, bytes));
        self.size.add(bytes);
        if !self.size.exceeds(bytes_max) && self.notes.len() < self.confirmed + NOTES_MAX {
            return None;
        }
        self.look(watchers);
        // An eighth stays free, so that the next look is not due at once.
        let mut size = Size::default();
        let too_old = self.notes.iter().rposition(|(_, bytes)| {
            size.add(*bytes);
            size.exceeds(bytes_max - bytes_max / 8)
        })?;
        let (through, _) = self.notes.drain(..=too_old).next_back()?;
        self.recount();
        Some(through)
    }

    /// Forgets the transactions that no buffer has. Returns the size of the others.
    pub(crate) fn look<E: Topics>(&mut self, watchers: &Queue<E>) -> usize {
        let mut is_unread = vec![false; self.notes.len()];
        watchers.visit_sheddable(|unread| {
            if let Ok(found) = self.notes.binary_search_by_key(&unread, |(at, _)| *at) {
                is_unread[found] = true;
            }
        });
        let mut is_unread = is_unread.into_iter();
        self.notes.retain(|_| is_unread.next() == Some(true));
        self.recount();
        self.size.sum
    }

    fn recount(&mut self) {
        (self.size, self.confirmed) = (Size::default(), self.notes.len());
        for (_, bytes) in &self.notes {
            self.size.add(*bytes);
        }
    }
}
