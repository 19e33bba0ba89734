//! A client's connection: the layer between the accepted stream and HTTP/2.

mod authority;

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use controlapi_docker::RequestFilter;
use prost::bytes::BytesMut;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

use self::authority::AuthorityFilter;
use super::caller::{FromCaller, Origin};
use super::connection_permit::ConnectionPermit;

/// A stream without `:authority` headers, which `h2` may reject. Reading fails if the client does not send the HTTP/2 preface
/// in time.
#[derive(Debug)]
pub(super) struct Connection<S> {
    stream: S,
    filter: Filter,
    /// What the HTTP library has not read yet.
    filtered: BytesMut,
    /// Runs until the client has sent the HTTP/2 preface.
    preface_timeout: Option<Pin<Box<Sleep>>>,
    permit: ConnectionPermit,
}

/// Repairs what clients send and the HTTP library rejects.
#[derive(Debug)]
enum Filter {
    Http2(AuthorityFilter),
    Docker(RequestFilter),
    Done,
}

impl<S> Connection<S> {
    /// Returns a connection that waits at most `greeting` for the HTTP/2 preface.
    pub(super) fn new(stream: S, permit: ConnectionPermit, greeting: Duration) -> Self {
        Self {
            filter: Filter::Http2(AuthorityFilter::new()),
            preface_timeout: Some(Box::pin(sleep(greeting))),
            ..Self::unfiltered(stream, permit)
        }
    }

    /// Returns a connection for another protocol than HTTP.
    pub(super) fn unfiltered(stream: S, permit: ConnectionPermit) -> Self {
        Self {
            stream,
            filter: Filter::Done,
            filtered: BytesMut::new(),
            preface_timeout: None,
            permit,
        }
    }

    /// Returns a connection for HTTP/1.
    pub(super) fn for_http1(stream: S, permit: ConnectionPermit) -> Self {
        Self {
            filter: Filter::Docker(RequestFilter::default()),
            ..Self::unfiltered(stream, permit)
        }
    }

    pub(super) const fn stream(&self) -> &S {
        &self.stream
    }

    /// Returns whether the connection stays open. It closes if the server needs its permit or its memory for
    /// other clients.
    ///
    /// # Errors
    /// If the client has not sent the HTTP/2 preface in time.
    fn poll_open(&mut self, context: &mut Context<'_>) -> io::Result<bool> {
        if let Some(preface_timeout) = &mut self.preface_timeout
            && preface_timeout.as_mut().poll(context).is_ready()
        {
            let error = "the client did not send the HTTP/2 preface in time";
            return Err(io::Error::new(io::ErrorKind::TimedOut, error));
        }
        Ok(self.permit.poll_lost(context).is_pending())
    }

    /// Fails instead of waiting for a client that does not read, if the connection does not stay open. A client that delays TLS
    /// blocks even the first write.
    fn while_open<T>(
        &mut self,
        written: Poll<io::Result<T>>,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<T>> {
        if written.is_pending() && !self.poll_open(context)? {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        written
    }
}

impl<S> AsMut<S> for Connection<S> {
    fn as_mut(&mut self) -> &mut S {
        &mut self.stream
    }
}

impl<S: FromCaller> Connection<S> {
    pub(super) fn origin(&self) -> Origin {
        Origin {
            clients: self.permit.clients.clone(),
            client: self.permit.client.clone(),
            caller: self.stream.caller(),
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Connection<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if !this.poll_open(context)? {
            // To HTTP/2, this looks as if the client had closed the connection.
            return Poll::Ready(Ok(()));
        }
        while this.filtered.is_empty() {
            let before = buffer.filled().len();
            ready!(Pin::new(&mut this.stream).poll_read(context, buffer))?;
            let read = &buffer.filled()[before..];
            match &mut this.filter {
                _ if read.is_empty() => return Poll::Ready(Ok(())),
                Filter::Done => return Poll::Ready(Ok(())),
                Filter::Docker(filter) => filter.filter(read, &mut this.filtered),
                Filter::Http2(filter) => {
                    let filtered = filter.filter(read, &mut this.filtered);
                    filtered.map_err(|malformed| {
                        io::Error::new(io::ErrorKind::InvalidData, malformed)
                    })?;
                    if filter.has_preface() {
                        this.preface_timeout = None;
                    }
                }
            }
            buffer.set_filled(before);
        }
        let bytes = this.filtered.len().min(buffer.remaining());
        buffer.put_slice(&this.filtered.split_to(bytes));
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Connection<S> {
    fn poll_write(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = Pin::new(&mut this.stream).poll_write(context, bytes);
        this.while_open(written, context)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let written = Pin::new(&mut this.stream).poll_write_vectored(context, slices);
        this.while_open(written, context)
    }

    fn is_write_vectored(&self) -> bool {
        // `h2` asks once before the preface. After a yes, it would make a system call for each response of 256 bytes or more. After a no,
        // it collects those up to 1 KiB. Larger frames still avoid a copy, because each write asks again.
        self.preface_timeout.is_none() && self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let flushed = Pin::new(&mut this.stream).poll_flush(context);
        this.while_open(flushed, context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let shut_down = Pin::new(&mut this.stream).poll_shutdown(context);
        this.while_open(shut_down, context)
    }
}
