//! Limits the transactions that watchers keep alive, in a store with a quota.
//!
//! Buffers share their objects, so a transaction counts once, however many watchers have not read it. Readers report nothing, which keeps
//! receiving cheap. Instead, this module notes each commit, and looks into the buffers only when the notes exceed the limit.
//!
//! A group of transactions that commit together is one note, because no task of a watcher runs in between. The largest note does not
//! count, so neither such a group nor a restore ends a watch. A watch that has lagged keeps nothing.

use std::ops::RangeInclusive;

use watch_queue::{DeferredWakeups, Position, Queue, Topics};

use crate::commit::loan::Loans;
use crate::commit::retired::SmallList;

/// The default limit: three times that of the transactions in flight. They may commit in a burst, and an update counts two objects.
pub(crate) const UNREAD_BYTES_MAX: usize = 96 << 20;

/// The number of further notes after which the notes of read transactions are removed. They take 2 MiB.
const NOTES_MAX: usize = 1 << 16;

/// The positions of a commit, and the size of its objects.
pub(crate) type Note = (RangeInclusive<Position>, usize);

/// The commits that watchers may not have read, oldest first.
#[derive(Default)]
pub(crate) struct Unread {
    notes: Vec<Note>,
    size: Size,
    /// The number of notes that the last look has left.
    confirmed: usize,
    /// They may take half of the limit, and the buffers get the rest.
    pub(crate) loans: Loans,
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

/// The buffers of the watchers, whatever their events are.
pub(crate) trait Buffers {
    /// Like [`Queue::visit_sheddable`].
    fn visit(&mut self, visit: &mut dyn FnMut(Position));

    /// Like [`Queue::shed_through`].
    fn shed_through(&mut self, position: Position);
}

/// The buffers of a queue, and a list for what must be dropped after all locks are released.
pub(crate) struct BuffersOf<'a, E: Topics>(
    pub(crate) &'a Queue<E>,
    pub(crate) &'a mut SmallList<DeferredWakeups<E>>,
);

impl<E: Topics> Buffers for BuffersOf<'_, E> {
    fn visit(&mut self, visit: &mut dyn FnMut(Position)) {
        self.1.push(self.0.visit_sheddable(visit));
    }

    fn shed_through(&mut self, position: Position) {
        self.1.push(self.0.shed_through(position));
    }
}

impl Unread {
    /// Notes a delivered commit, and ends the watches that exceed the limit.
    pub(crate) fn note(&mut self, note: Note, watchers: &mut dyn Buffers, bytes_max: usize) {
        let bytes_max = bytes_max.saturating_sub(self.loans.bytes());
        self.size.add(note.1);
        self.notes.push(note);
        if !self.size.exceeds(bytes_max) && self.notes.len() < self.confirmed + NOTES_MAX {
            return;
        }
        retain_unread(&mut self.notes, watchers);
        self.recount();
        // An eighth stays free, so that the next look is not due at once.
        let mut size = Size::default();
        let too_old = self.notes.iter().rposition(|(_, bytes)| {
            size.add(*bytes);
            size.exceeds(bytes_max - bytes_max / 8)
        });
        if let Some(too_old) = too_old {
            watchers.shed_through(*self.notes[too_old].0.end());
            self.notes.drain(..=too_old);
            self.recount();
        }
    }

    /// Returns the notes, and the size of the loans.
    pub(crate) fn copy(&mut self) -> (Vec<Note>, usize) {
        (self.notes.clone(), self.loans.bytes())
    }

    fn recount(&mut self) {
        (self.size, self.confirmed) = (Size::default(), self.notes.len());
        for (_, bytes) in &self.notes {
            self.size.add(*bytes);
        }
    }
}

/// Looks into the buffers, and removes the notes of the commits that none of them has.
pub(crate) fn retain_unread(notes: &mut Vec<Note>, watchers: &mut dyn Buffers) {
    let mut is_unread = vec![false; notes.len()];
    watchers.visit(&mut |unread| {
        let found = notes.partition_point(|(at, _)| *at.end() < unread);
        if let Some((at, _)) = notes.get(found) {
            is_unread[found] |= at.contains(&unread);
        }
    });
    let mut is_unread = is_unread.into_iter();
    notes.retain(|_| is_unread.next() == Some(true));
}
