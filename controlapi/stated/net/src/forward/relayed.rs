//! The leader's response on its way to the client.

use std::error::Error as _;
use std::future::ready;
use std::iter::successors;
use std::mem::replace;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use controlapi::Refusal;
use http_body::{Body as _, Frame};
use http_body_util::{BodyExt as _, Full};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::{HeaderMap, Response};

const CANCELLED: &str = "the leader has ended this stream, because its unread messages took the memory of other clients; open it again, and keep reading it";

/// The body of a response from the leader.
///
/// It always ends with a status, also if the connection to the leader breaks. An error would break the client's stream without a reason.
/// It passes only whole messages on, because a client ignores a status that follows half of one.
pub(super) struct Relayed {
    /// `None` once the status is sent.
    body: Option<Body>,
    /// The beginning of the next message.
    held: Vec<u8>,
    leader: String,
    /// Counts towards the requests of its connection.
    _in_use: Arc<()>,
}

impl Relayed {
    /// Returns the response for the client.
    ///
    /// Headers with a status are the whole response ("Trailers-Only" in gRPC over HTTP/2). Most gRPC libraries ignore that status unless
    /// the same frame ends the stream.
    pub(super) fn response(
        response: Response<Body>,
        leader: String,
        in_use: Arc<()>,
    ) -> Response<Body> {
        let has_status = response.headers().contains_key(Status::GRPC_STATUS);
        response.map(|body| {
            Body::new(Self {
                body: (!has_status).then_some(body),
                held: Vec::new(),
                leader,
                _in_use: in_use,
            })
        })
    }
}

/// Reads a response of one message to its end. If its client does not read it, it then counts against that client on this member, and not
/// against this member on the leader.
pub(super) async fn read_ahead(response: Response<Body>) -> Response<Body> {
    if response.body().is_end_stream() {
        return response;
    }
    let (head, body) = response.into_parts();
    let whole = match body.collect().await {
        Ok(whole) => whole,
        Err(status) => return status.into_http(),
    };
    let trailers = ready(whole.trailers().cloned().map(Ok));
    let body = Full::new(whole.to_bytes()).with_trailers(trailers);
    Response::from_parts(head, Body::new(body))
}

impl http_body::Body for Relayed {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let Some(body) = &mut this.body else {
            return Poll::Ready(None);
        };
        let lost = |why: &str| {
            let (leader, why) = (this.leader.clone(), why.to_owned());
            Status::from(Refusal::LeaderLost { leader, why })
        };
        let status = loop {
            match ready!(Pin::new(&mut *body).poll_frame(context)) {
                Some(Ok(ref frame)) if let Some(data) = frame.data_ref() => {
                    this.held.extend_from_slice(data);
                    let end = end_of_whole_messages(&this.held);
                    if end > 0 {
                        let rest = this.held.split_off(end);
                        let mut whole = replace(&mut this.held, rest);
                        // Only the length counts towards the limit for unread responses.
                        whole.shrink_to_fit();
                        return Poll::Ready(Some(Ok(Frame::data(whole.into()))));
                    }
                }
                Some(Ok(trailers)) if this.held.is_empty() => {
                    this.body = None;
                    return Poll::Ready(Some(Ok(trailers)));
                }
                Some(Ok(_)) => break lost("its response ended within a message"),
                Some(Err(error)) if was_cancelled(&error) => break Status::unavailable(CANCELLED),
                Some(Err(error)) => break lost(error.message()),
                None => break lost("its response ended without a status"),
            }
        };
        this.body = None;
        let mut trailers = HeaderMap::new();
        let added = status.add_header(&mut trailers);
        Poll::Ready(Some(added.map(|()| Frame::trailers(trailers))))
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_none()
    }
}

/// Returns the number of bytes in whole messages. In gRPC, each begins with a flag and its length.
fn end_of_whole_messages(bytes: &[u8]) -> usize {
    let mut rest = bytes;
    while let Some((&[_flag, length @ ..], after)) = rest.split_first_chunk::<5>()
        && let Some(next) = after.get(u32::from_be_bytes(length) as usize..)
    {
        rest = next;
    }
    bytes.len() - rest.len()
}

/// Whether the leader has reset a stream in the middle of its response. It does so only to free memory.
fn was_cancelled(error: &Status) -> bool {
    let causes = successors(error.source(), |&error| error.source());
    causes
        .filter_map(|cause| cause.downcast_ref::<h2::Error>())
        .any(|error| error.is_remote() && error.reason() == Some(h2::Reason::CANCEL))
}

#[cfg(test)]
mod tests {
    use http_body_util::StreamBody;

    use super::*;

    /// Regression: the status followed half a message, so clients reported `Internal` instead.
    #[tokio::test]
    async fn a_response_that_breaks_off_ends_with_a_status_after_its_whole_messages() {
        let sent = b"\0\0\0\0\0\0\0\0\0\x03abc\0\0\0\0\x01d";
        let cases = (0..=sent.len()).flat_map(|cut| [(cut, 1), (cut, 4), (cut, 99)]);
        for (cut, frame_bytes) in cases {
            for end in [None, Some(Err(Status::unknown("reset")))] {
                let frames = sent[..cut].chunks(frame_bytes);
                let frames = frames
                    .map(|part| Ok(Frame::data(Bytes::from_static(part))))
                    .chain(end);
                let body = Body::new(StreamBody::new(tokio_stream::iter(frames)));
                let relayed =
                    Relayed::response(Response::new(body), "m1:2377".to_owned(), Arc::default());
                let received = relayed.into_body().collect().await.unwrap();
                let status = Status::from_header_map(received.trailers().unwrap()).unwrap();
                assert!(status.message().contains("m1:2377"), "{status}");
                let whole = [19, 13, 5, 0].into_iter().find(|end| *end <= cut).unwrap();
                assert_eq!(received.to_bytes(), sent[..whole], "cut after {cut} bytes");
            }
        }
    }
}
