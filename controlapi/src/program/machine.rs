//! Pairs with the local Docker Engine. Without a local engine, forwards gossip between other engines.

use std::future::pending;
use std::path::Path;

use store_core::Store;
use store_objects::Orchestration;

use super::error::RunError;
use super::settings::Settings;
use crate::manager::Manager;
use crate::manager::certificate_file;
use crate::manager::engine::Engine;
use crate::manager::pairs::Claim;
use crate::server::gossip;
use crate::server::remote::Remote;
use crate::server::socket::SocketFile;

/// Fails if a server that is no manager yet cannot use its engine.
pub(super) async fn check(settings: &Settings, state_dir: &Path) -> Result<(), RunError> {
    if let Some(socket) = &settings.engine
        && !certificate_file::path_in(state_dir).exists()
    {
        Engine(socket.clone())
            .check(settings.options.join.is_none())
            .await?;
    }
    Ok(())
}

/// Returns the work, which ends only with an error.
///
/// Call it before the manager first reports to the leader, so that a restart does not end its pairing.
pub(super) fn serve<'a>(
    settings: &'a Settings,
    store: &'a Store<Orchestration>,
    manager: &'a Manager,
    remote: Option<&Remote>,
    docker: Option<&SocketFile>,
) -> impl Future<Output = RunError> + use<'a> {
    let listen = remote.and_then(|remote| remote.listener.local_addr().ok());
    let docker = docker.map(|file| file.path().display().to_string());
    if settings.engine.is_some() {
        manager.claim(&Claim::Unchanged);
    }
    async move {
        let Some(listen) = listen else {
            return pending().await;
        };
        if let Some(socket) = &settings.engine {
            return Engine(socket.clone())
                .pair(
                    store,
                    manager,
                    listen,
                    docker,
                    settings.data_path.address.as_deref(),
                )
                .await
                .into();
        }
        loop {
            manager.demotion().absent().await;
            tokio::select! {
                () = gossip::forward(store.clone(), listen.ip()) => break,
                () = manager.demotion().begun() => {}
            }
        }
        pending().await
    }
}
