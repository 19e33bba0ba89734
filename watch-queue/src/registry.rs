//! All subscriptions of a queue, by topic.
//!
//! A concurrent map from topics to subscriptions. A publication looks up its topics instead of scanning all subscribers.
//! Selectors with conditions are in a second map, from topics to key indexes. Subscribing does not wait for a whole
//! publication, only while it visits the same topic. The only user code that runs under the locks of the maps is `Hash` and
//! `Eq` of the topics, and `Topics::keys_in`.
//!
//! A subscription enters the map one key at a time, and a publication reads the map one key at a time. The publication
//! counter makes both atomic: a subscription takes part only in publications that were counted after it had entered all
//! its keys.

use std::collections::HashSet;
use std::sync::{Arc, Weak};

use crate::deferred::Deferred;
use crate::key_index::KeyIndex;
use crate::multimap::Multimap;
use crate::options::BookmarkInterval;
use crate::subscription::{Key, List, Location, Subscription};
use crate::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use crate::sync::{Mutex, lock};
use crate::{Options, Position, RecvError, Selector, Topics};

/// All subscriptions of a queue.
pub(crate) struct Registry<E: Topics> {
    subscriptions: Multimap<Key<E::Topic>, Vec<Entry<E>>>,
    selectors: Multimap<E::Topic, KeyIndex>,
    subscribers: AtomicUsize,
    /// Number of subscriptions in `selectors`. At 0, a publication skips that map.
    selecting: AtomicUsize,
    /// Number of subscriptions under [`Key::Always`]. At 0, a publication skips that lookup.
    unconditional: AtomicUsize,
    /// Number of subscriptions that want bookmarks: in total, and per interval. They save lookups too.
    bookmarking: AtomicUsize,
    per_interval: [AtomicUsize; BookmarkInterval::COUNT],
    /// Number of subscriptions ever added. Spreads them over the bookmark slots.
    added: AtomicU64,
    /// Number of publications begun. Locked only to count a publication or to join.
    publications: Mutex<u64>,
    /// The position of the last publication that was delivered to all its subscribers.
    completed: AtomicU64,
    /// Visits of subscribers that delivered nothing. Only a statistic, so loom need not explore it.
    pub(crate) misses: std::sync::atomic::AtomicU64,
    /// Sheddable subscriptions that a publication has ended. Their buffers stay until their readers come.
    ended: Mutex<Vec<Weak<Subscription<E>>>>,
    closed: AtomicBool,
}

/// One entry of a subscription, under one of its keys.
struct Entry<E: Topics> {
    subscription: Arc<Subscription<E>>,
    /// Index in the subscription's `locations`.
    location: usize,
}

impl<E: Topics> Registry<E> {
    pub(crate) fn new() -> Self {
        Self {
            subscriptions: Multimap::new(),
            selectors: Multimap::new(),
            subscribers: AtomicUsize::new(0),
            selecting: AtomicUsize::new(0),
            unconditional: AtomicUsize::new(0),
            bookmarking: AtomicUsize::new(0),
            per_interval: std::array::from_fn(|_| AtomicUsize::new(0)),
            added: AtomicU64::new(0),
            publications: Mutex::new(0),
            completed: AtomicU64::new(0),
            misses: 0.into(),
            ended: Mutex::new(Vec::new()),
            closed: AtomicBool::new(false),
        }
    }

    /// Adds a subscription. It takes part in every publication that begins after this returns, and in none that began
    /// before the call.
    pub(crate) fn add(
        &self,
        selectors: Option<Vec<Selector<E::Topic>>>,
        options: Options<E>,
    ) -> Arc<Subscription<E>> {
        let number = self.added.fetch_add(1, Ordering::Relaxed);
        let subscription = Arc::new(Subscription::new(selectors, options, number));
        for (location, Location { list, index }) in subscription.locations.iter().enumerate() {
            self.update(list, &mut |entries| {
                // Most lists never get a second entry.
                if entries.is_empty() {
                    entries.reserve_exact(1);
                }
                index.store(entries.len(), Ordering::Relaxed);
                entries.push(Entry {
                    subscription: Arc::clone(&subscription),
                    location,
                });
            });
        }
        for count in self.counters_of(&subscription) {
            count.fetch_add(1, Ordering::Relaxed);
        }
        subscription.join(*lock(&self.publications));
        // Check after entering: `close` sets the flag before it walks the map, so one of the two sees the other.
        if self.is_closed() {
            // The reader does not exist yet, so no task waits.
            let _no_task = subscription.end(RecvError::Closed);
        }
        subscription
    }

    /// Removes a subscription. Does nothing if it was removed before.
    pub(crate) fn remove(&self, subscription: &Subscription<E>) {
        if !subscription.leave() {
            return;
        }
        for Location { list, index } in &subscription.locations {
            // The removed reference is dropped when no lock is held.
            let mut removed = None;
            self.update(list, &mut |entries| {
                // The last entry fills the gap, so neither removing nor publishing ever scans.
                let index = index.load(Ordering::Relaxed);
                removed = Some(entries.swap_remove(index));
                if let Some(moved) = entries.get(index) {
                    moved.subscription.locations[moved.location]
                        .index
                        .store(index, Ordering::Relaxed);
                }
            });
        }
        for count in self.counters_of(subscription) {
            count.fetch_sub(1, Ordering::Relaxed);
        }
    }

    /// Removes a subscription that a publication has ended.
    pub(crate) fn remove_ended(&self, subscription: &Arc<Subscription<E>>) {
        if subscription.is_sheddable {
            let mut ended = lock(&self.ended);
            if ended.len() == ended.capacity() {
                ended.retain(|other| other.strong_count() > 0);
            }
            ended.push(Arc::downgrade(subscription));
        }
        self.remove(subscription);
    }

    /// Returns each sheddable subscription that may have a buffer, once.
    pub(crate) fn sheddable(&self) -> Vec<Arc<Subscription<E>>> {
        let (mut all, mut seen) = (Vec::new(), HashSet::new());
        self.visit_all(|it| {
            if it.is_sheddable && seen.insert(Arc::as_ptr(it).addr()) {
                all.push(Arc::clone(it));
            }
        });
        // Last, because a subscription enters this list before it leaves the map.
        for ended in &*lock(&self.ended) {
            if seen.insert(ended.as_ptr().addr()) {
                all.extend(ended.upgrade());
            }
        }
        all
    }

    /// Updates a list while it is locked.
    fn update(&self, list: &List<E::Topic>, update: &mut dyn FnMut(&mut Vec<Entry<E>>)) {
        match list {
            List::Of(key) => self.subscriptions.update(key, update),
            List::Selected(selector) => self.selectors.update(&selector.topic, &mut |index| {
                index.update(&selector.conditions, update);
            }),
        }
    }

    /// Returns the counters that include a subscription.
    fn counters_of(&self, subscription: &Subscription<E>) -> impl Iterator<Item = &AtomicUsize> {
        let unconditional = subscription.wants_everything.then_some(&self.unconditional);
        let selecting = subscription.selects_keys().then_some(&self.selecting);
        let bookmarks = subscription.bookmarks.map(|_| &self.bookmarking);
        let interval = subscription
            .bookmarks
            .map(|interval| &self.per_interval[interval.index()]);
        [
            Some(&self.subscribers),
            unconditional,
            selecting,
            bookmarks,
            interval,
        ]
        .into_iter()
        .flatten()
    }

    /// Visits the subscriptions that are due for a bookmark. `visit` must not use the registry.
    pub(crate) fn visit_bookmarking(
        &self,
        number: u64,
        mut visit: impl FnMut(&Arc<Subscription<E>>),
    ) {
        if self.bookmarking.load(Ordering::Relaxed) == 0 {
            return;
        }
        for interval in BookmarkInterval::all() {
            if self.per_interval[interval.index()].load(Ordering::Relaxed) > 0 {
                self.visit(&Key::Bookmark(interval, interval.slot(number)), &mut visit);
            }
        }
    }

    /// Visits every subscription, at least once.
    pub(crate) fn visit_all(&self, mut visit: impl FnMut(&Arc<Subscription<E>>)) {
        self.subscriptions.for_each(&mut |entries| {
            for entry in entries {
                visit(&entry.subscription);
            }
        });
    }

    /// Visits the subscriptions that want every event. `visit` must not use the registry.
    pub(crate) fn visit_unconditional(&self, visit: impl FnMut(&Arc<Subscription<E>>)) {
        if self.unconditional.load(Ordering::Relaxed) > 0 {
            self.visit(&Key::Always, visit);
        }
    }

    /// Visits the subscriptions of a topic. `visit` must not use the registry.
    pub(crate) fn visit_topic(&self, topic: E::Topic, visit: impl FnMut(&Arc<Subscription<E>>)) {
        self.visit(&Key::Topic(topic), visit);
    }

    /// Whether any subscription has a selector with conditions.
    pub(crate) fn has_selectors(&self) -> bool {
        self.selecting.load(Ordering::Relaxed) > 0
    }

    /// Visits the subscriptions with a selector of this topic whose conditions the event meets. `visit` must not use the registry.
    pub(crate) fn visit_selecting(
        &self,
        topic: &E::Topic,
        event: &E,
        mut visit: impl FnMut(&Arc<Subscription<E>>),
    ) {
        self.selectors.read(topic, &mut |index| {
            index.visit(
                &|dimension, keys| event.keys_in(dimension, keys),
                |entries: &[Entry<E>]| {
                    for entry in entries {
                        visit(&entry.subscription);
                    }
                },
            );
        });
    }

    fn visit(&self, key: &Key<E::Topic>, mut visit: impl FnMut(&Arc<Subscription<E>>)) {
        self.subscriptions.read(key, &mut |entries| {
            for entry in entries {
                visit(&entry.subscription);
            }
        });
    }

    /// Returns the number of subscriptions.
    pub(crate) fn len(&self) -> usize {
        self.subscribers.load(Ordering::Relaxed)
    }

    /// Whether a publication with this topic would visit any subscription.
    pub(crate) fn is_watched(&self, topic: E::Topic) -> bool {
        self.unconditional.load(Ordering::Relaxed) > 0 || (self.len() > 0 && self.is_named(topic))
    }

    /// Whether any subscription names this topic.
    pub(crate) fn is_named(&self, topic: E::Topic) -> bool {
        (self.has_selectors() && self.selectors.contains(&topic))
            || self.subscriptions.contains(&Key::Topic(topic))
    }

    /// Counts a new publication and returns its number. The caller holds the publish lock.
    pub(crate) fn begin(&self) -> u64 {
        let mut publications = lock(&self.publications);
        *publications += 1;
        *publications
    }

    /// Records that the publication at this position was delivered. The caller holds the publish lock.
    pub(crate) fn complete(&self, at: Position) {
        self.completed.store(at.get(), Ordering::Release);
    }

    /// Returns the position of the last publication that was delivered to all its subscribers.
    pub(crate) fn completed(&self) -> Position {
        Position::new(self.completed.load(Ordering::Acquire))
    }

    pub(crate) fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }

    /// Ends every subscription, including those that are being added concurrently.
    pub(crate) fn close(&self) {
        self.closed.store(true, Ordering::Relaxed);
        // Collect first: the walk holds the map's locks, and waking runs user code.
        let mut subscriptions = Vec::new();
        self.visit_all(|subscription| subscriptions.push(Arc::clone(subscription)));
        let mut deferred = Deferred::<E>::new();
        for subscription in subscriptions {
            deferred.tasks.extend(subscription.end(RecvError::Closed));
        }
        deferred.finish();
    }
}
