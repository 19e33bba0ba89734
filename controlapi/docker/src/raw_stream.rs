//! The streams of `exec` and `attach`, which use a connection in both directions and without HTTP.
//!
//! Most clients ask for an upgrade, which hyper supports. The others get the status 200 from the engine, and then the same stream. hyper
//! cannot hand a connection over after that status, so the server takes it from hyper before any response, and the engine writes its own.

use std::future::pending;

use axum::http::Extensions;
use tokio::io::{self, AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::sync::mpsc;

/// An engine that has received a request, and needs the client's connection to answer it.
///
/// A server that can give up a connection adds an `mpsc::Sender<RawStream>` to the extensions of its requests. Once it has received a
/// stream, the request gets no response.
#[derive(Debug)]
pub struct RawStream {
    pub(crate) engine: UnixStream,
    /// The extensions of the request, which live as long as the stream.
    pub(crate) extensions: Extensions,
}

pub(crate) type Takeover = mpsc::Sender<RawStream>;

impl RawStream {
    /// Connects the client with the engine until the engine's output ends. `unread` is what the client has sent after its request.
    pub async fn relay(self, unread: &[u8], client: impl AsyncRead + AsyncWrite) {
        // An engine loses the input that arrives before it has answered.
        if self.engine.readable().await.is_ok() {
            tunnel(unread, client, self.engine).await;
        }
        drop(self.extensions);
    }
}

/// Copies both directions until the engine's output ends. The end of the input, or an engine that stops reading it, loses no output.
pub(crate) async fn tunnel(
    unread: &[u8],
    client: impl AsyncRead + AsyncWrite,
    engine: impl AsyncRead + AsyncWrite,
) {
    let (from_client, mut to_client) = io::split(client);
    let mut from_client = unread.chain(from_client);
    let (mut from_engine, mut to_engine) = io::split(engine);
    // Each side sees an error as the end of its connection.
    let input = async {
        let _ = io::copy(&mut from_client, &mut to_engine).await;
        let _ = to_engine.shutdown().await;
        // Closing a socket with unread input would reset the client's end.
        let _ = io::copy(&mut from_client, &mut io::sink()).await;
        pending::<()>().await;
    };
    tokio::select! {
        _ = io::copy(&mut from_engine, &mut to_client) => {}
        () = input => {}
    }
}
