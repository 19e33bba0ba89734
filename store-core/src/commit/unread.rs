//! Limits the transactions that watchers keep alive, in a store with a quota.
//!
//! Buffers share their objects, so a transaction counts once, however many watchers have not read it. Readers report nothing, which keeps
//! receiving cheap. Instead, this module notes each commit, and looks into the buffers only when the notes exceed the limit.
//!
//! A group of transactions that commit together is one note, because no task of a watcher runs in between. The largest note does not
//! count, so neither such a group nor a restore ends a watch. No later commit would free the buffer of a watch that has lagged, so
//! the buffers of those watches must be within the limit with all their notes.

use std::ops::{Range, RangeInclusive};

use watch_queue::{DeferredWakeups, Position, Queue, Topics};

use crate::commit::loan::Loans;
use crate::commit::retired::SmallList;

/// The default limit: three times that of the transactions in flight. They may commit in a burst, and an update counts two objects.
pub(crate) const UNREAD_BYTES_MAX: usize = 96 << 20;

/// The number of further notes after which the notes of read transactions are removed. They take 2 MiB.
const NOTES_MAX: usize = 1 << 16;

/// The positions of a commit, and the size of its objects.
#[derive(Clone)]
pub(crate) struct Note {
    pub(crate) at: RangeInclusive<Position>,
    pub(crate) bytes: usize,
    /// Whether a watch that has lagged was allowed to keep it.
    is_kept: bool,
}

impl Note {
    pub(crate) const fn new(at: RangeInclusive<Position>, bytes: usize) -> Self {
        Self {
            at,
            bytes,
            is_kept: false,
        }
    }
}

/// The commits that watchers may not have read, oldest first.
#[derive(Default)]
pub(crate) struct Unread {
    notes: Vec<Note>,
    size: Size,
    /// The size of the notes that are kept.
    kept: usize,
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

    /// Like [`DeferredWakeups::shed_lagged_if`], for the deliveries of the last commit.
    fn shed_lagged_if(&mut self, sheds: &mut dyn FnMut(&[Position]) -> bool);
}

/// The buffers of a queue.
pub(crate) struct BuffersOf<'a, E: Topics> {
    pub(crate) queue: &'a Queue<E>,
    /// What must be dropped after all locks are released.
    pub(crate) deferred: &'a mut SmallList<DeferredWakeups<E>>,
    /// The places of the last commit's deliveries in that list.
    pub(crate) delivered: Range<usize>,
}

impl<E: Topics> Buffers for BuffersOf<'_, E> {
    fn visit(&mut self, visit: &mut dyn FnMut(Position)) {
        self.deferred.push(self.queue.visit_sheddable(visit));
    }

    fn shed_through(&mut self, position: Position) {
        self.deferred.push(self.queue.shed_through(position));
    }

    fn shed_lagged_if(&mut self, sheds: &mut dyn FnMut(&[Position]) -> bool) {
        for delivery in &mut self.deferred[self.delivered.clone()] {
            delivery.shed_lagged_if(&mut *sheds);
        }
    }
}

impl Unread {
    /// Notes a delivered commit, and empties the buffers that exceed the limit.
    pub(crate) fn note(&mut self, note: Note, watchers: &mut dyn Buffers, bytes_max: usize) {
        let bytes_max = bytes_max.saturating_sub(self.loans.bytes());
        self.size.add(note.bytes);
        self.notes.push(note);
        self.limit_lagged(watchers, bytes_max);
        if !self.size.exceeds(bytes_max) && self.notes.len() < self.confirmed + NOTES_MAX {
            return;
        }
        retain_unread(&mut self.notes, watchers);
        self.recount();
        // An eighth stays free, so that the next look is not due at once.
        let mut size = Size::default();
        let too_old = self.notes.iter().rposition(|note| {
            size.add(note.bytes);
            size.exceeds(bytes_max - bytes_max / 8)
        });
        if let Some(too_old) = too_old {
            watchers.shed_through(*self.notes[too_old].at.end());
            self.notes.drain(..=too_old);
            self.recount();
        }
    }

    /// Empties each buffer that has just lagged, unless it fits beside those that have lagged before.
    fn limit_lagged(&mut self, watchers: &mut dyn Buffers, bytes_max: usize) {
        let mut needs_look = false;
        watchers.shed_lagged_if(&mut |unread| {
            let places = self.places_of(unread);
            let bytes: usize = places.iter().map(|at| self.notes[*at].bytes).sum();
            needs_look |= bytes <= bytes_max && !self.keep(&places, bytes_max);
            bytes > bytes_max
        });
        if needs_look {
            // The earlier ones may have been read by now.
            retain_unread(&mut self.notes, watchers);
            self.recount();
            watchers.shed_lagged_if(&mut |unread| !self.keep(&self.places_of(unread), bytes_max));
        }
    }

    /// Returns the places of the notes that have these ascending positions.
    fn places_of(&self, unread: &[Position]) -> Vec<usize> {
        let places = unread.iter().filter_map(|at| place_of(&self.notes, *at));
        let mut places: Vec<_> = places.collect();
        places.dedup();
        places
    }

    /// Marks notes as kept, and returns true, if the limit allows that.
    fn keep(&mut self, places: &[usize], bytes_max: usize) -> bool {
        let notes = places.iter().map(|at| &self.notes[*at]);
        let more: usize = notes.filter(|it| !it.is_kept).map(|it| it.bytes).sum();
        if self.kept + more > bytes_max {
            return false;
        }
        self.kept += more;
        for at in places {
            self.notes[*at].is_kept = true;
        }
        true
    }

    /// Returns the notes, and the size of the loans.
    pub(crate) fn copy(&mut self) -> (Vec<Note>, usize) {
        (self.notes.clone(), self.loans.bytes())
    }

    fn recount(&mut self) {
        (self.size, self.kept, self.confirmed) = (Size::default(), 0, self.notes.len());
        for note in &self.notes {
            self.size.add(note.bytes);
            self.kept += if note.is_kept { note.bytes } else { 0 };
        }
    }
}

/// Looks into the buffers, and removes the notes of the commits that none of them has.
pub(crate) fn retain_unread(notes: &mut Vec<Note>, watchers: &mut dyn Buffers) {
    let mut is_unread = vec![false; notes.len()];
    watchers.visit(&mut |unread| {
        if let Some(found) = place_of(notes, unread) {
            is_unread[found] = true;
        }
    });
    let mut is_unread = is_unread.into_iter();
    notes.retain(|_| is_unread.next() == Some(true));
}

/// Returns `None` for a commit from before the quota.
fn place_of(notes: &[Note], position: Position) -> Option<usize> {
    let found = notes.partition_point(|note| *note.at.end() < position);
    notes.get(found)?.at.contains(&position).then_some(found)
}
