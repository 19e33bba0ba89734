//! The bounded buffer of one subscription, and what happens when it is full.
//!
//! A mutex protects the buffer; it is held for one push or pop. An idle buffer takes about a hundred bytes, because the
//! ring grows and shrinks with its content: a hundred thousand idle subscribers are cheap. A channel would take a
//! kilobyte each, and three more atomic operations per batch.
//!
//! Nothing here drops the last copy of an event, because that runs user code, which may publish. Batches that leave the
//! buffer go to the reader or to `discarded`, which the caller drops after releasing all locks.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::task::Waker;

use crossbeam_channel::{Receiver, Sender, bounded};

use crate::batch::Audience;
use crate::options::Policy;
use crate::readers::Readers;
use crate::{Batch, Position, RecvError, Topics, TryRecvError};

/// Capacity that an empty buffer keeps, in publications of 24 bytes each. Enough for a reader that keeps up.
const IDLE_CAPACITY: usize = 4;

/// The batches of a subscription that its reader has not received yet.
pub(crate) struct Buffer<E: Topics> {
    batches: VecDeque<Batch<E>>,
    /// Whether the batch that was buffered last is a bookmark.
    ends_with_bookmark: bool,
    lag: Policy<E>,
    capacity: usize,
    after: Position,
    /// The reader has received everything up to here. While no batch is buffered, it may have received more.
    received: Position,
    missed: u64,
    /// Why the subscription ended. Buffered batches can still be received.
    end: Option<RecvError>,
    /// The task to wake at the next delivery or at the end.
    waker: Option<Waker>,
    pub(crate) readers: Readers,
    /// Whether a publisher waits for room.
    pub(crate) publisher_waits: bool,
    /// Holds a token while something may be buffered, for `select!`. Created on first use.
    ready: Option<Sender<()>>,
}

/// What happened to an offered batch.
pub(crate) enum Outcome<E> {
    /// It is buffered; wake this task.
    Buffered(Option<Waker>),
    /// The subscriber does not want it.
    Unwanted(Batch<E>),
    /// The subscription ended because of it; wake this task.
    Ended(Option<Waker>, Batch<E>),
    /// The buffer is full. The publisher must wait for room and offer the batch again.
    Full(Batch<E>),
}

impl<E: Topics> Buffer<E> {
    pub(crate) const fn new(capacity: usize, lag: Policy<E>, after: Position) -> Self {
        Self {
            batches: VecDeque::new(),
            ends_with_bookmark: false,
            lag,
            capacity,
            after,
            received: after,
            missed: 0,
            end: None,
            waker: None,
            readers: Readers::NONE,
            publisher_waits: false,
            ready: None,
        }
    }

    /// Buffers a batch, or applies the lag policy. `last` is the position of the previous publication.
    pub(crate) fn offer(
        &mut self,
        mut batch: Batch<E>,
        last: Position,
        audience: Audience,
        discarded: &mut Vec<Batch<E>>,
    ) -> Outcome<E> {
        if self.end.is_some() || batch.at <= self.after {
            return Outcome::Unwanted(batch);
        }
        // Drop an unread bookmark: this batch carries a later position. So bookmarks neither pile up nor cause lag.
        if std::mem::take(&mut self.ends_with_bookmark) {
            self.batches.pop_back();
        }
        if self.batches.is_empty() {
            self.received = last;
        }
        let is_bookmark = batch.is_empty() && audience == Audience::Matching;
        if self.batches.len() >= self.capacity {
            match &self.lag {
                _ if is_bookmark => return Outcome::Unwanted(batch),
                Policy::Close => {
                    // Never below `after`: the batches that fill the buffer lie between the two.
                    let resume_from = last;
                    return Outcome::Ended(self.end(RecvError::Lagged { resume_from }), batch);
                }
                Policy::DropOldest => {
                    let dropped = self.batches.pop_front();
                    let dropped = dropped.expect("a full buffer holds something");
                    self.missed += u64::from(!dropped.is_empty());
                    discarded.push(dropped);
                }
                Policy::Latest(make_room) => {
                    let buffered = &mut self.batches;
                    let make_room = || make_room(buffered, &batch, discarded);
                    let Ok((merged, count)) = catch_unwind(AssertUnwindSafe(make_room)) else {
                        let at = batch.at;
                        return Outcome::Ended(self.end(RecvError::Panicked { at }), batch);
                    };
                    discarded.push(std::mem::replace(&mut batch, merged));
                    self.missed += count;
                }
                Policy::Block => return Outcome::Full(batch),
            }
        }
        if self.batches.capacity() == 0 {
            self.batches.reserve_exact(IDLE_CAPACITY.min(self.capacity));
        }
        self.batches.push_back(batch);
        self.ends_with_bookmark = is_bookmark;
        self.signal_ready();
        Outcome::Buffered(self.waker.take())
    }

    /// Removes and returns the oldest batch.
    pub(crate) fn take(&mut self) -> Result<Batch<E>, TryRecvError> {
        let Some(batch) = self.batches.pop_front() else {
            return Err(self.end.map_or(TryRecvError::Empty, TryRecvError::Ended));
        };
        self.received = batch.at;
        if self.batches.is_empty() {
            self.shrink();
        } else {
            self.signal_ready();
        }
        Ok(batch)
    }

    /// Removes and returns all batches, for a subscriber that is being dropped.
    pub(crate) fn clear(&mut self) -> VecDeque<Batch<E>> {
        std::mem::take(&mut self.batches)
    }

    /// Returns the positions of the batches that have events.
    pub(crate) fn unread(&self) -> impl Iterator<Item = Position> {
        let batches = self.batches.iter().filter(|batch| !batch.is_empty());
        batches.map(|batch| batch.at)
    }

    /// If events at or below `position` are buffered, drops all batches, and returns why the subscription has ended.
    pub(crate) fn shed_through(
        &mut self,
        position: Position,
        discarded: &mut Vec<Batch<E>>,
    ) -> Option<RecvError> {
        self.unread().next().filter(|oldest| *oldest <= position)?;
        let mut batches = self.clear();
        while let Some(batch) = batches.pop_front() {
            discarded.push(batch);
        }
        let resume_from = self.received();
        // An earlier reason has promised the dropped batches.
        Some(*self.end.insert(RecvError::Lagged { resume_from }))
    }

    /// Ends the subscription, unless it has already ended, and returns the task to wake. Buffered batches can still be
    /// received.
    #[must_use]
    pub(crate) fn end(&mut self, reason: RecvError) -> Option<Waker> {
        self.end.get_or_insert(reason);
        self.ready = None;
        self.waker.take()
    }

    /// Returns a channel that holds a token whenever something is buffered, and that disconnects when the subscription
    /// ends.
    pub(crate) fn ready_channel(&mut self) -> Receiver<()> {
        let (sender, receiver) = bounded(1);
        if self.end.is_none() {
            self.ready = Some(sender);
        }
        if !self.batches.is_empty() {
            self.signal_ready();
        }
        receiver
    }

    fn signal_ready(&self) {
        if let Some(sender) = &self.ready {
            // A full channel already has its token.
            let _ = sender.try_send(());
        }
    }

    /// Sets the task to wake once, at the next delivery or at the end. Returns the task that it replaces.
    pub(crate) fn set_waker(&mut self, waker: Waker) -> Option<Waker> {
        self.waker.replace(waker)
    }

    /// Returns why the subscription ended.
    pub(crate) const fn end_reason(&self) -> Option<RecvError> {
        self.end
    }

    /// Returns the number of publications that the lag policy dropped.
    pub(crate) const fn missed(&self) -> u64 {
        self.missed
    }

    /// Returns a position up to which the reader has received or skipped everything.
    pub(crate) fn received(&self) -> Position {
        self.received.max(self.after)
    }

    /// Whether the buffer is full and the subscription still open.
    pub(crate) fn is_full(&self) -> bool {
        self.end.is_none() && self.batches.len() >= self.capacity
    }

    /// Returns the number of batches.
    pub(crate) fn len(&self) -> usize {
        self.batches.len()
    }

    /// Drops all publications at or below `position`, buffered or future.
    pub(crate) fn skip_through(&mut self, position: Position, discarded: &mut Vec<Batch<E>>) {
        self.after = self.after.max(position);
        if let Some(RecvError::Lagged { resume_from }) = &mut self.end {
            *resume_from = position.max(*resume_from);
        }
        let skipped = self.batches.partition_point(|batch| batch.at <= position);
        discarded.extend(self.batches.drain(..skipped));
        if self.batches.is_empty() {
            self.shrink();
        }
    }

    /// Shrinks an empty buffer to the capacity that the next few batches need.
    fn shrink(&mut self) {
        if self.batches.capacity() > IDLE_CAPACITY {
            self.batches = VecDeque::with_capacity(IDLE_CAPACITY.min(self.capacity));
        }
    }
}
