//! A request to a running member.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use proposer::RequestError;
use tokio::sync::oneshot;

/// The result of a request, once there is one. Wait for it with [`wait`](Request::wait), or await it in any executor.
///
/// Dropping it does not cancel the request.
#[derive(Debug)]
#[must_use = "the request may fail"]
pub struct Request<T>(pub(crate) oneshot::Receiver<Result<T, RequestError>>);

impl<T> Request<T> {
    /// Waits for the result.
    ///
    /// # Errors
    /// If the request failed.
    ///
    /// # Panics
    /// In an asynchronous task of tokio. Await the request there.
    pub fn wait(self) -> Result<T, RequestError> {
        let result = self.0.blocking_recv();
        result.unwrap_or(Err(RequestError::Stopped))
    }
}

impl<T> Future for Request<T> {
    type Output = Result<T, RequestError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = Pin::new(&mut self.0).poll(context);
        result.map(|result| result.unwrap_or(Err(RequestError::Stopped)))
    }
}
