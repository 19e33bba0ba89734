//! Pairs with the local Docker Engine. Without a local engine, forwards gossip between other engines.

use std::future::pending;
use std::sync::Arc;

use proposer_journal::internal::Vault;
use stated_manager::Manager;
use stated_manager::engine::{Engine, Keeper, Rejoin, Swarm};
use stated_manager::pairs::Claim;
use stated_net::gossip;
use stated_net::socket::SocketFile;
use store_core::{Read as _, Store};
use store_objects::wire::Node;
use store_objects::{Id, Orchestration};
use tokio::runtime::Runtime;

use super::error::RunError;
use super::settings::Settings;
use super::{identity, open};

/// Fails if a server that is no manager yet cannot use its engine.
pub(super) fn check(
    settings: &Settings,
    vault: &Arc<Vault>,
    runtime: &Runtime,
) -> Result<(), RunError> {
    if let Some(socket) = &settings.engine
        && identity::read(vault)?.is_none()
    {
        let founds = settings.join.is_none();
        let nodes = founds.then(|| open::stored_nodes(vault)).transpose()?;
        runtime.block_on(Engine::new(socket.clone()).check(nodes.as_deref()))?;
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
    docker: Option<&SocketFile>,
) -> impl Future<Output = RunError> + use<'a> {
    let member = manager.cluster().member();
    let docker = docker.map(|file| file.path().display().to_string());
    if let (Some(_), Some(member)) = (&settings.engine, member) {
        let view = store.partial_view();
        let stored = view.get::<Node>(Id::new(&manager.cluster().node()));
        manager.claim(|claim| {
            *claim = Claim::at_start(&member.advertised(), stored.map(|node| &**node));
        });
    }
    async move {
        let Some(member) = member else {
            return pending().await;
        };
        if let Some(socket) = &settings.engine {
            let engine = Engine::new(socket.clone());
            if settings.data_path.address.is_some()
                && matches!(engine.swarm().await, Ok(Swarm::Worker(_)))
            {
                tracing::info!(
                    "the engine keeps the data path address with which it has joined; to apply another --data-path-addr, {}",
                    Rejoin(socket)
                );
            }
            let keeper = Keeper {
                engine,
                store,
                manager,
                member,
                docker_socket: docker,
                options: settings.join_options(),
                // `init` and `join` have checked the engine, so a restore has removed its node. The cluster may need this manager's vote.
                tolerates_stranger: settings.await_cluster,
            };
            return keeper.run().await.into();
        }
        loop {
            manager.demotion().absent().await;
            tokio::select! {
                () = gossip::forward(store.clone(), member.advertised().listen.ip()) => break,
                () = manager.demotion().begun() => {}
            }
        }
        pending().await
    }
}
