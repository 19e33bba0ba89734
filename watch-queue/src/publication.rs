//! One publication in progress: finds its recipients and delivers the matching events to each.
//!
//! 1. Collect the topics of all events, and the recipients that select them by keys. If `topics` or `keys_in` panics, nobody has
//!    received anything yet.
//! 2. Find the other recipients.
//! 3. Deliver to each. A panic in user code ends only the recipient's own subscription.
//!
//! There is a fast path for a publication of one event: a recipient that needs no user code and never blocks gets the
//! event in step 2. With ten thousand recipients, nearly all the cost is the memory touched for each of them, so they are
//! visited once. Bookmarks take the fast path, too.
//!
//! The publication owns every reference that it collects, and the caller drops it after releasing the publish lock:
//! dropping an event or a predicate runs user code, which may publish.

use std::iter;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::batch::Audience;
use crate::deferred::Deferred;
use crate::registry::Registry;
use crate::subscription::Subscription;
use crate::{Batch, Position, RecvError, Topics};

/// The state of one `publish` call.
pub(crate) struct Publication<E: Topics> {
    events: Arc<[E]>,
    audience: Audience,
    recipients: Vec<Recipient<E>>,
    hits: Vec<Hit>,
    /// Scratch space for [`Publication::select`].
    indices: Vec<usize>,
    /// Subsets that were copied out of the events. Successive recipients often want the same subset.
    parts: Vec<Part<E>>,
    /// Subscriptions that this publication ended. They are removed at the end, when no lock of the registry is held.
    ended: Vec<Arc<Subscription<E>>>,
    deferred: Deferred<E>,
}

/// Identifies a publication.
#[derive(Clone, Copy)]
pub(crate) struct PublicationId {
    pub(crate) number: u64,
    pub(crate) at: Position,
    /// The position of the previous publication.
    pub(crate) last: Position,
}

/// A subscription that this publication visits.
struct Recipient<E: Topics> {
    subscription: Arc<Subscription<E>>,
    /// Index of its last hit.
    last_hit: Option<usize>,
    /// Whether it gets an empty batch if no event matches.
    bookmark_due: bool,
}

/// Why a publication visits a subscription.
#[derive(Clone, Copy)]
enum Reason {
    /// It wants the events of all topics.
    Always,
    /// It wants the event with this index, because of a topic or a key.
    Topic(usize),
    /// It is due for a bookmark, or the publication is for all.
    Bookmark,
}

/// A recipient that wants an event.
struct Hit {
    /// Index of the event.
    event: usize,
    /// The recipient's previous hit.
    previous: Option<usize>,
}

/// Some of the events, with their indices in ascending order.
struct Part<E> {
    indices: Vec<usize>,
    events: Arc<[E]>,
}

impl<E: Topics> Publication<E> {
    pub(crate) fn new(events: Arc<[E]>, audience: Audience) -> Self {
        Self {
            events,
            audience,
            recipients: Vec::new(),
            hits: Vec::new(),
            indices: Vec::new(),
            parts: Vec::new(),
            ended: Vec::new(),
            deferred: Deferred::new(),
        }
    }

    /// Delivers the events to their subscribers. The caller holds the publish lock.
    pub(crate) fn deliver(&mut self, registry: &Registry<E>, id: PublicationId) {
        let PublicationId { at, last, .. } = id;
        self.find_recipients(registry, id);
        let mut misses = 0;
        for index in 0..self.recipients.len() {
            let selected = catch_unwind(AssertUnwindSafe(|| self.select(index)));
            let subscription = &self.recipients[index].subscription;
            let goes_on = match selected {
                Ok(Some(events)) => subscription.deliver(
                    Batch { at, events },
                    last,
                    self.audience,
                    &mut self.deferred,
                ),
                Ok(None) => {
                    misses += 1;
                    true
                }
                Err(_) => {
                    self.deferred
                        .tasks
                        .extend(subscription.end(RecvError::Panicked { at }));
                    false
                }
            };
            if !goes_on {
                self.ended.push(Arc::clone(subscription));
            }
        }
        if misses > 0 {
            registry.misses.fetch_add(misses, Ordering::Relaxed);
        }
        for subscription in &self.ended {
            registry.remove_ended(subscription);
        }
    }

    /// Does the work of [`Queue::visit_sheddable`](crate::Queue::visit_sheddable), instead of a delivery.
    pub(crate) fn visit_sheddable(
        &mut self,
        registry: &Registry<E>,
        visit: &mut dyn FnMut(Position),
    ) {
        // Kept until the end, because a reader may drop its subscription meanwhile.
        self.ended = registry.sheddable();
        for subscription in &self.ended {
            subscription.with_buffer(|buffer| buffer.unread().for_each(&mut *visit));
        }
    }

    /// Does the work of [`Queue::shed_through`](crate::Queue::shed_through), instead of a delivery.
    pub(crate) fn shed_through(&mut self, registry: &Registry<E>, position: Position) {
        self.ended = registry.sheddable();
        let Deferred { tasks, batches, .. } = &mut self.deferred;
        for subscription in &self.ended {
            if let Some(reason) = subscription.with_buffer(|it| it.shed_through(position, batches))
            {
                tasks.extend(subscription.end(reason));
                registry.remove(subscription);
            }
        }
    }

    /// Does the work of [`DeferredWakeups::shed_lagged_if`](crate::DeferredWakeups::shed_lagged_if), after a delivery.
    pub(crate) fn shed_lagged_if(&mut self, sheds: &mut dyn FnMut(&[Position]) -> bool) {
        for subscription in self.ended.iter().filter(|it| it.is_sheddable) {
            subscription.with_buffer(|buffer| {
                if let Some(RecvError::Lagged { resume_from }) = buffer.end_reason()
                    && sheds(&buffer.unread().collect::<Vec<_>>())
                {
                    buffer.shed_through(resume_from, &mut self.deferred.batches);
                }
            });
        }
    }

    /// Wakes the waiting tasks and drops everything collected. The caller holds no lock.
    pub(crate) fn finish(self) {
        self.deferred.finish();
    }

    /// Finds the recipients, and delivers to those that qualify for the fast path.
    fn find_recipients(&mut self, registry: &Registry<E>, id: PublicationId) {
        // All topics first: if this panics, nobody has received anything.
        let mut topics = Vec::new();
        E::topics_of_all(
            &self.events,
            &|topic| registry.is_named(topic),
            &mut |index, topic| topics.push((index, topic)),
        );
        if registry.has_selectors() {
            let events = Arc::clone(&self.events);
            for &(index, ref topic) in &topics {
                registry.visit_selecting(topic, &events[index], |subscription| {
                    if subscription.has_joined(id.number) {
                        self.add_recipient(subscription, Reason::Topic(index), id.number);
                    }
                });
            }
        }
        registry.visit_unconditional(|subscription| self.visit(subscription, Reason::Always, id));
        for (index, topic) in topics {
            registry.visit_topic(topic, |subscription| {
                self.visit(subscription, Reason::Topic(index), id);
            });
        }
        // Last, because a subscriber that gets an event needs no bookmark.
        let audience = self.audience;
        let visit = |subscription: &_| self.visit(subscription, Reason::Bookmark, id);
        match audience {
            Audience::Matching => registry.visit_bookmarking(id.number, visit),
            Audience::All => registry.visit_all(visit),
        }
    }

    /// Makes a subscription a recipient, or delivers to it on the fast path. The caller holds a lock of the registry.
    fn visit(&mut self, subscription: &Arc<Subscription<E>>, reason: Reason, id: PublicationId) {
        let PublicationId { number, at, last } = id;
        if !subscription.has_joined(number) {
            return;
        }
        // A bookmark never runs user code and never waits, whatever the predicate and the lag policy are.
        let is_bookmark = matches!(reason, Reason::Bookmark) && self.audience == Audience::Matching;
        let is_fast = (subscription.has_fast_path && self.events.len() == 1)
            || (is_bookmark && !subscription.is_recipient(number));
        if !is_fast {
            return self.add_recipient(subscription, reason, number);
        }
        if subscription.recipient(number, 0).is_ok() {
            return;
        }
        let events = match reason {
            Reason::Always | Reason::Topic(_) => Arc::clone(&self.events),
            Reason::Bookmark => Arc::default(),
        };
        if !subscription.deliver(
            Batch { at, events },
            last,
            self.audience,
            &mut self.deferred,
        ) {
            self.ended.push(Arc::clone(subscription));
        }
    }

    /// Makes a subscription a recipient of the publication with this number, unless it is one, and records the reason.
    fn add_recipient(&mut self, subscription: &Arc<Subscription<E>>, reason: Reason, number: u64) {
        let Self {
            recipients, hits, ..
        } = self;
        let index = subscription
            .recipient(number, recipients.len())
            .unwrap_or_else(|next| {
                recipients.push(Recipient {
                    subscription: Arc::clone(subscription),
                    last_hit: None,
                    bookmark_due: false,
                });
                next
            });
        let recipient = &mut recipients[index];
        match reason {
            Reason::Always => {}
            Reason::Bookmark => recipient.bookmark_due = true,
            Reason::Topic(event) => {
                let previous = recipient.last_hit;
                if previous.is_none_or(|hit| hits[hit].event != event) {
                    recipient.last_hit = Some(hits.len());
                    hits.push(Hit { event, previous });
                }
            }
        }
    }

    /// Returns the events for a recipient, or `None` if it gets nothing.
    fn select(&mut self, recipient: usize) -> Option<Arc<[E]>> {
        let Recipient {
            subscription,
            last_hit,
            bookmark_due,
        } = &self.recipients[recipient];
        let indices = &mut self.indices;
        indices.clear();
        if subscription.wants_everything {
            indices.extend(0..self.events.len());
        } else {
            list_events(&self.hits, *last_hit, indices);
        }
        if let Some(predicate) = &subscription.predicate {
            indices.retain(|&index| predicate(&self.events[index]));
        }
        if indices.is_empty() {
            return bookmark_due.then(Arc::default);
        }
        if indices.len() == self.events.len() {
            return Some(Arc::clone(&self.events));
        }
        if let Some(part) = self.parts.last()
            && part.indices == *indices
        {
            return Some(Arc::clone(&part.events));
        }
        let events = indices.iter().map(|&index| self.events[index].clone());
        let events: Arc<[E]> = events.collect();
        self.parts.push(Part {
            indices: indices.clone(),
            events: Arc::clone(&events),
        });
        Some(events)
    }
}

/// Lists the events of the hits up to `last`, each once and in order.
fn list_events(hits: &[Hit], last: Option<usize>, indices: &mut Vec<usize>) {
    let own = iter::successors(last, |&hit| hits[hit].previous);
    indices.extend(own.map(|hit| hits[hit].event));
    indices.reverse();
    // The hits of keys come before those of topics.
    indices.sort_unstable();
    indices.dedup();
}
