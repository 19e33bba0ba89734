//! Streams of messages that a task produces.

use std::pin::Pin;

use controlapi::{NodeRefusal, Refusal};
use futures_util::FutureExt as _;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};
use tonic::{Response, Status};

/// The messages of a response.
pub(crate) type Messages<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// Sends the messages of a response.
///
/// They are boxed, because a channel allocates places for 32 of them: 9 KiB for each session, although there is hardly ever a message.
pub(crate) struct Sender<T>(mpsc::Sender<Box<Result<T, Status>>>);

/// The client has disconnected.
#[derive(Debug)]
pub(crate) struct Disconnected;

impl<T> Sender<T> {
    /// Sends a message, once the channel has room.
    pub(crate) async fn send(&self, message: T) -> Result<(), Disconnected> {
        let sent = self.0.send(Box::new(Ok(message))).await;
        sent.map_err(|_| Disconnected)
    }

    /// Sends a message or the final error from outside of async code.
    pub(crate) fn blocking_send(&self, message: Result<T, Status>) -> Result<(), Disconnected> {
        let sent = self.0.blocking_send(Box::new(message));
        sent.map_err(|_| Disconnected)
    }

    /// Waits until the client disconnects.
    pub(crate) async fn closed(&self) {
        self.0.closed().await;
    }
}

impl<T> Clone for Sender<T> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

/// Returns a sender and the response stream that it feeds. The channel holds one message.
pub(crate) fn channel<T: Send + 'static>() -> (Sender<T>, Messages<T>) {
    let (sender, receiver) = mpsc::channel(1);
    let messages = ReceiverStream::new(receiver).map(|message: Box<_>| *message);
    (Sender(sender), Box::pin(messages))
}

/// How a stream ends.
#[derive(Debug)]
pub(crate) enum End {
    /// The client has received everything.
    Complete,
    /// The client gets an error.
    Failed(Status),
}

impl From<NodeRefusal> for End {
    fn from(refusal: NodeRefusal) -> Self {
        Self::Failed(Refusal::from(refusal).into())
    }
}

/// Starts `work`, and returns the messages that it sends. It is dropped when the client disconnects.
pub(crate) fn messages<T, W>(work: impl FnOnce(Sender<T>) -> W) -> Response<Messages<T>>
where
    T: Send + 'static,
    W: Future<Output = End> + Send + 'static,
{
    let (sender, messages) = channel();
    let work = work(sender.clone());
    tokio::spawn(
        async move {
            tokio::select! {
                end = work => if let End::Failed(status) = end {
                    // Fails if the client has disconnected.
                    let _ = sender.0.send(Box::new(Err(status))).await;
                },
                () = sender.closed() => {}
            }
        }
        .boxed(),
    );
    Response::new(messages)
}
