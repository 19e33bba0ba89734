//! What a subscriber receives: its part of one publication.

use std::ops::Deref;
use std::slice;
use std::sync::Arc;

use crate::Position;

/// The events of one publication that match a subscription, in order. The end of the batch is the commit marker.
///
/// A batch is empty only if it is a [bookmark](crate::Options::bookmarks_every), or comes from
/// [`Queue::deliver_to_all`](crate::Queue::deliver_to_all). Subscribers share the events: cloning a batch copies none of them.
#[derive(Debug, PartialEq, Eq)]
pub struct Batch<E> {
    /// The position of the publication.
    pub at: Position,
    /// The events.
    pub events: Arc<[E]>,
}

impl<E> Clone for Batch<E> {
    fn clone(&self) -> Self {
        Self {
            at: self.at,
            events: Arc::clone(&self.events),
        }
    }
}

impl<E> Deref for Batch<E> {
    type Target = [E];

    fn deref(&self) -> &[E] {
        &self.events
    }
}

impl<'a, E> IntoIterator for &'a Batch<E> {
    type Item = &'a E;
    type IntoIter = slice::Iter<'a, E>;

    fn into_iter(self) -> Self::IntoIter {
        self.events.iter()
    }
}

/// The subscribers that must receive a batch of a publication.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Audience {
    /// Those with a matching event. An empty batch is a bookmark, which a later batch may replace.
    Matching,
    /// All of them. An empty batch is kept like any other.
    All,
}
