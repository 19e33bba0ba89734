//! Runs scans and large encodings outside of tokio's workers, so that other requests and heartbeats go on.

use std::num::NonZero;
use std::sync::{Arc, LazyLock};
use std::thread::available_parallelism;

use axum::http::StatusCode;
use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use crate::error::HttpError;

static PROCESSORS: LazyLock<usize> =
    LazyLock::new(|| available_parallelism().map_or(1, NonZero::get));

/// The threads of a feed's streams. One transaction wakes all streams, and a thread for each would starve those of tokio and of the log.
#[derive(Clone)]
pub(crate) struct Encoders(Arc<Semaphore>);

impl Encoders {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(*PROCESSORS)))
    }

    /// Like [`blocking`], but waits for its turn.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
    ) -> Result<T, HttpError> {
        let _turn = self.0.acquire().await;
        blocking(work).await
    }
}

/// Runs a scan outside of tokio's workers, because a filter may read a whole table for one page.
pub(crate) async fn blocking<T: Send + 'static>(
    scan: impl FnOnce() -> Result<T, HttpError> + Send + 'static,
) -> Result<T, HttpError> {
    let failed = |_| HttpError::new(StatusCode::INTERNAL_SERVER_ERROR, "the query has panicked");
    spawn_blocking(scan).await.map_err(failed)?
}
