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

impl Unread {
    /// Notes a delivered commit, and ends the watches that exceed the limit. Drop what `defer` gets after releasing all locks.
    pub(crate) fn note<E: Topics>(
        &mut self,
        note: Note,
        watchers: &Queue<E>,
        bytes_max: usize,
        mut defer: impl FnMut(DeferredWakeups<E>),
    ) {
        let bytes_max = bytes_max.saturating_sub(self.loans.bytes());
        self.size.add(note.1);
        self.notes.push(note);
        if !self.size.exceeds(bytes_max) && self.notes.len() < self.confirmed + NOTES_MAX {
            return;
        }
        defer(retain_unread(&mut self.notes, watchers));
        self.recount();
        // An eighth stays free, so that the next look is not due at once.
        let mut size = Size::default();
        let too_old = self.notes.iter().rposition(|(_, bytes)| {
            size.add(*bytes);
            size.exceeds(bytes_max - bytes_max / 8)
        });
        if let Some(too_old) = too_old {
            defer(watchers.shed_through(*self.notes[too_old].0.end()));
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
pub(crate) fn retain_unread<E: Topics>(
    notes: &mut Vec<Note>,
    watchers: &Queue<E>,
) -> DeferredWakeups<E> {
    let mut is_unread = vec![false; notes.len()];
    let deferred = watchers.visit_sheddable(|unread| {
        let found = notes.partition_point(|(at, _)| *at.end() < unread);
        if let Some((at, _)) = notes.get(found) {
            is_unread[found] |= at.contains(&unread);
        }
    });
    let mut is_unread = is_unread.into_iter();
    notes.retain(|_| is_unread.next() == Some(true));
    deferred
}
