//! Ends the streams of clients that have lost their permission, and refuses HTTP requests to a demoted manager.

use std::pin::Pin;
use std::task::{Context, Poll};

use controlapi::Refusal;
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use http_body::{Frame, SizeHint};
use hyper::header::CONTENT_TYPE;
use hyper::{Method, Response, StatusCode};
use serde_json::json;
use stated_manager::demotion::Demotion;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Bytes;

/// What a body yields.
type Part = Result<Frame<Bytes>, Status>;

/// A body that checks a permission before each part, and whenever a node may have lost its power.
pub(super) struct Revocable {
    /// `None` once the permission is gone.
    body: Option<Body>,
    /// Returns the last part if the permission is gone.
    end: Box<dyn Fn() -> Option<Part> + Send>,
    changes: BoxStream<'static, ()>,
}

impl Revocable {
    pub(super) fn wrap(
        body: Body,
        demotion: &Demotion,
        end: impl Fn() -> Option<Part> + Send + 'static,
    ) -> Body {
        Body::new(Self {
            body: Some(body),
            end: Box::new(end),
            changes: demotion.changes().fuse().boxed(),
        })
    }
}

impl http_body::Body for Revocable {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Part>> {
        let this = self.get_mut();
        let Some(body) = &mut this.body else {
            return Poll::Ready(None);
        };
        while this.changes.poll_next_unpin(context) == Poll::Ready(Some(())) {}
        // In this order, because a part may come from a state that is newer than an earlier check.
        let part = Pin::new(body).poll_frame(context);
        if !matches!(part, Poll::Ready(None))
            && let Some(last) = (this.end)()
        {
            this.body = None;
            return Poll::Ready(Some(last));
        }
        part
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map_or_default(Body::size_hint)
    }
}

/// Answers an HTTP request, unless this manager is demoted. A demotion also breaks off the response to a `GET`, which may be a stream.
pub(super) async fn unless_demoted(
    demotion: &Demotion,
    method: Method,
    answer: impl Future<Output = axum::response::Response>,
) -> Response<Body> {
    demotion.asked().await;
    if let Err(refusal) = demotion.check() {
        let text = json!({ "message": refusal.to_string() });
        let response = Response::builder()
            .status(StatusCode::SERVICE_UNAVAILABLE)
            .header(CONTENT_TYPE, "application/json")
            .body(Body::new(format!("{text}\n")));
        return response.expect("a response because its status and header are valid");
    }
    let response = answer.await.map(Body::new);
    if method != Method::GET {
        return response;
    }
    let own = demotion.clone();
    let end = move || Some(Err(Refusal::from(own.check().err()?).into()));
    response.map(|body| Revocable::wrap(body, demotion, end))
}
