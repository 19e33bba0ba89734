//! A gRPC client for unix sockets, directly on `h2`. It leaves more processor time to the servers than that of tonic.

use std::error::Error;
use std::io;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};

use h2::RecvStream;
use h2::client::{Builder, SendRequest};
use prost::Message;
use prost::bytes::{BufMut as _, Bytes};
use tokio::io::{AsyncWrite, join};
use tokio::net::UnixStream;
use tokio::net::unix::OwnedWriteHalf;
use tonic::Status;
use tonic::codegen::http::header::{CONTENT_TYPE, TE};
use tonic::codegen::http::{HeaderValue, Request, Response, Uri};

pub(crate) type Failure = Box<dyn Error + Send + Sync>;

/// A flag and the length precede each message.
const HEADER_BYTES: usize = 5;
/// Bytes that the server may send before the client reads them.
const WINDOW: u32 = 16 << 20;

/// A connection. Clones share it.
#[derive(Clone)]
pub(crate) struct Socket(SendRequest<Bytes>);

impl Socket {
    pub(crate) async fn connect(path: &Path) -> Result<Self, Failure> {
        let (reads, writes) = UnixStream::connect(path).await?.into_split();
        let stream = join(reads, Unvectored(writes));
        let mut builder = Builder::new();
        let handshake = builder
            .initial_connection_window_size(WINDOW)
            .handshake(stream);
        let (requests, connection) = handshake.await?;
        tokio::spawn(connection);
        Ok(Self(requests))
    }

    async fn send(
        &mut self,
        method: Uri,
        message: impl Message,
    ) -> Result<Response<RecvStream>, Failure> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + message.encoded_len());
        bytes.put_u8(0);
        bytes.put_u32(message.encoded_len().try_into()?);
        message.encode(&mut bytes)?;
        let request = Request::post(method)
            .header(CONTENT_TYPE, HeaderValue::from_static("application/grpc"))
            .header(TE, HeaderValue::from_static("trailers"));
        std::future::poll_fn(|context| self.0.poll_ready(context)).await?;
        let (response, mut sent) = self.0.send_request(request.body(())?, false)?;
        sent.send_data(bytes.into(), true)?;
        Ok(response.await?)
    }

    /// Opens a stream of responses, and waits for the first. The stream stays open until it is dropped.
    pub(crate) async fn open(
        &mut self,
        method: Uri,
        message: impl Message,
    ) -> Result<RecvStream, Failure> {
        let (head, mut body) = self.send(method, message).await?.into_parts();
        let refused = || format!("the stream was refused: {:?}", head.headers);
        body.data().await.ok_or_else(refused)??;
        Ok(body)
    }

    /// Calls a method, and returns the encoded response.
    pub(crate) async fn call(
        &mut self,
        method: Uri,
        message: impl Message,
    ) -> Result<Bytes, Failure> {
        let (head, mut body) = self.send(method, message).await?.into_parts();
        let mut received = Vec::new();
        while let Some(part) = body.data().await.transpose()? {
            body.flow_control().release_capacity(part.len())?;
            received.extend_from_slice(&part);
        }
        let trailers = body.trailers().await?.unwrap_or(head.headers);
        if trailers
            .get(Status::GRPC_STATUS)
            .is_none_or(|code| code != "0")
        {
            return Err(format!("the call has failed: {trailers:?}").into());
        }
        Ok(Bytes::from(received).slice(HEADER_BYTES..))
    }
}

/// A socket without vectored writes. `h2` then sends small requests together, as the clients of Go do, and not each by a system call.
struct Unvectored(OwnedWriteHalf);

impl AsyncWrite for Unvectored {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0).poll_shutdown(context)
    }
}
