//! Receives the bodies of requests about the cluster, within limits of size, memory and time.

use std::error::Error as _;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes, HttpBody as _, to_bytes};
use axum::http::StatusCode;
use http_body_util::{BodyExt as _, LengthLimitError};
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
            _ => {
                // Most clients read the answer only once they have sent everything.
                tokio::spawn(timeout(self.time, discard(body)));
                return Err(too_large());
            }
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

async fn discard(mut body: Body) {
    while let Some(Ok(_)) = body.frame().await {}
}
