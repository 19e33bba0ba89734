//! Sorts the requests of a connection. A short write stays in the connection's task, and each other request gets a task of its own.

use std::mem::{replace, take};
use std::panic::AssertUnwindSafe;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http_body::{Body as _, Frame};
use hyper::body::Incoming;
use hyper::rt::Executor;
use tokio::sync::oneshot;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::Request;

use crate::requests::HEADER_BYTES;

/// The methods that write one object, by the beginning of their path.
const WRITES: [&str; 3] = [
    "/docker.swarmkit.v1.Control/Create",
    "/docker.swarmkit.v1.Control/Remove",
    "/docker.swarmkit.v1.Control/Update",
];

/// The executor of one connection. It holds the short writes that hyper has just accepted; clones share them.
#[derive(Clone, Default)]
pub(super) struct RequestSorter(Arc<Mutex<Arrived>>);

#[derive(Default)]
struct Arrived {
    /// Whether the newest request is a short write. hyper hands a request to the executor right after it has called the service.
    is_short: bool,
    /// Ends the newest request, if it is a forwarded stream.
    closed: Option<oneshot::Receiver<()>>,
    writes: Vec<BoxFuture<'static, ()>>,
}

impl RequestSorter {
    /// Decides where a request runs. A write is short if its message has already arrived, in a single frame.
    pub(super) fn sort(&self, mut request: Request<Incoming>) -> Request<Body> {
        let path = request.uri().path();
        if !WRITES.iter().any(|start| path.starts_with(start)) {
            return request.map(Body::new);
        }
        let body = Pin::new(request.body_mut());
        let first = body.poll_frame(&mut Context::from_waker(Waker::noop()));
        if let Poll::Ready(Some(Ok(part))) = &first {
            self.lock().is_short = part.data_ref().is_some_and(|data| is_whole(data));
        }
        request.map(|rest| Body::new(Peeked { first, rest }))
    }

    /// Resets the stream of the next request once `closed` gets a message. Its body could not do that: hyper does not poll the body while
    /// the client does not read.
    pub(super) fn end_next_on(&self, closed: oneshot::Receiver<()>) {
        self.lock().closed = Some(closed);
    }

    /// Returns the short writes that have arrived since the last call.
    pub(super) fn take(&self) -> Vec<BoxFuture<'static, ()>> {
        take(&mut self.lock().writes)
    }

    fn lock(&self) -> MutexGuard<'_, Arrived> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Whether these bytes contain all of the message that they begin with.
fn is_whole(bytes: &[u8]) -> bool {
    let parts = bytes.split_first_chunk::<HEADER_BYTES>();
    parts.is_some_and(|(&[_, length @ ..], rest)| rest.len() >= u32::from_be_bytes(length) as usize)
}

impl<F: Future<Output = ()> + Send + 'static> Executor<F> for RequestSorter {
    fn execute(&self, request: F) {
        let mut arrived = self.lock();
        if take(&mut arrived.is_short) {
            // A panic ends only its own request, as it does in a task.
            let request = AssertUnwindSafe(request).catch_unwind();
            arrived.writes.push(request.map(drop).boxed());
        } else if let Some(closed) = arrived.closed.take() {
            let request = request.boxed();
            tokio::spawn(async move {
                tokio::select! {
                    () = request => {}
                    Ok(()) = closed => {}
                }
            });
        } else {
            tokio::spawn(request);
        }
    }
}

/// A body whose first part was polled in advance.
struct Peeked {
    /// `Pending` if there was no part, and after it was returned.
    first: Poll<Option<hyper::Result<Frame<Bytes>>>>,
    rest: Incoming,
}

impl http_body::Body for Peeked {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        match replace(&mut self.first, Poll::Pending) {
            Poll::Pending => Pin::new(&mut self.rest).poll_frame(context),
            first @ Poll::Ready(_) => first,
        }
    }

    fn is_end_stream(&self) -> bool {
        self.first.is_pending() && self.rest.is_end_stream()
    }
}

#[cfg(test)]
mod tests {

    use hyper::server::conn::http2::Builder;
    use hyper::service::service_fn;
    use hyper_util::rt::TokioIo;
    use tokio::sync::mpsc;
    use tonic::codegen::http::Response;

    use super::*;

    // On one thread, the server reads only after the client has sent all frames of a request.
    #[tokio::test]
    async fn only_a_write_that_has_arrived_stays_with_the_connection() {
        let (client, server) = tokio::io::duplex(1 << 16);
        let (sorter, (called, mut calls)) = (RequestSorter::default(), mpsc::unbounded_channel());
        let sorting = sorter.clone();
        let service = service_fn(move |request| {
            called.send(sorting.sort(request)).unwrap();
            std::future::pending::<Result<Response<Body>, !>>()
        });
        let serving = Builder::new(sorter.clone()).serve_connection(TokioIo::new(server), service);
        tokio::spawn(serving);
        let (mut client, connection) = h2::client::handshake(client).await.unwrap();
        tokio::spawn(connection);
        let whole: &[u8] = &[0, 0, 0, 0, 2, 8, 1];
        for (method, bytes, is_short) in [
            ("CreateConfig", whole, true),
            ("ListConfigs", whole, false),
            ("RemoveConfig", whole, true),
            ("UpdateConfig", &whole[..6], false),
            ("UpdateConfig", &whole[..3], false),
        ] {
            let request = Request::post(format!("http://host/docker.swarmkit.v1.Control/{method}"));
            let (_response, mut body) = client
                .send_request(request.body(()).unwrap(), false)
                .unwrap();
            body.send_data(bytes.into(), false).unwrap();
            let mut received = calls.recv().await.unwrap().into_body();
            assert_eq!(sorter.take().len(), usize::from(is_short), "{method}");
            let first = http_body_util::BodyExt::frame(&mut received).await.unwrap();
            assert_eq!(first.unwrap().into_data().unwrap(), bytes, "{method}");
        }
    }
}
