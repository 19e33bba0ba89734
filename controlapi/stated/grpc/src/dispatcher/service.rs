//! The methods that nodes call.

use std::time::Duration;

use controlapi::Refusal;
use controlapi_rpc::dispatcher_server::Dispatcher as Methods;
use ring::rand::{SecureRandom as _, SystemRandom};
use stated_manager::peer::{Dialled, Peer, Reached};
use store_objects::wire::{
    AssignmentsMessage, AssignmentsRequest, HeartbeatRequest, HeartbeatResponse, SessionMessage,
    SessionRequest, TasksMessage, TasksRequest, UpdateTaskStatusRequest, UpdateTaskStatusResponse,
    UpdateVolumeStatusRequest, UpdateVolumeStatusResponse,
};
use tonic::{Request, Response, Status};

use super::Dispatcher;
use super::session::Session;
use crate::streams::{Messages, messages};

/// Maximum deviation of a heartbeat period from the cluster's setting, so that nodes do not send theirs at the same time.
const JITTER_MAX: Duration = Duration::from_millis(500);

/// Serves `docker.swarmkit.v1.Dispatcher`.
pub struct DispatcherService {
    dispatcher: Dispatcher,
}

impl DispatcherService {
    pub const fn new(dispatcher: Dispatcher) -> Self {
        Self { dispatcher }
    }

    /// Returns the session that a request names, if it is the current one of the node that calls.
    fn session<T>(&self, request: &Request<T>, id: &str) -> Result<Session, Refusal> {
        let node = Peer::of(request)?.identity.node.clone();
        let ended = self.dispatcher.presences().session(&node, id)?;
        let id = id.to_owned();
        Ok(Session {
            node,
            id,
            ended,
            reached: None,
            dialled: None,
        })
    }
}

/// Returns a period that deviates randomly, by at most a tenth.
fn with_jitter(period: Duration) -> Duration {
    let mut random = [0];
    // Without random numbers, there is no jitter.
    let _ = SystemRandom::new().fill(&mut random);
    let jitter = JITTER_MAX.min(period / 10);
    period.saturating_sub(jitter) + jitter * 2 * u32::from(random[0]) / 255
}

#[tonic::async_trait]
impl Methods for DispatcherService {
    type SessionStream = Messages<SessionMessage>;
    type TasksStream = Messages<TasksMessage>;
    type AssignmentsStream = Messages<AssignmentsMessage>;

    /// Opens a session, or resumes the current one.
    ///
    /// - `NotFound`: the node was removed.
    /// - `Unavailable`: the node has opened too many sessions in a short time.
    async fn session(
        &self,
        request: Request<SessionRequest>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let peer = Peer::of(&request).map_err(Refusal::from)?;
        let (reached, dialled) = (Reached::of(&request), Dialled::of(&request));
        let session = self.dispatcher.open(&peer, request.into_inner()).await?;
        let session = Session {
            reached,
            dialled,
            ..session
        };
        let dispatcher = self.dispatcher.clone();
        Ok(messages(|sender| async move {
            dispatcher.inform(&session, &sender).await.into()
        }))
    }

    /// Counts a heartbeat, and returns when to send the next one.
    ///
    /// - `InvalidArgument`: the node has another session.
    /// - `NotFound`: the node has no session.
    async fn heartbeat(
        &self,
        request: Request<HeartbeatRequest>,
    ) -> Result<Response<HeartbeatResponse>, Status> {
        let session = self.session(&request, &request.get_ref().session_id)?;
        let period = with_jitter(self.dispatcher.period());
        self.dispatcher
            .presences()
            .heartbeat(&session.node, &session.id, period)
            .map_err(Refusal::from)?;
        Ok(Response::new(HeartbeatResponse {
            period: prost_types::Duration::try_from(period).ok(),
        }))
    }

    /// Accepts reports about tasks.
    ///
    /// - `InvalidArgument`, `NotFound`: as for heartbeats.
    /// - `InvalidArgument`: a state is unknown.
    /// - `PermissionDenied`: a task belongs to another node.
    async fn update_task_status(
        &self,
        request: Request<UpdateTaskStatusRequest>,
    ) -> Result<Response<UpdateTaskStatusResponse>, Status> {
        let session = self.session(&request, &request.get_ref().session_id)?;
        let updates = request.into_inner().updates;
        self.dispatcher.report(&session.node, updates)?;
        Ok(Response::new(UpdateTaskStatusResponse {}))
    }

    /// `Unimplemented`: volumes of the cluster are not published to nodes yet.
    async fn update_volume_status(
        &self,
        _: Request<UpdateVolumeStatusRequest>,
    ) -> Result<Response<UpdateVolumeStatusResponse>, Status> {
        Err(Status::unimplemented(
            "this server does not publish volumes to nodes",
        ))
    }

    /// `Unimplemented`: nodes use `Assignments`.
    async fn tasks(&self, _: Request<TasksRequest>) -> Result<Response<Self::TasksStream>, Status> {
        Err(Status::unimplemented("use Assignments"))
    }

    /// Returns the tasks of the node that calls, and their changes.
    ///
    /// - `InvalidArgument`, `NotFound`: as for heartbeats.
    async fn assignments(
        &self,
        request: Request<AssignmentsRequest>,
    ) -> Result<Response<Self::AssignmentsStream>, Status> {
        let session = self.session(&request, &request.get_ref().session_id)?;
        let dispatcher = self.dispatcher.clone();
        Ok(messages(|sender| async move {
            dispatcher.assign(&session, &sender).await.into()
        }))
    }
}
