//! A request that can be sent again if nobody has handled it.

use http_body_util::{BodyExt as _, Full};
use prost::bytes::BytesMut;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::Request;
use tonic::codegen::http::request::Parts;

use super::lane::Lane;
use crate::caller::Caller;
use crate::requests::{HEADER_BYTES, is_stream};
use crate::swarmkit_errors::{REQUEST_BYTES_MAX, SMALL_BYTES_MAX};

/// The service that needs no certificate. Its clients must not take the memory for large requests.
const NODE_CA: &str = "/docker.swarmkit.v1.NodeCA/";

/// A request, and what is left to send of its body.
pub(super) struct Sendable {
    head: Parts,
    body: Kept,
    pub(super) caller: Caller,
}

enum Kept {
    /// The only message. Requests of one message are kept until they are handled.
    Message(Bytes),
    /// A stream, which can be sent only once. `None` after that.
    Stream(Option<Body>),
}

impl Sendable {
    pub(super) fn new(request: Request<Body>, caller: Caller) -> Self {
        let (head, body) = request.into_parts();
        let body = Kept::Stream(Some(body));
        Self { head, body, caller }
    }

    /// Waits for the message of the request and keeps it, unless the request is a stream.
    ///
    /// # Errors
    /// If the message does not arrive.
    pub(super) async fn receive(&mut self) -> Result<(), Status> {
        let path = self.head.uri.path();
        let body = match &mut self.body {
            Kept::Stream(Some(body)) if !is_stream(path) => body,
            _ => return Ok(()),
        };
        let bytes_max = if path.starts_with(NODE_CA) {
            SMALL_BYTES_MAX
        } else {
            REQUEST_BYTES_MAX
        };
        let mut message = BytesMut::new();
        while let Some(part) = body.frame().await.transpose()? {
            message.extend_from_slice(part.data_ref().map_or(&[], |part| part));
            if let Some(&[_, length @ ..]) = message.first_chunk::<HEADER_BYTES>() {
                let length = u32::from_be_bytes(length) as usize;
                // The decoder rejects a larger message after reading its length.
                if length > bytes_max {
                    break;
                }
                // Only the first message counts towards the limits on memory, and no handler reads a second one.
                message.truncate(HEADER_BYTES + length);
            }
        }
        self.body = Kept::Message(message.freeze());
        Ok(())
    }

    pub(super) fn path(&self) -> &str {
        self.head.uri.path()
    }

    pub(super) fn lane(&self) -> Lane {
        let bytes = match &self.body {
            Kept::Message(message) => message.len(),
            Kept::Stream(_) => 0,
        };
        Lane::of(self.head.uri.path(), bytes)
    }

    /// Whether the request has not been sent, or can be sent again.
    pub(super) const fn can_be_sent(&self) -> bool {
        !matches!(self.body, Kept::Stream(None))
    }

    /// Returns the request. The body of a stream is empty if it was returned before.
    pub(super) fn next(&mut self) -> Request<Body> {
        let body = match &mut self.body {
            Kept::Message(message) => Body::new(Full::new(message.clone())),
            Kept::Stream(stream) => stream.take().unwrap_or_default(),
        };
        Request::from_parts(self.head.clone(), body)
    }
}
