//! Receives the bodies of requests about the cluster, within limits of size, memory and time.

use std::error::Error as _;
use std::mem;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody, to_bytes};
use axum::http::StatusCode;
use futures_util::FutureExt as _;
use http_body_util::{BodyExt as _, LengthLimitError};
use hyper::body::{Frame, SizeHint};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::error::{Error, Result};

/// Maximum size of a body, as for gRPC.
const BYTES_MAX: u32 = 4 << 20;
/// Bodies up to this size never wait for memory.
const SMALL_BYTES_MAX: u32 = 64 << 10;

/// Limits on the bodies of all requests together.
#[derive(Clone, Debug)]
pub struct BodyLimits {
    memory: Arc<Semaphore>,
    time: Duration,
}

impl BodyLimits {
    /// Lets bodies above 64 KiB take this many bytes together, and gives each body this time to arrive.
    #[must_use]
    pub fn new(bytes: usize, time: Duration) -> Self {
        let bytes = bytes.clamp(BYTES_MAX as usize, Semaphore::MAX_PERMITS);
        Self {
            memory: Arc::new(Semaphore::new(bytes)),
            time,
        }
    }

    /// Lets the client finish sending a body that is not needed. It would otherwise see a broken pipe instead of the answer.
    pub(crate) fn drain_on_drop(&self, body: Body) -> Body {
        Body::new(Drained {
            body,
            time: self.time,
        })
    }

    /// Returns a whole body, and its share of the memory.
    pub(crate) async fn receive(
        &self,
        body: Body,
    ) -> Result<(Bytes, Option<OwnedSemaphorePermit>)> {
        let too_large = || {
            Error::new(
                StatusCode::PAYLOAD_TOO_LARGE,
                format!("the request is too large; the limit is {BYTES_MAX} bytes"),
            )
        };
        let memory = match body
            .size_hint()
            .exact()
            .map_or(Ok(BYTES_MAX), u32::try_from)
        {
            Ok(..=SMALL_BYTES_MAX) => None,
            Ok(bytes) if bytes <= BYTES_MAX => Arc::clone(&self.memory)
                .acquire_many_owned(bytes)
                .await
                .ok(),
            _ => return Err(too_large()),
        };
        match timeout(self.time, to_bytes(body, BYTES_MAX as usize)).await {
            Ok(Ok(bytes)) if bytes.is_empty() => {
                Err(Error::invalid("got EOF while reading request body"))
            }
            Ok(Ok(bytes)) => Ok((bytes, memory)),
            Ok(Err(error))
                if error
                    .source()
                    .is_some_and(<dyn std::error::Error>::is::<LengthLimitError>) =>
            {
                Err(too_large())
            }
            Ok(Err(error)) => Err(Error::invalid(format!("cannot read the request: {error}"))),
            Err(_) => Err(Error::new(
                StatusCode::REQUEST_TIMEOUT,
                format!(
                    "the request has not arrived within {:?}; send it again",
                    self.time
                ),
            )),
        }
    }
}

/// A body whose rest is read and discarded after it is dropped.
struct Drained {
    body: Body,
    time: Duration,
}

impl HttpBody for Drained {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<std::result::Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Drained {
    fn drop(&mut self) {
        if !self.is_end_stream()
            && let Ok(runtime) = Handle::try_current()
        {
            let (mut body, time) = (mem::take(&mut self.body), self.time);
            let discard = async move { while let Some(Ok(_)) = body.frame().await {} };
            runtime.spawn(async move { drop(timeout(time, discard).await) }.boxed());
        }
    }
}
