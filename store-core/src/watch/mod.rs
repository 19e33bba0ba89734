//! Watches: which events a subscription receives.

pub(crate) mod any_subscription;
pub(crate) mod any_watch;
pub(crate) mod matching;
mod predicate;
pub(crate) mod result_change;
mod selection;
#[cfg(feature = "stream")]
pub(crate) mod stream;
pub(crate) mod subscription;

use std::fmt;
use std::marker::PhantomData;

use crate::object::query::Query;
use crate::object::query::condition::Condition;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::watch::any_watch::{AnyWatch, BOOKMARKS_EVERY};
use crate::watch::matching::Match;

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
    pub(crate) any: AnyWatch,
    schema: PhantomData<fn() -> S>,
}

impl<S: Schema> Watch<S> {
    /// The default number of commits between bookmarks.
    ///
    /// The history in memory reaches back this far only if these commits fit into
    /// [`history_bytes_max`](crate::StoreOptions::history_bytes_max). By default, that allows 256 KiB for each. With larger transactions,
    /// use [`Watch::with_bookmarks_every`].
    pub const BOOKMARKS_EVERY: u32 = BOOKMARKS_EVERY;

    /// Matches every change.
    #[must_use]
    pub const fn everything() -> Self {
        Self::of(AnyWatch::everything())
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
        let kind = O::object_type().kind();
        let condition = Condition::of(O::table(), &query.plan, query.filters());
        Self::of(AnyWatch::query(kind, &query.plan, condition))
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
        let watches = &mut watches.into_iter().map(|watch| watch.any);
        Self::of(AnyWatch::any_of(watches))
    }

    /// Keeps only the changes that the predicate accepts.
    ///
    /// If the predicate refuses an update whose old object is unknown, it might have accepted the whole update. So the watch cannot resume
    /// from before that update. If the predicate does not look at old objects, use [`Watch::filter_ignoring_old`].
    #[must_use]
    pub fn filter(self, accept: impl Fn(&Event) -> bool + Send + Sync + 'static) -> Self {
        Self::of(self.any.and(move |event| match event {
            _ if accept(event) => Match::Yes,
            Event::Updated { old: None, .. } => Match::Unknown,
            _ => Match::No,
        }))
    }

    /// Like [`Watch::filter`], for a predicate whose answer does not depend on the old object of an update. So the watch can also resume
    /// where the old object is unknown.
    #[must_use]
    pub fn filter_ignoring_old(
        self,
        accept: impl Fn(&Event) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self::of(self.any.and(move |event| accept(event).into()))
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
        self.any.bookmarks_every = Some(commits);
        self
    }

    /// Accepts [merged batches](crate::EventBatch::is_merged), which suffice to keep a copy of the state current. By default, a watch ends with
    /// [`WatchEnd::Lagged`](crate::WatchEnd::Lagged) where its replica has skipped transactions.
    #[must_use]
    pub const fn with_merged_batches(mut self) -> Self {
        self.any.takes_merged = true;
        self
    }

    /// Asks for the old objects of the updates that come from the log, as far as the log has them. Then the watch first decodes the whole
    /// log, which takes about as long as a start.
    ///
    /// By default, only a watch that needs them to select its events does that. Changes from memory always have their old objects.
    #[must_use]
    pub const fn with_old_objects(mut self) -> Self {
        self.any.wants_old_objects = true;
        self
    }

    /// Sets the size of the watcher's buffer, in transactions. The minimum is 1. Default: 1 024.
    ///
    /// The watch is then exempt from the [limit in bytes](crate::Store::set_unread_bytes_max), so its buffer can keep any amount of memory.
    #[must_use]
    pub const fn with_capacity(mut self, transactions: usize) -> Self {
        self.any.capacity = Some(transactions);
        self.any.is_limited_in_bytes = false;
        self
    }

    /// Applies the [limit in bytes](crate::Store::set_unread_bytes_max) again after [`Watch::with_capacity`].
    #[must_use]
    pub const fn limited_in_bytes(mut self) -> Self {
        self.any.is_limited_in_bytes = true;
        self
    }

    const fn of(any: AnyWatch) -> Self {
        Self {
            any,
            schema: PhantomData,
        }
    }
}

impl<S: Schema> Clone for Watch<S> {
    fn clone(&self) -> Self {
        Self::of(self.any.clone())
    }
}

impl<S: Schema> fmt::Debug for Watch<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.any.fmt(f)
    }
}
