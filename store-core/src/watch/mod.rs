//! Watches: which events a subscription receives.

pub(crate) mod matching;
mod predicate;
pub(crate) mod result_change;
mod selection;
#[cfg(feature = "stream")]
pub(crate) mod stream;
pub(crate) mod subscription;

use std::fmt;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};

use watch_queue::{Options, Queue, Subscriber, TopicSet};

use crate::object::query::Query;
use crate::object::query::condition::Condition;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::watch::matching::{Known, Match};
use crate::watch::predicate::{Accept, AnyOf, Filtered, OfQuery, ask};
use crate::watch::selection::Selection;

/// A past transaction has a change of which the store cannot tell whether it matches a watch.
pub(crate) struct CannotTell;

/// Selects the events that a subscription receives: those of a table, of an object, or of a query.
///
/// ```
/// # use store_core::{Meta, Object, Store, Watch, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
/// # schema! { struct Tables { Job } }
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// let mut of_ant = store.watch(Watch::query(Job::BY_WORKER.eq("ant")));
/// store.update(|tx| tx.create(Job { id: 7, worker: "bee".into(), ..Job::default() }))?;
/// let moved = store.update(|tx| tx.modify::<Job>(&7, |job| job.worker = "ant".into()))?;
/// assert_eq!(of_ant.recv()?.version(), moved.version); // The first transaction did not match.
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// A commit finds the watches of keys, prefixes and ranges by the keys of its changes, and does not visit the other ones. Only a predicate
/// costs something for changes that do not match: it runs for each change that the rest of the watch selects.
///
/// The predicates of a watch and its query run on the committing thread; for past events, on the watcher's thread. They may read
/// the store and start watches, but must not change or close the store, because the committing thread would deadlock. A predicate
/// that tries this panics, and its watch ends with [`WatchEnd::Panicked`](crate::WatchEnd::Panicked).
pub struct Watch<S: Schema> {
    selection: Selection,
    accept: Accept<S>,
    bookmarks_every: Option<u32>,
    capacity: Option<usize>,
    is_limited_in_bytes: bool,
    pub(crate) takes_merged: bool,
}

impl<S: Schema> Watch<S> {
    /// The default number of commits between bookmarks.
    ///
    /// The history in memory reaches back this far only if these commits fit into
    /// [`history_bytes_max`](crate::StoreOptions::history_bytes_max). By default, that allows 256 KiB for each. With larger transactions,
    /// use [`Watch::with_bookmarks_every`].
    pub const BOOKMARKS_EVERY: u32 = 256;

    /// Matches every change.
    #[must_use]
    pub const fn everything() -> Self {
        Self::of(Selection::EVERYTHING, None)
    }

    /// Matches every change in the table of `O`.
    #[must_use]
    pub fn table<O: Kind<S>>() -> Self {
        Self::query(Query::<O>::all())
    }

    /// Matches every change of one object.
    #[must_use]
    pub fn object<O: Kind<S>>(key: &O::Key) -> Self {
        Self::query(Query::<O>::key(key))
    }

    /// Matches every change of an object that matches the query before or after the change. So you also learn when an object
    /// stops matching; [`EventBatch::results`](crate::EventBatch::results) distinguishes the cases.
    ///
    /// Changes come in the order of their commits. The watch never receives an object that matches neither before nor after the
    /// change. If that depends on an old object that the log no longer has, the watch cannot resume from before the change: see
    /// [`Store::watch_from`](crate::Store::watch_from).
    ///
    /// # Complexity
    /// A commit looks up the single keys of an *and* first, and then its ranges in their order. So put the narrowest range first.
    /// [`Query::filter`] and [`Query::and_not`] run for each change that the other operands select; without such operands, for each change
    /// in the table.
    ///
    /// # Panics
    /// If the query uses an index that [`Object::indexes`](crate::Object::indexes) does not list.
    #[must_use]
    #[expect(
        clippy::needless_pass_by_value,
        reason = "a query is made for one call"
    )]
    pub fn query<O: Kind<S>>(query: Query<O>) -> Self {
        let selection = Selection::of(O::ORDINAL, O::table(), &query.plan);
        let condition = Condition::of(O::table(), &query.plan, query.filters());
        let accept = OfQuery::<O>(condition, PhantomData);
        Self::of(selection, Some(Arc::new(accept)))
    }

    /// Matches every change that any of these watches matches. Each event is received once.
    ///
    /// The result has the most frequent bookmarks and the largest capacity that any of the watches has, including the default. It takes
    /// [merged batches](Watch::with_merged_batches) only if all of the watches do.
    ///
    /// # Complexity
    /// Like [`Query::any_of`]: a change is looked up among the keys and ranges of the watches, and only those are checked that it meets.
    #[must_use]
    pub fn any_of(watches: impl IntoIterator<Item = Self>) -> Self {
        let mut selection = Selection::NOTHING;
        let mut accepts = Vec::new();
        let (mut bookmarks_every, mut capacity, mut is_limited_in_bytes) = (None, None, true);
        let mut takes_merged = true;
        for watch in watches {
            takes_merged &= watch.takes_merged;
            is_limited_in_bytes &= watch.is_limited_in_bytes;
            bookmarks_every = bookmarks_every
                .into_iter()
                .chain(watch.bookmarks_every)
                .min();
            capacity = capacity.max(
                watch
                    .capacity
                    .or(Some(Options::<Event<S>>::CAPACITY_DEFAULT)),
            );
            selection.add(watch.selection);
            accepts.push(watch.accept);
        }
        let accept = AnyOf {
            operands: accepts,
            list: OnceLock::new(),
        };
        Self {
            bookmarks_every,
            capacity,
            is_limited_in_bytes,
            takes_merged,
            ..Self::of(selection, Some(Arc::new(accept)))
        }
    }

    /// Keeps only the changes that the predicate accepts.
    ///
    /// If the predicate refuses an update whose old object is unknown, it might have accepted the whole update. So the watch cannot resume
    /// from before that update. If the predicate does not look at old objects, use [`Watch::filter_ignoring_old`].
    #[must_use]
    pub fn filter(self, accept: impl Fn(&Event<S>) -> bool + Send + Sync + 'static) -> Self {
        self.and(move |event| match event {
            _ if accept(event) => Match::Yes,
            Event::Updated { old: None, .. } => Match::Unknown,
            _ => Match::No,
        })
    }

    /// Like [`Watch::filter`], for a predicate whose answer does not depend on the old object of an update. So the watch can also resume
    /// where the old object is unknown.
    #[must_use]
    pub fn filter_ignoring_old(
        self,
        accept: impl Fn(&Event<S>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.and(move |event| accept(event).into())
    }

    fn and(mut self, then: impl Fn(&Event<S>) -> Match + Send + Sync + 'static) -> Self {
        self.selection.is_exact = false;
        self.accept = Some(Arc::new(Filtered(self.accept.take(), then)));
        self
    }

    /// Adds bookmarks: empty batches that only report the current position. So even a watch without matching events can resume
    /// from a recent position.
    ///
    /// There is one bookmark per [`Watch::BOOKMARKS_EVERY`] commits. [`Subscription::progress`](crate::Subscription::progress)
    /// returns the position at any time.
    ///
    /// Each bookmark is a delivery. So with 10 000 such watches, each commit makes about 40 deliveries; `progress` needs none.
    #[must_use]
    pub const fn with_bookmarks(self) -> Self {
        self.with_bookmarks_every(Self::BOOKMARKS_EVERY)
    }

    /// Adds one bookmark per `commits` commits, rounded up to a power of two, at most 65 536.
    #[must_use]
    pub const fn with_bookmarks_every(mut self, commits: u32) -> Self {
        self.bookmarks_every = Some(commits);
        self
    }

    /// Accepts [merged batches](crate::EventBatch::is_merged), which suffice to keep a copy of the state current. By default, a watch ends with
    /// [`WatchEnd::Lagged`](crate::WatchEnd::Lagged) where its replica has skipped transactions.
    #[must_use]
    pub const fn with_merged_batches(mut self) -> Self {
        self.takes_merged = true;
        self
    }

    /// Sets the size of the watcher's buffer, in transactions. The minimum is 1. Default: 1 024.
    ///
    /// The watch is then exempt from the [limit in bytes](crate::Store::set_unread_bytes_max), so its buffer can keep any amount of memory.
    #[must_use]
    pub const fn with_capacity(mut self, transactions: usize) -> Self {
        (self.capacity, self.is_limited_in_bytes) = (Some(transactions), false);
        self
    }

    /// Applies the [limit in bytes](crate::Store::set_unread_bytes_max) again after [`Watch::with_capacity`].
    #[must_use]
    pub const fn limited_in_bytes(mut self) -> Self {
        self.is_limited_in_bytes = true;
        self
    }

    pub(crate) const fn is_limited_in_bytes(&self) -> bool {
        self.is_limited_in_bytes
    }

    const fn of(selection: Selection, accept: Accept<S>) -> Self {
        Self {
            selection,
            accept,
            bookmarks_every: None,
            capacity: None,
            is_limited_in_bytes: true,
            takes_merged: false,
        }
    }

    /// Returns the matching events of a past transaction.
    pub(crate) fn select(&self, events: &Arc<[Event<S>]>) -> Result<Arc<[Event<S>]>, CannotTell> {
        if self.accept.is_none() {
            return Ok(Arc::clone(events));
        }
        let select = |event: &Event<S>| match ask(self.accept.as_deref(), event, Known::Object) {
            Match::No => None,
            Match::Unknown => Some(Err(CannotTell)),
            Match::Yes => Some(Ok(event.clone())),
        };
        events.iter().filter_map(select).collect()
    }

    /// Whether the watch may want the deletion of an object of which only the tombstone is known.
    pub(crate) fn may_want_tombstone(&self, deletion: &Event<S>) -> bool {
        ask(self.accept.as_deref(), deletion, Known::Key) != Match::No
    }

    /// Whether the watch has bookmarks.
    pub(crate) const fn has_bookmarks(&self) -> bool {
        self.bookmarks_every.is_some()
    }

    /// Subscribes to the matching events of new commits.
    pub(crate) fn subscribe(self, queue: &Queue<Event<S>>) -> Subscriber<Event<S>> {
        let mut options = Options::new();
        if let Some(capacity) = self.capacity {
            options = options.capacity(capacity);
        }
        if self.is_limited_in_bytes {
            options = options.sheddable();
        }
        if let Some(commits) = self.bookmarks_every {
            options = options.bookmarks_every(commits);
        }
        if let Some(accept) = self.accept.filter(|_| !self.selection.is_exact) {
            options = options
                .filter(move |event| ask(Some(&*accept), event, Known::Object) == Match::Yes);
        }
        match self.selection.selectors {
            None => queue.subscribe(TopicSet::Everything, options),
            Some(selectors) => queue.subscribe_to(selectors, options),
        }
    }
}

impl<S: Schema> Clone for Watch<S> {
    fn clone(&self) -> Self {
        Self {
            selection: self.selection.clone(),
            accept: self.accept.clone(),
            ..*self
        }
    }
}

impl<S: Schema> fmt::Debug for Watch<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch")
            .field(
                "selectors",
                &self.selection.selectors.as_ref().map(Vec::len),
            )
            .field("bookmarks_every", &self.bookmarks_every)
            .finish_non_exhaustive()
    }
}
