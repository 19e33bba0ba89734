//! Measures how long requests take, by method and result.

use std::time::Instant;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use tonic::codegen::http::HeaderMap;
use tonic::{Code, Status};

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

    /// Adds a request whose response has these headers.
    pub(super) fn add(&self, path: &str, response: &HeaderMap, begun: Instant) {
        // A successful response has its status after the body.
        let status = Status::from_header_map(response);
        let code = status.map_or(Code::Ok, |status| status.code());
        // Clients can invent any number of methods.
        let method = if code == Code::Unimplemented {
            "unknown"
        } else {
            path
        };
        let (method, code) = (method.to_owned(), format!("{code:?}"));
        let time = begun.elapsed().as_secs_f64();
        self.0.get_or_create(&Labels { method, code }).observe(time);
    }
}
