//! A subscription as an async stream. It needs no executor: the publisher wakes the task.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_core::Stream;
use futures_core::stream::FusedStream;

use crate::{Batch, Position, RecvError, Subscriber, Topics};

/// The publications of a subscription: see [`Subscriber::into_stream`].
#[derive(Debug)]
#[must_use = "streams do nothing unless polled, and dropping this one unsubscribes"]
pub struct SubscriberStream<E: Topics> {
    /// `None` after the end.
    subscriber: Option<Subscriber<E>>,
}

impl<E: Topics> Subscriber<E> {
    /// Converts the subscription into a stream. When the subscription ends, the stream yields the error as its last item;
    /// if the queue was closed, it just ends.
    ///
    /// # Cancel safety
    /// A publication that the stream has not yielded stays buffered, so dropping a pending `next` loses nothing.
    pub fn into_stream(self) -> SubscriberStream<E> {
        SubscriberStream {
            subscriber: Some(self),
        }
    }
}

impl<E: Topics> SubscriberStream<E> {
    /// Returns [`Subscriber::progress`], or `None` if the stream has ended.
    #[must_use]
    pub fn progress(&self) -> Option<Position> {
        self.subscriber.as_ref()?.progress()
    }

    /// Returns the subscription, unless the stream has ended.
    #[must_use]
    pub fn into_inner(self) -> Option<Subscriber<E>> {
        self.subscriber
    }
}

impl<E: Topics> Unpin for SubscriberStream<E> {}

impl<E: Topics> Stream for SubscriberStream<E> {
    type Item = Result<Batch<E>, RecvError>;

    fn poll_next(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let stream = self.get_mut();
        let Some(subscriber) = &stream.subscriber else {
            return Poll::Ready(None);
        };
        match ready!(subscriber.poll_recv(context)) {
            Ok(batch) => Poll::Ready(Some(Ok(batch))),
            Err(reason) => {
                stream.subscriber = None;
                Poll::Ready((reason != RecvError::Closed).then_some(Err(reason)))
            }
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.subscriber.as_ref().map_or(0, Subscriber::len), None)
    }
}

impl<E: Topics> FusedStream for SubscriberStream<E> {
    fn is_terminated(&self) -> bool {
        self.subscriber.is_none()
    }
}
