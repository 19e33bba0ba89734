//! Topics: what an event is about, and what a subscriber wants.
//!
//! Topics match only if they are equal; there are no patterns. If subscribers look for an event in several ways (by kind,
//! by key, by owner), it has one topic for each. To be found by prefixes and ranges, it also has keys.

use std::hash::Hash;

/// An event that knows its topics.
///
/// The queue clones events for subscribers that want only part of a publication, so put large events in an `Arc`.
///
/// # Correctness
/// - `topics` and `keys_in` visit the same values each time they are called on the same event.
/// - Neither they nor `Hash`, `Eq` and `Drop` of a topic call the queue: they run inside it.
pub trait Topics: Clone + Send + Sync + 'static {
    /// What subscribers subscribe to. A small `Copy` type keeps publishing cheap.
    type Topic: Hash + Eq + Clone + Send + Sync + 'static;

    /// Visits every topic of the event. Visiting a topic twice is harmless.
    fn topics(&self, visit: &mut dyn FnMut(Self::Topic));

    /// Visits the topics of all events of a publication, in order, each with the index of its event.
    ///
    /// Override it if topics are expensive to compute: it may leave out those that nobody wants. `is_wanted` says whether a subscriber has
    /// named a topic, so subscribers can name an additional one that stands for a whole family.
    fn topics_of_all(
        events: &[Self],
        is_wanted: &dyn Fn(Self::Topic) -> bool,
        visit: &mut dyn FnMut(usize, Self::Topic),
    ) {
        let _ = is_wanted;
        for (index, event) in events.iter().enumerate() {
            event.topics(&mut |topic| visit(index, topic));
        }
    }

    /// Visits the keys of the event in one dimension: none, one or several. By default, an event has no keys.
    ///
    /// The queue asks only for the dimensions that a [`Selector`](crate::Selector) of one of the event's topics names.
    fn keys_in(&self, dimension: usize, visit: &mut dyn FnMut(&[u8])) {
        let _ = (dimension, visit);
    }
}

/// The events that a subscriber wants.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TopicSet<T> {
    /// Every event, even one without topics.
    Everything,
    /// Events with at least one of these topics. An empty list matches no event.
    Of(Vec<T>),
}

impl<T> From<Vec<T>> for TopicSet<T> {
    fn from(topics: Vec<T>) -> Self {
        Self::Of(topics)
    }
}

impl<T, const N: usize> From<[T; N]> for TopicSet<T> {
    fn from(topics: [T; N]) -> Self {
        Self::Of(topics.into())
    }
}

impl<T> FromIterator<T> for TopicSet<T> {
    fn from_iter<I: IntoIterator<Item = T>>(topics: I) -> Self {
        Self::Of(topics.into_iter().collect())
    }
}
