//! The options of a subscription.

use std::fmt;
use std::sync::Arc;

use crate::latest::{self, KeyOf, MakeRoom};
use crate::{Position, Topics};

/// Returns whether a subscriber wants an event.
pub(crate) type Predicate<E> = Arc<dyn Fn(&E) -> bool + Send + Sync>;

/// What to do when a subscriber's buffer is full and another publication arrives.
#[non_exhaustive]
pub enum Lag<E: Topics> {
    /// Ends the subscription. The reader receives what is buffered, then an error with the position to resume from. This
    /// is the default, because it loses nothing silently.
    Close,
    /// Drops the oldest buffered publication and [counts](crate::Subscriber::missed) it.
    DropOldest,
    /// Reduces the older half of the buffer to the latest event of each key.
    ///
    /// The buffer is bounded by its capacity plus the number of keys. The remaining events go to the front of the
    /// incoming batch, so one batch may hold events of several publications. Events of one key stay in order; only
    /// superseded ones are missing.
    Latest(KeyOf<E>),
    /// Makes the publisher wait for the reader. All other publishers wait too.
    ///
    /// Use it only for a reader in the same process that is known to keep reading.
    Block,
}

impl<E: Topics> Lag<E> {
    /// Returns [`Lag::Latest`] with `key` as the key function.
    pub fn latest(key: impl Fn(&E) -> E::Topic + Send + Sync + 'static) -> Self {
        Self::Latest(Arc::new(key))
    }

    fn into_policy(self) -> Policy<E> {
        match self {
            Self::Close => Policy::Close,
            Self::DropOldest => Policy::DropOldest,
            Self::Latest(key) => Policy::Latest(latest::by_key(key)),
            Self::Block => Policy::Block,
        }
    }
}

impl<E: Topics> Clone for Lag<E> {
    fn clone(&self) -> Self {
        match self {
            Self::Close => Self::Close,
            Self::DropOldest => Self::DropOldest,
            Self::Latest(key) => Self::Latest(Arc::clone(key)),
            Self::Block => Self::Block,
        }
    }
}

impl<E: Topics> fmt::Debug for Lag<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.clone().into_policy().fmt(f)
    }
}

/// A [`Lag`], as a buffer applies it.
#[derive(Clone)]
pub(crate) enum Policy<E> {
    Close,
    DropOldest,
    Latest(MakeRoom<E>),
    Block,
}

impl<E> fmt::Debug for Policy<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Close => "Close",
            Self::DropOldest => "DropOldest",
            Self::Latest(_) => "Latest",
            Self::Block => "Block",
        })
    }
}

/// How often a subscriber wants a bookmark: once per 2^n publications.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct BookmarkInterval(u32);

impl BookmarkInterval {
    /// Number of possible intervals.
    pub(crate) const COUNT: usize = 17;

    /// Returns every interval.
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        (0..).take(Self::COUNT).map(Self)
    }

    /// Returns its index in [`BookmarkInterval::all`].
    pub(crate) const fn index(self) -> usize {
        self.0 as usize
    }

    /// Returns the slot of a publication, or of a new subscriber, within the interval. A publication sends bookmarks to
    /// the subscribers of its slot.
    pub(crate) const fn slot(self, number: u64) -> u64 {
        number & ((1 << self.0) - 1)
    }
}

/// Options of a subscription.
pub struct Options<E: Topics> {
    pub(crate) capacity: usize,
    pub(crate) lag: Policy<E>,
    pub(crate) predicate: Option<Predicate<E>>,
    pub(crate) bookmarks: Option<BookmarkInterval>,
    pub(crate) after: Position,
    pub(crate) is_sheddable: bool,
}

impl<E: Topics> Options<E> {
    /// Default capacity of a subscriber's buffer, in publications.
    ///
    /// At ten thousand matching publications per second, a reader may pause for a tenth of a second. An unread
    /// publication takes 24 bytes per subscriber, not counting the events, so a full buffer takes 24 KiB.
    pub const CAPACITY_DEFAULT: usize = 1024;

    /// Longest bookmark interval, in publications.
    pub const BOOKMARKS_EVERY_MAX: u32 = 1 << 16;

    /// Returns the default options: [`Options::CAPACITY_DEFAULT`], [`Lag::Close`], no predicate, no bookmarks.
    #[must_use]
    pub fn new() -> Self {
        Self {
            capacity: Self::CAPACITY_DEFAULT,
            lag: Policy::Close,
            predicate: None,
            bookmarks: None,
            after: Position::START,
            is_sheddable: false,
        }
    }

    /// Sets the capacity of the buffer, in publications; at least 1.
    #[must_use]
    pub fn capacity(mut self, publications: usize) -> Self {
        self.capacity = publications.max(1);
        self
    }

    /// Sets what happens when the buffer is full.
    #[must_use]
    pub fn lag(mut self, lag: Lag<E>) -> Self {
        self.lag = lag.into_policy();
        self
    }

    /// Delivers only events for which `predicate` returns true.
    ///
    /// The predicate runs inside [`Queue::publish`](crate::Queue::publish), once for each event that matches the topics,
    /// so a slow predicate delays all subscribers. It may subscribe and unsubscribe, but must not publish. If it panics,
    /// only its own subscription ends.
    #[must_use]
    pub fn filter(mut self, predicate: impl Fn(&E) -> bool + Send + Sync + 'static) -> Self {
        self.predicate = Some(Arc::new(predicate));
        self
    }

    /// Sends an empty [`Batch`](crate::Batch) now and then, so that a subscriber learns the current position even if no
    /// event matches.
    ///
    /// The subscriber gets at most one bookmark per `publications`, which is rounded up to a power of two and capped at
    /// [`Options::BOOKMARKS_EVERY_MAX`]. Each publication visits only a share of the subscribers that want bookmarks. The
    /// next batch replaces an unread bookmark, so bookmarks neither pile up nor cause lag.
    ///
    /// [`Subscriber::progress`](crate::Subscriber::progress) returns the position at no cost to the publisher.
    #[must_use]
    pub fn bookmarks_every(mut self, publications: u32) -> Self {
        let every = publications.clamp(1, Self::BOOKMARKS_EVERY_MAX);
        self.bookmarks = Some(BookmarkInterval(every.next_power_of_two().trailing_zeros()));
        self
    }

    /// Skips all publications at or below `position`; see [`Subscriber::skip_through`](crate::Subscriber::skip_through).
    #[must_use]
    pub fn after(mut self, position: Position) -> Self {
        self.after = position;
        self
    }

    /// Allows [`Queue::shed_through`](crate::Queue::shed_through) to end the subscription, and to empty its buffer.
    #[must_use]
    pub fn sheddable(mut self) -> Self {
        self.is_sheddable = true;
        self
    }
}

impl<E: Topics> Default for Options<E> {
    fn default() -> Self {
        Self::new()
    }
}

impl<E: Topics> Clone for Options<E> {
    fn clone(&self) -> Self {
        Self {
            capacity: self.capacity,
            lag: self.lag.clone(),
            predicate: self.predicate.clone(),
            bookmarks: self.bookmarks,
            after: self.after,
            is_sheddable: self.is_sheddable,
        }
    }
}

impl<E: Topics> fmt::Debug for Options<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Options")
            .field("capacity", &self.capacity)
            .field("lag", &self.lag)
            .field("predicate", &self.predicate.is_some())
            .field("bookmarks", &self.bookmarks)
            .field("after", &self.after)
            .field("is_sheddable", &self.is_sheddable)
            .finish()
    }
}
