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
    /// Blocks this thread until the result is there. In async code, await the request instead.
    ///
    /// # Errors
    /// If the request failed.
    pub fn wait(self) -> Result<T, RequestError> {
        // A task of tokio that has used up its budget would otherwise never see the result.
        pollster::block_on(tokio::task::coop::unconstrained(self))
    }
}

impl<T> Future for Request<T> {
    type Output = Result<T, RequestError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let result = Pin::new(&mut self.0).poll(context);
        result.map(|result| result.unwrap_or(Err(RequestError::Stopped)))
    }
}
