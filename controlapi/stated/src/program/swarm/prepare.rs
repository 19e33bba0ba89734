//! The steps that `init` and `join` share, before the server opens the store.

use std::sync::Arc;

use controlapi_docker::ChangeError;
use hyper::StatusCode;
use proposer_journal::internal::Vault;
use stated_manager::engine::{Engine, Swarm};
use stated_net::remote::Remote;

use super::enrollment::Enrollment;
use super::{errors, state_files};
use crate::program::error::RunError;
use crate::program::phase::Start;
use crate::program::settings::Settings;
use crate::program::unlock;

/// Fails unless this machine can enter a cluster. Returns the node ID of its engine, if that is a worker already.
pub(super) async fn check(settings: &Settings) -> Result<Option<String>, ChangeError> {
    let dir = settings.state_dir().map_err(ChangeError::failed)?;
    if state_files::exist(&dir).map_err(ChangeError::failed)? {
        return Err(ChangeError::unavailable(format!(
            "This node is already part of a swarm. {} has got a state while the server was waiting; restart the server to serve it",
            dir.display()
        )));
    }
    let Some(socket) = &settings.engine else {
        return Ok(None);
    };
    match Engine::new(socket.clone())
        .swarm()
        .await
        .map_err(errors::of_engine)?
    {
        Swarm::None => Ok(None),
        Swarm::Worker(node) => Ok(Some(node)),
        Swarm::Joining(_) => Err(errors::already_joined()),
        Swarm::Manager => Err(errors::managed_by_docker(StatusCode::SERVICE_UNAVAILABLE)),
    }
}

/// Writes the enrollment, and lets `fill` write the other files. A failure leaves the directory empty.
pub(super) fn directory(
    settings: &Settings,
    enrollment: &Enrollment,
    remote: Remote,
    fill: impl FnOnce(&Arc<Vault>) -> Result<(), ChangeError>,
) -> Result<Start, ChangeError> {
    let path = settings.state_dir().map_err(ChangeError::failed)?;
    // Another process may have written a state while this one was talking to the cluster.
    if state_files::exist(&path).map_err(ChangeError::failed)? {
        return Err(ChangeError::failed(RunError::NotEmpty { path }));
    }
    enrollment.write(&path).map_err(ChangeError::failed)?;
    let vault = unlock::open(&path, None).map_err(ChangeError::failed);
    let start = vault.and_then(|vault| {
        fill(&vault).map(|()| Start {
            remote: Some(remote),
            ..vault.into()
        })
    });
    if start.is_err()
        && let Err(error) = state_files::clear(&path, None)
    {
        tracing::error!(
            "cannot remove an incomplete state; the next start moves it aside: {error}"
        );
    }
    start
}
