//! A connection that hyper uses, while the server watches for the end of its client.
//!
//! A client may close its sending half and still wait for the response. So hyper must ignore the end of the input, and then notices a
//! client that is gone only when it writes. A quiet stream of events or logs would keep its connection for ever.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::UnixStream;
use tokio::time::sleep;

use crate::connection::Connection;

/// How often to look for the client. To be notified instead, each connection would need a second open file.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// Clones refer to the same connection.
#[derive(Clone)]
pub(super) struct SharedConnection(Arc<Mutex<Connection<UnixStream>>>);

impl SharedConnection {
    pub(super) fn new(connection: Connection<UnixStream>) -> Self {
        Self(Arc::new(Mutex::new(connection)))
    }

    /// Returns once the client can receive nothing any more.
    pub(super) async fn abandoned(self) {
        loop {
            sleep(CHECK_EVERY).await;
            let written = self.lock().stream().try_write(&[]);
            if written.is_err_and(|error| error.kind() != io::ErrorKind::WouldBlock) {
                return;
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, Connection<UnixStream>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl AsyncRead for SharedConnection {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_read(context, buffer)
    }
}

impl AsyncWrite for SharedConnection {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.lock()).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut *self.lock()).poll_write_vectored(context, slices)
    }

    fn is_write_vectored(&self) -> bool {
        self.lock().is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.lock()).poll_shutdown(context)
    }
}
