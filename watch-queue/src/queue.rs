//! The queue: publish and subscribe.

use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, OnceLock};

use crate::batch::Audience;
use crate::deferred_wakeups::DeferredWakeups;
use crate::publication::{Publication, PublicationId};
use crate::publish_lock::PublishLock;
use crate::registry::Registry;
use crate::{Options, Position, PublishError, Selector, Subscriber, TopicSet, Topics};

/// A publish/subscribe queue that visits only the subscribers of an event's topics.
///
/// Clones are the same queue, and dropping the last one closes it. For values without topics, use [`Broadcast`](crate::Broadcast).
///
/// ```
/// # use watch_queue::{Options, Queue, Topics};
/// #[derive(Clone)]
/// struct Rebooted { node: u64 }
///
/// impl Topics for Rebooted {
///     type Topic = u64;
///     fn topics(&self, visit: &mut dyn FnMut(u64)) { visit(self.node) }
/// }
///
/// let queue = Queue::new();
/// let node_2 = queue.subscribe([2], Options::new());
/// queue.append([Rebooted { node: 1 }, Rebooted { node: 2 }])?;
/// assert_eq!(node_2.recv()?[0].node, 2);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone)]
pub struct Queue<E: Topics>(Arc<Shared<E>>);

struct Shared<E: Topics> {
    publish_lock: PublishLock,
    registry: Arc<Registry<E>>,
    /// The first subscription sets it. So the delivery, which is most of this crate, is compiled only for events that a program subscribes to.
    deliver: OnceLock<Deliver<E>>,
}

type Deliver<E> = fn(&mut Publication<E>, &Registry<E>, PublicationId);

impl<E: Topics> Queue<E> {
    /// Returns an empty queue.
    #[must_use]
    pub fn new() -> Self {
        Self(Arc::new(Shared {
            publish_lock: PublishLock::new(),
            registry: Arc::new(Registry::new()),
            deliver: OnceLock::new(),
        }))
    }

    /// Publishes events as one unit: each subscriber receives all of its matching events, in this order, or none.
    ///
    /// When this returns, the events are in the buffers of their subscribers.
    ///
    /// # Errors
    /// [`PublishError::Closed`] after [`Queue::close`]; [`PublishError::OutOfOrder`] if `at` is not greater than the
    /// position of the last publication. In both cases nothing was delivered.
    ///
    /// # Blocking
    /// Waits for other publishers, and for readers that subscribed with [`Lag::Block`](crate::Lag::Block).
    ///
    /// # Panics
    /// - If [`Topics::topics`] or [`Topics::keys_in`] panics, or if the call comes from inside a publication to the same queue, for
    ///   example from a predicate. Nothing was delivered.
    /// - If a woken task panics. Everything was delivered.
    ///
    /// # Complexity
    /// Proportional to the events, their topics and the subscribers of these topics. Other subscribers cost nothing, except that
    /// looking up a key takes time logarithmic in the number of ranges.
    pub fn publish(&self, at: Position, events: impl Into<Arc<[E]>>) -> Result<(), PublishError> {
        self.deliver(at, events).map(drop)
    }

    /// Publishes like [`Queue::publish`], but defers waking tasks and dropping unwanted events until the caller drops the
    /// returned [`DeferredWakeups`]. Drop it only after releasing your own locks.
    ///
    /// Threads that wait for events are woken at once.
    ///
    /// # Errors
    /// Like [`Queue::publish`].
    ///
    /// # Panics
    /// Like [`Queue::publish`], except for panics of woken tasks: those come out of the [`DeferredWakeups`].
    pub fn deliver(
        &self,
        at: Position,
        events: impl Into<Arc<[E]>>,
    ) -> Result<DeferredWakeups<E>, PublishError> {
        let (_, delivery) = self.publish_at(Some(at), events.into(), Audience::Matching)?;
        Ok(delivery)
    }

    /// Like [`Queue::deliver`], but every subscriber receives a batch, which is empty if no event matches.
    ///
    /// Use it for a position that all subscribers must notice. Unlike a bookmark, the empty batch stays in the buffer until it is
    /// received, and the lag policy applies if the buffer is full.
    ///
    /// # Errors
    /// Like [`Queue::publish`].
    ///
    /// # Panics
    /// Like [`Queue::deliver`].
    ///
    /// # Complexity
    /// Also proportional to the topics of all subscribers.
    pub fn deliver_to_all(
        &self,
        at: Position,
        events: impl Into<Arc<[E]>>,
    ) -> Result<DeferredWakeups<E>, PublishError> {
        let (_, delivery) = self.publish_at(Some(at), events.into(), Audience::All)?;
        Ok(delivery)
    }

    /// Publishes events at the next position and returns that position.
    ///
    /// For publishers without numbers of their own. Otherwise like [`Queue::publish`].
    ///
    /// # Errors
    /// [`PublishError::Closed`] after [`Queue::close`].
    ///
    /// # Panics
    /// Like [`Queue::publish`].
    pub fn append(&self, events: impl Into<Arc<[E]>>) -> Result<Position, PublishError> {
        let (at, _delivery) = self.publish_at(None, events.into(), Audience::Matching)?;
        Ok(at)
    }

    /// `None` stands for the next position.
    fn publish_at(
        &self,
        at: Option<Position>,
        events: Arc<[E]>,
        audience: Audience,
    ) -> Result<(Position, DeferredWakeups<E>), PublishError> {
        // Declared before the lock, so dropped after it: see `publication.rs`.
        let mut deferred = DeferredWakeups::of(events);
        let mut last = self.0.publish_lock.lock();
        let at = at.unwrap_or_else(|| last.next());
        if self.0.registry.is_closed() {
            return Err(PublishError::Closed);
        }
        if at <= *last {
            return Err(PublishError::OutOfOrder { at, last: *last });
        }
        let number = self.0.registry.begin();
        // A subscription that has joined before `begin` has also set the function.
        if self.0.registry.len() > 0
            && let Some(deliver) = self.0.deliver.get()
        {
            let id = PublicationId {
                number,
                at,
                last: *last,
            };
            deliver(deferred.publication(audience), &self.0.registry, id);
        }
        *last = at;
        self.0.registry.complete(at);
        drop(last);
        Ok((at, deferred))
    }

    /// Subscribes to events. The subscriber receives every publication that begins after this call returns.
    ///
    /// The call does not wait for a publication in progress: the subscriber receives that one completely or not at all.
    /// To read a state and then follow its changes, subscribe first, read the state second, then call
    /// [`Subscriber::skip_through`] with the position of that state.
    ///
    /// On a closed queue the subscription ends at once.
    ///
    /// # Complexity
    /// Linear in the number of topics.
    pub fn subscribe(
        &self,
        topics: impl Into<TopicSet<E::Topic>>,
        options: Options<E>,
    ) -> Subscriber<E> {
        let selectors = match topics.into() {
            TopicSet::Everything => None,
            TopicSet::Of(topics) => Some(topics.into_iter().map(Selector::new).collect()),
        };
        self.add(selectors, options)
    }

    /// Like [`Queue::subscribe`], for the events that meet at least one of the selectors.
    ///
    /// # Complexity
    /// Linear in the number of conditions. A range takes time logarithmic in the number of other ranges, also if they overlap.
    pub fn subscribe_to(
        &self,
        selectors: impl IntoIterator<Item = Selector<E::Topic>>,
        options: Options<E>,
    ) -> Subscriber<E> {
        self.add(Some(selectors.into_iter().collect()), options)
    }

    /// `None` selects every event.
    fn add(
        &self,
        selectors: Option<Vec<Selector<E::Topic>>>,
        options: Options<E>,
    ) -> Subscriber<E> {
        self.0.deliver.get_or_init(|| Publication::deliver);
        let subscription = self.0.registry.add(selectors, options);
        Subscriber::new(Arc::clone(&self.0.registry), subscription)
    }

    /// Visits the position of each unread batch with events, in every [sheddable](Options::sheddable) subscription, even an ended one.
    ///
    /// With [`Queue::shed_through`], a publisher that knows the sizes of its publications can limit the memory of all buffers together.
    /// `visit` runs while a buffer is locked, so it must not use the queue. The result may hold the last reference to a subscription.
    ///
    /// # Complexity
    /// Proportional to the topics and the unread batches of all subscribers.
    pub fn visit_sheddable(&self, mut visit: impl FnMut(Position)) -> DeferredWakeups<E> {
        let mut deferred = DeferredWakeups::of(Arc::default());
        let publication = deferred.publication(Audience::All);
        publication.visit_sheddable(&self.0.registry, &mut visit);
        deferred
    }

    /// Empties the buffer of each [sheddable](Options::sheddable) subscription that has not received its events at or below `position`.
    /// It ends with [`RecvError::Lagged`](crate::RecvError::Lagged), which says where to resume.
    ///
    /// # Complexity
    /// Proportional to the topics of all subscribers.
    pub fn shed_through(&self, position: Position) -> DeferredWakeups<E> {
        let mut deferred = DeferredWakeups::of(Arc::default());
        let publication = deferred.publication(Audience::All);
        publication.shed_through(&self.0.registry, position);
        deferred
    }

    /// Returns the position of the last publication that has reached the buffers of all its subscribers.
    #[must_use]
    pub fn position(&self) -> Position {
        self.0.registry.completed()
    }

    /// Returns the number of open subscriptions.
    #[must_use]
    pub fn subscribers(&self) -> usize {
        self.0.registry.len()
    }

    /// Returns how often a publication has visited a subscriber and delivered nothing, because its predicate accepted no event.
    ///
    /// Publishers pay for each visit. If this grows much faster than the number of publications, subscribers need narrower topics.
    #[must_use]
    pub fn misses(&self) -> u64 {
        self.0.registry.misses.load(Ordering::Relaxed)
    }

    /// Whether there is any subscription. If not, a publisher can skip building the events and publish an empty batch.
    #[must_use]
    pub fn has_subscribers(&self) -> bool {
        self.subscribers() > 0
    }

    /// Whether any subscription wants events of this topic: all of them, or those with certain keys.
    #[must_use]
    pub fn is_watched(&self, topic: E::Topic) -> bool {
        self.0.registry.is_watched(topic)
    }

    /// Closes the queue. Subscribers receive what is buffered, then [`RecvError::Closed`](crate::RecvError::Closed).
    ///
    /// Closing twice is harmless. A concurrent publication may reach only some of its subscribers, but each of those
    /// receives all of its matching events.
    ///
    /// # Panics
    /// If a woken task panics. Every subscription has ended by then.
    pub fn close(&self) {
        self.0.registry.close();
    }
}

impl<E: Topics> Default for Queue<E> {
    fn default() -> Self {
        Self::new()
    }
}

impl<E: Topics> Drop for Shared<E> {
    fn drop(&mut self) {
        self.registry.close();
    }
}

impl<E: Topics> fmt::Debug for Queue<E> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Queue")
            .field("position", &self.position())
            .field("subscribers", &self.subscribers())
            .finish_non_exhaustive()
    }
}
