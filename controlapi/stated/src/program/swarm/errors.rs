//! The errors for Docker's clients. A text begins with Docker's where there is one, because clients match on it.

use controlapi_docker::ChangeError;
use hyper::StatusCode;
use stated_manager::engine::EngineError;
use stated_manager::join::JoinError;

use crate::program::error::RunError;

pub(super) fn already_joined() -> ChangeError {
    ChangeError::unavailable(
        r#"This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one."#,
    )
}

/// The error for an engine that is a worker. Unlike Docker's, it says what leaving would cost.
pub(super) fn already_a_worker() -> ChangeError {
    ChangeError::unavailable(
        "This node is already part of a swarm. It is a worker, and leaving would remove its tasks. To promote it, join with the managers' \
         token of the same swarm",
    )
}

/// The error for an engine that manages a swarm. Unlike Docker's, it does not advise to leave, which would destroy that swarm.
pub(super) fn managed_by_docker(status: StatusCode) -> ChangeError {
    ChangeError::new(
        status,
        "This node is already part of a swarm. Its Docker Engine manages that swarm, and was left alone; take the swarm over with \
         `stated import`, or use the engine's own socket",
    )
}

pub(super) fn of_engine(error: EngineError) -> ChangeError {
    match error {
        EngineError::Refused {
            status, message, ..
        } => ChangeError::new(
            StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_GATEWAY),
            message,
        ),
        error => ChangeError::new(StatusCode::BAD_GATEWAY, error),
    }
}

/// Like [`of_engine`], for a manager's join. That is undone after an error, although the engine promises to go on after a timeout.
pub(super) fn of_undone_join(error: EngineError) -> ChangeError {
    match error {
        EngineError::Refused { message, .. } if message.contains("continue in the background") => {
            ChangeError::unavailable(
                "Timeout was reached before node joined. The attempt was undone; check the managers, and run it again",
            )
        }
        error => of_engine(error),
    }
}

pub(super) fn of_join(error: JoinError) -> ChangeError {
    match error {
        JoinError::NotAToken => ChangeError::invalid(
            "invalid join token; on a manager, `docker swarm join-token worker` (or `manager`) prints one",
        ),
        JoinError::DockerSwarm { address } => ChangeError::invalid(format!(
            "the manager at {address} is Docker's own; to join its swarm, use the engine's own socket. To take that swarm over, run \
             `stated import` on its manager"
        )),
        JoinError::Unreachable { .. } => ChangeError::unavailable(error),
        JoinError::Certificate(_) => ChangeError::failed(error),
        _ => ChangeError::invalid(error),
    }
}

pub(super) fn of_run(error: RunError) -> ChangeError {
    match error {
        RunError::Join(error) => of_join(error),
        RunError::Engine(error) => of_engine(error),
        error => ChangeError::failed(error),
    }
}
