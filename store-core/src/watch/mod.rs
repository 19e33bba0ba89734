//! Watches: which events a subscription receives.

pub(crate) mod result_change;
#[cfg(feature = "stream")]
pub(crate) mod stream;
pub(crate) mod subscription;

use std::fmt;
use std::sync::Arc;

use watch_queue::{Options, TopicSet};

use crate::object::Object;
use crate::object::query::{Plan, Query};
use crate::object::topic::Topic;
use crate::schema::Schema;
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::view::range_scan::matches;

type Accept<S> = Arc<dyn Fn(&Event<S>) -> bool + Send + Sync>;

/// Selects the events that a subscription receives.
///
/// A watch of one object, or of one key in an index, adds no cost to commits that do not match.
///
/// The predicates of a watch and its query run on the committing thread; for past events, on the watcher's thread. They may read
/// the store and start watches, but must not change or close the store, because the committing thread would deadlock. A predicate
/// that tries this panics, and its watch ends with [`WatchEnd::Panicked`](crate::WatchEnd::Panicked).
pub struct Watch<S: Schema> {
    /// `None` means all events.
    topics: Option<Vec<Topic>>,
    accept: Option<Accept<S>>,
    bookmarks_every: Option<u32>,
    capacity: Option<usize>,
}

impl<S: Schema> Watch<S> {
    /// The default number of commits between bookmarks. Even with the largest transactions of a batch, the history in memory
    /// reaches back this far.
    pub const BOOKMARKS_EVERY: u32 = 256;

    /// Matches every change.
    #[must_use]
    pub const fn everything() -> Self {
        Self::of(None, None)
    }

    /// Matches every change in the table of `O`.
    #[must_use]
    pub fn table<O: Kind<S>>() -> Self {
        Self::of(
            Some(vec![Topic::table(O::ORDINAL)]),
            Some(Arc::new(|event| event.ordinal() == O::ORDINAL)),
        )
    }

    /// Matches every change of one object.
    #[must_use]
    pub fn object<O: Kind<S>>(key: &O::Key) -> Self {
        Self::query(Query::<O>::key(key))
    }

    /// Matches every change of an object that matches the query before or after the change. So you also learn when an object
    /// stops matching; [`EventBatch::results`](crate::EventBatch::results) distinguishes the cases.
    ///
    /// The order and limit of the query are ignored. An update whose old object is unknown (see
    /// [`Store::watch_from`](crate::Store::watch_from)) always matches, because the old object may have matched.
    ///
    /// # Panics
    /// If the query uses an index that [`Object::indexes`] does not list.
    #[must_use]
    pub fn query<O: Kind<S>>(query: Query<O>) -> Self {
        let topics = topics(&query.plan, O::ORDINAL, O::table())
            .unwrap_or_else(|| vec![Topic::table(O::ORDINAL)]);
        let accept = move |event: &Event<S>| {
            let found = |object: &S::Any| {
                O::unwrap(object).is_some_and(|object| matches(O::table(), &query.plan, &**object))
            };
            // An unknown old object may have matched. A superfluous event is better than a missing one.
            let unknown =
                matches!(event, Event::Updated { old: None, new } if O::unwrap(new).is_some());
            unknown || found(event.object()) || event.old().is_some_and(found)
        };
        Self::of(Some(topics), Some(Arc::new(accept)))
    }

    /// Matches every change that any of these watches matches. Each event is received once.
    #[must_use]
    pub fn any_of(watches: impl IntoIterator<Item = Self>) -> Self {
        let mut topics = Some(Vec::new());
        let mut accepts: Vec<Option<Accept<S>>> = Vec::new();
        for watch in watches {
            topics = topics.zip(watch.topics).map(|(mut all, more)| {
                all.extend(more);
                all
            });
            accepts.push(watch.accept);
        }
        let accept = move |event: &Event<S>| {
            accepts
                .iter()
                .any(|accept| accept.as_ref().is_none_or(|accept| accept(event)))
        };
        Self::of(topics, Some(Arc::new(accept)))
    }

    /// Keeps only the changes that the predicate accepts.
    #[must_use]
    pub fn filter(mut self, accept: impl Fn(&Event<S>) -> bool + Send + Sync + 'static) -> Self {
        self.accept = Some(match self.accept.take() {
            Some(before) => Arc::new(move |event| before(event) && accept(event)),
            None => Arc::new(accept),
        });
        self
    }

    /// Adds bookmarks: empty batches that only report the current position. So even a watch without matching events can resume
    /// from a recent position.
    ///
    /// There is one bookmark per [`Watch::BOOKMARKS_EVERY`] commits. [`Subscription::progress`](crate::Subscription::progress)
    /// returns the position at any time.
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

    /// Sets the size of the watcher's buffer, in transactions. The minimum is 1. Default: 1 024.
    #[must_use]
    pub const fn with_capacity(mut self, transactions: usize) -> Self {
        self.capacity = Some(transactions);
        self
    }

    const fn of(topics: Option<Vec<Topic>>, accept: Option<Accept<S>>) -> Self {
        Self {
            topics,
            accept,
            bookmarks_every: None,
            capacity: None,
        }
    }

    /// Returns the matching events of a past transaction; `None` if there are none.
    pub(crate) fn select(&self, events: &Arc<[Event<S>]>) -> Option<Arc<[Event<S>]>> {
        let chosen: Arc<[_]> = match &self.accept {
            None => Arc::clone(events),
            Some(accept) => events
                .iter()
                .filter(|event| accept(event))
                .cloned()
                .collect(),
        };
        (!chosen.is_empty()).then_some(chosen)
    }

    /// Whether the watch has bookmarks.
    pub(crate) const fn has_bookmarks(&self) -> bool {
        self.bookmarks_every.is_some()
    }

    /// Returns the parameters for subscribing to the queue.
    pub(crate) fn into_parts(self) -> (TopicSet<Topic>, Options<Event<S>>) {
        let mut options = Options::new();
        if let Some(capacity) = self.capacity {
            options = options.capacity(capacity);
        }
        if let Some(commits) = self.bookmarks_every {
            options = options.bookmarks_every(commits);
        }
        if let Some(accept) = self.accept {
            options = options.filter(move |event| accept(event));
        }
        let topics = self.topics.map_or(TopicSet::Everything, |mut topics| {
            topics.sort_unstable_by_key(|topic| topic.0);
            topics.dedup();
            TopicSet::Of(topics)
        });
        (topics, options)
    }
}

impl<S: Schema> Clone for Watch<S> {
    fn clone(&self) -> Self {
        Self {
            topics: self.topics.clone(),
            accept: self.accept.clone(),
            ..*self
        }
    }
}

impl<S: Schema> fmt::Debug for Watch<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watch")
            .field("topics", &self.topics.as_ref().map(Vec::len))
            .field("bookmarks_every", &self.bookmarks_every)
            .finish_non_exhaustive()
    }
}

/// Returns topics such that every event that matches the plan has at least one of them. `None` if that requires the whole table.
#[inline(never)]
fn topics<O: Object>(
    plan: &Plan<O>,
    ordinal: usize,
    table: &crate::TableDef<O>,
) -> Option<Vec<Topic>> {
    match plan {
        Plan::All | Plan::Not(_) | Plan::Filter(_) => None,
        Plan::Primary(range) => range.exact.then(|| {
            vec![
                Topic::primary(ordinal, range.start.as_slice()),
                Topic::index(ordinal, None),
            ]
        }),
        Plan::Range { index, range } => {
            let index = table.position(index);
            range.exact.then(|| {
                vec![
                    Topic::key(ordinal, index, range.start.as_slice()),
                    Topic::index(ordinal, Some(index)),
                ]
            })
        }
        Plan::And(plans) => plans.iter().find_map(|plan| topics(plan, ordinal, table)),
        Plan::Or(plans) => {
            let parts: Option<Vec<_>> = plans
                .iter()
                .map(|plan| topics(plan, ordinal, table))
                .collect();
            parts.map(|parts| parts.concat())
        }
    }
}
