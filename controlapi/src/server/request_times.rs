//! Measures how long requests take, by method and result.

use std::task::{Context, Poll};
use std::time::Instant;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tonic::{Code, Status};
use tower::{Layer, Service};

/// Returns a histogram for durations from 0.1 ms to 26 s.
pub(super) fn new_histogram() -> Histogram {
    Histogram::new(exponential_buckets(1e-4, 4.0, 10))
}

/// The times of all requests. Clones share them.
#[derive(Clone, Debug)]
pub(super) struct RequestTimes(Family<Labels, Histogram>);

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    method: String,
    code: String,
}

impl RequestTimes {
    pub(super) fn new() -> Self {
        Self(Family::new_with_constructor(new_histogram))
    }

    pub(super) fn register(&self, registry: &mut Registry) {
        let help = "Time until the response, or the first part of a stream, in seconds";
        registry.register("request_duration_seconds", help, self.0.clone());
    }

    fn add<B>(&self, path: String, response: &Response<B>, begun: Instant) {
        // A successful response has its status after the body.
        let status = Status::from_header_map(response.headers());
        let code = status.map_or(Code::Ok, |status| status.code());
        // Clients can invent any number of methods.
        let method = if code == Code::Unimplemented {
            "unknown".to_owned()
        } else {
            path
        };
        let code = format!("{code:?}");
        let time = begun.elapsed().as_secs_f64();
        self.0.get_or_create(&Labels { method, code }).observe(time);
    }
}

impl<S> Layer<S> for RequestTimes {
    type Service = TimedRequests<S>;

    fn layer(&self, inner: S) -> TimedRequests<S> {
        let times = self.clone();
        TimedRequests { inner, times }
    }
}

/// A service whose requests are measured.
#[derive(Clone, Debug)]
pub(super) struct TimedRequests<S> {
    inner: S,
    times: RequestTimes,
}

impl<S, B, R> Service<Request<B>> for TimedRequests<S>
where
    S: Service<Request<B>, Response = Response<R>>,
    S::Error: Send + 'static,
    S::Future: Send + 'static,
    R: Send + 'static,
{
    type Response = Response<R>;
    type Error = S::Error;
    type Future = BoxFuture<Response<R>, S::Error>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), S::Error>> {
        self.inner.poll_ready(context)
    }

    fn call(&mut self, request: Request<B>) -> Self::Future {
        let (path, begun) = (request.uri().path().to_owned(), Instant::now());
        let (response, times) = (self.inner.call(request), self.times.clone());
        Box::pin(async move {
            let response = response.await?;
            times.add(path, &response, begun);
            Ok(response)
        })
    }
}
