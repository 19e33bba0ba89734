//! Answers the reads of this member's clients from a state that is as fresh as they ask.

use std::sync::Arc;
use std::time::Duration;

use controlapi::internal::{require_state, unreadable};
use controlapi_rpc::Freshness;
use proposer::AbortReason;
use stated_manager::cluster::Leader;
use tokio::time::timeout;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::http::{Request, Response};

use super::sendable::Sendable;
use super::{Forward, LEADER_WAIT, OF_ANY_STATE, QUERIES, is_in};
use crate::caller::Caller;
use crate::routes::Answer;

/// How long a read waits for this member's copy before it goes to the leader. Confirming a copy takes two round trips.
const COPY_WAIT: Duration = Duration::from_secs(1);

impl Forward {
    /// Answers a client's read from a state that is fresh enough.
    pub(super) fn read(
        self: &Arc<Self>,
        request: Request<Body>,
        caller: Caller,
    ) -> Result<Answer, Status> {
        let (path, freshness) = (request.uri().path(), Freshness::of(request.headers())?);
        require_state(&self.store.view())?;
        if self.copy.is(freshness) || is_in(path, &OF_ANY_STATE) {
            return Ok(self.routes.answer(request));
        }
        let forward = Arc::clone(self);
        Ok(if is_in(path, &QUERIES) {
            Box::pin(async move { Ok(forward.query(request, caller, freshness).await) })
        } else {
            Box::pin(async move { Ok(forward.stream(request, freshness).await) })
        })
    }

    /// Answers a read here if the copy soon is fresh enough, and otherwise lets the leader answer.
    async fn query(
        &self,
        mut request: Request<Body>,
        caller: Caller,
        freshness: Freshness,
    ) -> Response<Body> {
        if self.cluster.leader() != Leader::Unknown
            && timeout(COPY_WAIT, self.copy.reach(freshness)).await == Ok(Ok(()))
        {
            let Ok(response) = self.routes.answer(request).await;
            return response;
        }
        Freshness::Latest.add_to(request.headers_mut());
        Box::pin(self.send(&mut Sendable::new(request, caller))).await
    }

    /// Begins a stream once the copy is fresh enough.
    async fn stream(&self, request: Request<Body>, freshness: Freshness) -> Response<Body> {
        let reached = timeout(LEADER_WAIT, self.copy.reach(freshness)).await;
        let reached = reached.unwrap_or_else(|_| match self.cluster.leader() {
            Leader::Unknown => Err(self.why_no_leader()),
            Leader::Here | Leader::At { .. } => Err(AbortReason::NotCaughtUp(
                "this manager has not caught up with the leader".to_owned(),
            )),
        });
        let Ok(response) = match reached {
            Ok(()) => self.routes.answer(request).await,
            Err(reason) => Ok(unreadable(reason).into_http()),
        };
        response
    }
}
