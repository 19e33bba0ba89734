//! The leader's response on its way to the client.

use std::error::Error as _;
use std::future::ready;
use std::iter::successors;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use control_core::Refusal;
use http_body::{Body as _, Frame};
use http_body_util::{BodyExt as _, Full};
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;
use tonic::codegen::http::{HeaderMap, Response};

/// The body of a response from the leader.
///
/// It always ends with a status, also if the connection to the leader breaks. An error would break the client's stream without a reason.
pub(super) struct Relayed {
    /// `None` once the status is sent.
    body: Option<Body>,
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
        let status = match ready!(Pin::new(body).poll_frame(context)) {
            Some(Ok(frame)) => {
                if frame.is_trailers() {
                    this.body = None;
                }
                return Poll::Ready(Some(Ok(frame)));
            }
            Some(Err(error)) if was_cancelled(&error) => Status::unavailable(
                "the leader has ended this stream, because its unread messages took the memory of other clients; open it again, and keep reading it",
            ),
            Some(Err(error)) => lost(error.message()),
            None => lost("its response ended without a status"),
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

    #[tokio::test]
    async fn a_response_that_breaks_off_ends_with_a_status() {
        for end in [None, Some(Err(Status::unknown("reset")))] {
            let frames = [Ok(Frame::data(Bytes::from_static(&[0; 5])))]
                .into_iter()
                .chain(end);
            let body = Body::new(StreamBody::new(tokio_stream::iter(frames)));
            let relayed =
                Relayed::response(Response::new(body), "m1:2377".to_owned(), Arc::default());
            let received = relayed.into_body().collect().await.unwrap();
            let status = Status::from_header_map(received.trailers().unwrap()).unwrap();
            assert!(status.message().contains("m1:2377"), "{status}");
        }
    }
}
