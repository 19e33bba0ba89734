//! Finds the gRPC service that a request is for.

use std::future::ready;

use tonic::Status;
use tonic::body::Body;
use tonic::codegen::BoxFuture;
use tonic::codegen::http::{Request, Response};
use tonic::server::NamedService;
use tower::Service;

/// The response to a request, once it is known. Errors are responses, too.
pub(super) type Answer = BoxFuture<Response<Body>, !>;

type Route = Box<dyn Fn(Request<Body>) -> Answer + Send + Sync>;

/// The services of a server, by name.
pub(super) struct Routes {
    services: Vec<(&'static str, Route)>,
    /// The answer to requests for other services.
    refusal: Status,
}

impl Routes {
    pub(super) const fn new(refusal: Status) -> Self {
        Self {
            services: Vec::new(),
            refusal,
        }
    }

    /// Adds a generated server. Such a server is always ready for a call.
    pub(super) fn with<S>(mut self, service: S) -> Self
    where
        S: Service<Request<Body>, Future = Answer> + NamedService + Clone + Send + Sync + 'static,
    {
        let route = move |request| service.clone().call(request);
        self.services.push((S::NAME, Box::new(route)));
        self
    }

    pub(super) fn answer(&self, request: Request<Body>) -> Answer {
        let wanted = request.uri().path().split('/').nth(1);
        match self.services.iter().find(|(name, _)| Some(*name) == wanted) {
            Some((_, route)) => route(request),
            None => refuse(self.refusal.clone()),
        }
    }
}

pub(super) fn refuse(status: Status) -> Answer {
    Box::pin(ready(Ok(status.into_http())))
}
