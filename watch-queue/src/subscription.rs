//! One subscription, as the publisher sees it.

use std::task::Waker;
use std::time::Instant;

use crate::batch::Audience;
use crate::buffer::{Buffer, Outcome};
use crate::deferred::Deferred;
use crate::options::{BookmarkInterval, Options, Policy, Predicate};
use crate::readers::SPIN_MAX;
use crate::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use crate::sync::{Condvar, Mutex, MutexGuard, lock, wait, wait_timeout};
use crate::{Batch, Position, RecvError, Selector, Topics, TryRecvError};

/// Value of `joined` before [`Subscription::join`]: greater than the number of any publication.
const NOT_JOINED: u64 = u64::MAX;

/// A subscription, shared by its [`Subscriber`](crate::Subscriber) and the registry.
pub(crate) struct Subscription<E: Topics> {
    /// Where the registry keeps its entries.
    pub(crate) locations: Box<[Location<E::Topic>]>,
    /// Whether it wants the events of all topics.
    pub(crate) wants_everything: bool,
    pub(crate) bookmarks: Option<BookmarkInterval>,
    pub(crate) predicate: Option<Predicate<E>>,
    /// Whether a publisher can deliver to it without running user code and without waiting: no predicate, and a lag
    /// policy that never blocks.
    pub(crate) has_fast_path: bool,
    pub(crate) is_sheddable: bool,
    /// Whether it is still in the registry.
    member: AtomicBool,
    /// It takes part in publications with a greater number. Written once, while the registry's publication counter is
    /// locked.
    joined: AtomicU64,
    /// Number of the last publication that has it as a recipient, and its index there. Only used under the publish lock.
    publication: AtomicU64,
    recipient: AtomicUsize,
    buffer: Mutex<Buffer<E>>,
    /// Set after each delivery, to end a spin. Only a hint, so loom need not explore it.
    has_arrived: std::sync::atomic::AtomicBool,
    /// Notified when a batch arrives or the subscription ends, if a thread waits for it.
    readable: Condvar,
    /// Notified when a batch leaves the buffer or the subscription ends, if the publisher waits for it.
    room: Condvar,
}

/// Where the registry keeps one entry of a subscription.
pub(crate) struct Location<T> {
    pub(crate) list: List<T>,
    /// Its index in the list. Only used while the list is locked.
    pub(crate) index: AtomicUsize,
}

/// A list of entries in the registry.
pub(crate) enum List<T> {
    Of(Key<T>),
    /// The list of a selector with conditions. The box keeps the other locations small.
    Selected(Box<Selector<T>>),
}

/// A key under which the registry finds a subscription.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(crate) enum Key<T> {
    /// It has neither `Always` nor a `Topic`. This key lets `close` and a publication for all find it.
    Other,
    /// Every publication visits it.
    Always,
    /// Publications of this slot visit it to deliver a bookmark.
    Bookmark(BookmarkInterval, u64),
    /// Publications with an event of this topic visit it.
    Topic(T),
}

impl<E: Topics> Subscription<E> {
    /// Returns a subscription that has not joined yet. `number` spreads the subscriptions evenly over the bookmark slots.
    /// Without `selectors`, it wants every event.
    pub(crate) fn new(
        selectors: Option<Vec<Selector<E::Topic>>>,
        options: Options<E>,
        number: u64,
    ) -> Self {
        let bookmarks = options.bookmarks;
        let bookmark = bookmarks.map(|interval| Key::Bookmark(interval, interval.slot(number)));
        let has_fast_path = options.predicate.is_none()
            && matches!(options.lag, Policy::Close | Policy::DropOldest);
        let buffer = Buffer::new(options.capacity, options.lag, options.after);
        Self {
            wants_everything: selectors.is_none(),
            locations: locations(selectors, bookmark),
            bookmarks,
            predicate: options.predicate,
            has_fast_path,
            is_sheddable: options.is_sheddable,
            member: AtomicBool::new(true),
            joined: AtomicU64::new(NOT_JOINED),
            publication: AtomicU64::new(0),
            recipient: AtomicUsize::new(0),
            buffer: Mutex::new(buffer),
            has_arrived: false.into(),
            readable: Condvar::new(),
            room: Condvar::new(),
        }
    }

    /// Whether one of its selectors has conditions.
    pub(crate) fn selects_keys(&self) -> bool {
        let mut locations = self.locations.iter();
        locations.any(|location| matches!(location.list, List::Selected(_)))
    }

    /// Takes part in all publications after this one. The caller holds the publication counter's lock.
    pub(crate) fn join(&self, publication: u64) {
        self.joined.store(publication, Ordering::Relaxed);
    }

    /// Whether it takes part in this publication.
    pub(crate) fn has_joined(&self, publication: u64) -> bool {
        self.joined.load(Ordering::Relaxed) < publication
    }

    /// Marks it as removed from the registry. Returns false if it was removed before.
    pub(crate) fn leave(&self) -> bool {
        self.member.swap(false, Ordering::Relaxed)
    }

    /// Whether it is a recipient of this publication. The caller holds the publish lock.
    pub(crate) fn is_recipient(&self, publication: u64) -> bool {
        self.publication.load(Ordering::Relaxed) == publication
    }

    /// Returns its index among the recipients of a publication: `Ok` if it already is one, `Err(next)` if this call makes
    /// it one.
    ///
    /// The caller holds the publish lock.
    pub(crate) fn recipient(&self, publication: u64, next: usize) -> Result<usize, usize> {
        if self.is_recipient(publication) {
            return Ok(self.recipient.load(Ordering::Relaxed));
        }
        self.publication.store(publication, Ordering::Relaxed);
        self.recipient.store(next, Ordering::Relaxed);
        Err(next)
    }

    /// Delivers a batch and returns whether the subscription is still open. `last` is the position of the previous
    /// publication.
    ///
    /// # Blocking
    /// With [`Lag::Block`](crate::Lag::Block), waits for room, without holding a lock of the subscription.
    pub(crate) fn deliver(
        &self,
        mut batch: Batch<E>,
        last: Position,
        audience: Audience,
        deferred: &mut Deferred<E>,
    ) -> bool {
        let mut buffer = lock(&self.buffer);
        loop {
            match buffer.offer(batch, last, audience, &mut deferred.batches) {
                Outcome::Buffered(task) => {
                    let awaited = buffer.readers.notify_one();
                    drop(buffer);
                    self.has_arrived.store(true, Ordering::Relaxed);
                    if awaited {
                        self.readable.notify_one();
                    }
                    deferred.tasks.extend(task);
                    return true;
                }
                Outcome::Unwanted(refused) => {
                    deferred.batches.push(refused);
                    return true;
                }
                Outcome::Ended(task, refused) => {
                    drop(buffer);
                    self.readable.notify_all();
                    deferred.tasks.extend(task);
                    deferred.batches.push(refused);
                    return false;
                }
                Outcome::Full(refused) => {
                    batch = refused;
                    // The reader that must make room may be one of the deferred tasks.
                    drop(buffer);
                    deferred.wake();
                    buffer = self.wait_for_room();
                }
            }
        }
    }

    /// Waits until the buffer has room or the subscription ends.
    fn wait_for_room(&self) -> MutexGuard<'_, Buffer<E>> {
        let mut buffer = lock(&self.buffer);
        while buffer.is_full() {
            buffer.publisher_waits = true;
            buffer = wait(&self.room, buffer);
        }
        buffer.publisher_waits = false;
        buffer
    }

    /// Ends the subscription, unless it has already ended, and returns the task to wake.
    #[must_use]
    pub(crate) fn end(&self, reason: RecvError) -> Option<Waker> {
        let task = lock(&self.buffer).end(reason);
        self.readable.notify_all();
        self.room.notify_all();
        task
    }

    /// Returns the next batch, if there is one.
    pub(crate) fn try_take(&self) -> Result<Batch<E>, TryRecvError> {
        let mut buffer = lock(&self.buffer);
        let taken = buffer.take();
        self.unlock(buffer);
        taken
    }

    /// Waits for the next batch, until `deadline` if there is one. Returns [`TryRecvError::Empty`] after the deadline.
    pub(crate) fn take(&self, deadline: Option<Instant>) -> Result<Batch<E>, TryRecvError> {
        let mut buffer = lock(&self.buffer);
        let mut is_first_wait = true;
        loop {
            let taken = buffer.take();
            if !matches!(taken, Err(TryRecvError::Empty)) {
                self.unlock(buffer);
                return taken;
            }
            let left = deadline.map(|deadline| deadline.saturating_duration_since(Instant::now()));
            if left.is_some_and(|left| left.is_zero()) {
                return taken;
            }
            if std::mem::take(&mut is_first_wait) && buffer.readers.begin_wait() {
                buffer = self.spin(buffer);
                continue;
            }
            buffer.readers.begin_sleep();
            buffer = match left {
                None => wait(&self.readable, buffer),
                Some(left) => wait_timeout(&self.readable, buffer, left),
            };
            buffer.readers.end_sleep();
        }
    }

    /// Unlocks the empty buffer until a batch arrives, at most for [`SPIN_MAX`].
    fn spin<'a>(&'a self, buffer: MutexGuard<'a, Buffer<E>>) -> MutexGuard<'a, Buffer<E>> {
        self.has_arrived.store(false, Ordering::Relaxed);
        drop(buffer);
        let start = Instant::now();
        let has_arrived = || self.has_arrived.load(Ordering::Relaxed);
        while !has_arrived() && start.elapsed() < SPIN_MAX {
            std::hint::spin_loop();
        }
        // Read it before the lock: if this thread has to sleep there, the batch may arrive meanwhile.
        let has_arrived = has_arrived();
        let mut buffer = lock(&self.buffer);
        buffer.readers.end_spin(has_arrived);
        buffer
    }

    /// Runs `look` on the locked buffer.
    pub(crate) fn with_buffer<T>(&self, look: impl FnOnce(&mut Buffer<E>) -> T) -> T {
        let mut buffer = lock(&self.buffer);
        let result = look(&mut buffer);
        self.unlock(buffer);
        result
    }

    /// Unlocks the buffer, and wakes a publisher that waits for room if there is some.
    fn unlock(&self, buffer: MutexGuard<'_, Buffer<E>>) {
        let awaited = buffer.publisher_waits && !buffer.is_full();
        drop(buffer);
        if awaited {
            self.room.notify_all();
        }
    }
}

/// Returns where the registry keeps a subscription. It depends only on the type of the topics, which many types of events share.
fn locations<T>(
    selectors: Option<Vec<Selector<T>>>,
    bookmark: Option<Key<T>>,
) -> Box<[Location<T>]> {
    let is_plain = |selector: &Selector<_>| selector.conditions.is_empty();
    let unconditional = match &selectors {
        None => Some(Key::Always),
        Some(selectors) if selectors.iter().any(is_plain) => None,
        Some(_) => Some(Key::Other),
    };
    let selected = selectors.unwrap_or_default().into_iter().map(|selector| {
        if is_plain(&selector) {
            List::Of(Key::Topic(selector.topic))
        } else {
            List::Selected(Box::new(selector))
        }
    });
    let keys = unconditional.into_iter().chain(bookmark);
    let locations = keys.map(List::Of).chain(selected).map(|list| Location {
        list,
        index: AtomicUsize::new(0),
    });
    locations.collect()
}
