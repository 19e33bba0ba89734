//! The `docker.swarmkit.v1.Health` service: whether the server accepts requests.

use controlapi_rpc::health_server::Health;
use stated_manager::shutdown::Shutdown;
use store_objects::wire::health_check_response::ServingStatus;
use store_objects::wire::{HealthCheckRequest, HealthCheckResponse};
use tonic::{Request, Response, Status};

/// Names that clients can ask about. The empty name means the whole server; `ControlAPI` means the services on a manager's
/// own socket.
pub const HEALTH_NAMES: [&str; 2] = ["", "ControlAPI"];

/// Serves `docker.swarmkit.v1.Health`.
#[derive(Clone, Debug)]
pub struct HealthService {
    shutdown: Shutdown,
}

impl HealthService {
    /// Returns a service that answers `NOT_SERVING` once the shutdown has begun.
    #[must_use]
    pub const fn new(shutdown: Shutdown) -> Self {
        Self { shutdown }
    }
}

#[tonic::async_trait]
impl Health for HealthService {
    /// Returns the status of a named service. `NotFound` for names that SwarmKit does not know either.
    async fn check(
        &self,
        request: Request<HealthCheckRequest>,
    ) -> Result<Response<HealthCheckResponse>, Status> {
        if !HEALTH_NAMES.contains(&request.get_ref().service.as_str()) {
            return Err(Status::not_found("unknown service"));
        }
        let status = if self.shutdown.has_begun() {
            ServingStatus::NotServing
        } else {
            ServingStatus::Serving
        };
        Ok(Response::new(HealthCheckResponse {
            status: status.into(),
        }))
    }
}
