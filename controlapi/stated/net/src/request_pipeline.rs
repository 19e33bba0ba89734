//! Takes a request through the steps between HTTP/2 and its service.
//!
//! The steps are plain calls, because a future for each would take more processor time than most handlers do.

use std::sync::Arc;
use std::time::Instant;

use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::Request;

use super::arrival::Arrivals;
use super::caller::Origin;
use super::forward::Forward;
use super::request_times::RequestTimes;
use super::requests::RequestLimits;
use super::roles::Roles;
use super::routes::{Answer, refuse};
use super::swarmkit_errors::replace_status;

pub(super) struct RequestPipeline {
    pub(super) times: RequestTimes,
    pub(super) arrivals: Arrivals,
    pub(super) roles: Arc<Roles>,
    pub(super) limits: RequestLimits,
    pub(super) forward: Arc<Forward>,
}

impl RequestPipeline {
    pub(super) fn answer(self: &Arc<Self>, request: Request<Body>, origin: &Origin) -> Answer {
        let (pipeline, uri, begun) = (Arc::clone(self), request.uri().clone(), Instant::now());
        let response = match self.roles.obstacle(uri.path()) {
            None => self.admit(request, origin).unwrap_or_else(refuse),
            Some(obstacle) => {
                let (pipeline, origin) = (Arc::clone(self), origin.clone());
                Box::pin(async move {
                    obstacle.await;
                    pipeline
                        .admit(request, &origin)
                        .unwrap_or_else(refuse)
                        .await
                })
            }
        };
        Box::pin(async move {
            let mut response = response.await?;
            pipeline.times.add(uri.path(), response.headers(), begun);
            replace_status(&uri, response.headers_mut());
            Ok(response)
        })
    }

    /// Has a request handled if its client may call the method, and the server has room for it.
    fn admit(&self, mut request: Request<Body>, origin: &Origin) -> Result<Answer, Status> {
        let arrived = self.arrivals.note(&mut request, &origin.caller);
        let caller = arrived.as_ref().unwrap_or(&origin.caller);
        let (sender, revocation) = self.roles.admit(&mut request, caller)?;
        let admitted = self.limits.admit(&mut request, origin, &sender)?;
        let response = self.forward.answer(request, sender);
        Ok(Box::pin(async move {
            let response = admitted.call().scope(response).await?;
            Ok(response.map(|body| match revocation {
                Some(revocation) => revocation.of_response(admitted.respond(body)),
                None => admitted.respond(body),
            }))
        }))
    }
}
