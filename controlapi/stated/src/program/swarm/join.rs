//! `docker swarm join`. Only the cluster knows which role a token gives, so this server always asks for a manager's certificate first.
//!
//! The engine joins before the manager does. A failure of the engine is easy to undo, but a manager with a vote cannot simply disappear.

use controlapi::NodeRefusal;
use controlapi_authority::Credentials;
use controlapi_docker::{ChangeError, Join};
use controlapi_rpc::control_client::ControlClient;
use proposer_raft::Storage;
use stated_manager::addresses::resolve;
use stated_manager::engine::{Engine, Swarm, fixed_address};
use stated_manager::join::{self, JoinError};
use store_objects::wire::{GetNodeRequest, ListClustersRequest, RemoveNodeRequest};
use tonic::Code;

use super::enrollment::Step;
use super::{addresses, errors, options, prepare};
use crate::program::open;
use crate::program::phase::{Entry, Start};
use crate::program::settings::Settings;

/// Lets the engine join, and writes the state directory of a manager. Returns `None` if the token is the one for workers.
///
/// An engine that is a worker of that cluster already keeps its node and its containers. This is how a machine is promoted.
pub(super) async fn join(
    settings: &Settings,
    request: &Join,
) -> Result<Option<(Start, Entry)>, ChangeError> {
    let worker = prepare::check(settings).await?;
    let engine = settings.engine.clone().map(Engine::new);
    let (address, own) = match certificate(request).await {
        Ok((address, Some(own))) => (address, own),
        Ok((_, None)) if worker.is_some() => return Err(errors::already_a_worker()),
        Err(error) if worker.is_some() => {
            return Err(ChangeError::unavailable(format!(
                "This node is already part of a swarm. It is a worker, and cannot be promoted: {error}"
            )));
        }
        Ok((address, None)) => {
            let engine = engine.ok_or_else(|| {
                ChangeError::invalid("this is the token for workers, and this server has no engine; start stated with --engine")
            })?;
            let (node, options) = (&request.node, options::for_engine(settings, &request.node)?);
            let joined = engine.join(
                &address,
                &request.token,
                node.listen.as_deref(),
                node.advertise.as_deref(),
                &options,
            );
            return joined.await.map(|()| None).map_err(errors::of_engine);
        }
        Err(error) => return Err(error),
    };
    let new_engine = engine.as_ref().filter(|_| worker.is_none());
    let prepared = as_manager(
        settings,
        request,
        &address,
        &own,
        new_engine,
        worker.as_deref(),
    )
    .await;
    let mut joined = None;
    if let Some(engine) = new_engine {
        let swarm = engine.swarm().await;
        if prepared.is_err()
            && matches!(swarm, Ok(Swarm::Worker(_) | Swarm::Joining(_)))
            && let Err(error) = engine.leave().await
        {
            tracing::warn!("the engine stays a worker; run `docker swarm leave`: {error}");
        }
        if let Ok(Swarm::Worker(node)) = swarm {
            joined = Some(node);
        }
    }
    if prepared.is_err() {
        withdraw(&own, &address, joined.as_deref()).await;
    }
    Ok(Some((
        prepared?,
        Entry::Join {
            address,
            engine: joined,
        },
    )))
}

/// Removes the nodes that a failed attempt has created: that of the `engine`, and that of the certificate `own`.
pub(super) async fn withdraw(own: &Credentials, address: &str, engine: Option<&str>) {
    let channel = join::connect_as(own, address).await;
    for node in engine.into_iter().chain([&*own.identity.node]) {
        let request = RemoveNodeRequest {
            node_id: node.to_owned(),
            force: true,
        };
        let is_removed = match &channel {
            Ok(channel) => ControlClient::new(channel.clone())
                .remove_node(request)
                .await
                .is_ok(),
            Err(_) => false,
        };
        if !is_removed {
            tracing::warn!(
                "the failed attempt to join may have left a node behind; on a manager, run `statectl node rm --force {node}`"
            );
        }
    }
}

/// Returns the address of the first manager that answers, and a manager's certificate if the token gives one.
async fn certificate(request: &Join) -> Result<(String, Option<Credentials>), ChangeError> {
    let remote = |text: &String| {
        addresses::remote(text).map_err(|problem| {
            ChangeError::invalid(format!("invalid remoteAddr {text:?}; {problem}"))
        })
    };
    let mut problems = Vec::new();
    for address in request
        .remotes
        .iter()
        .map(remote)
        .collect::<Result<Vec<_>, _>>()?
    {
        match join::certificate(&address, &request.token).await {
            Ok(own) => return Ok((address, Some(own))),
            Err(JoinError::Rejected { reason, .. })
                if reason == NodeRefusal::WorkerToken.to_string() =>
            {
                return Ok((address, None));
            }
            Err(error @ JoinError::Unreachable { .. }) => problems.push(error.to_string()),
            Err(error) => return Err(errors::of_join(error)),
        }
    }
    Err(ChangeError::unavailable(problems.join(". ")))
}

/// `new_engine` is an engine that is in no swarm, and `worker` the node ID of an engine that is in one.
async fn as_manager(
    settings: &Settings,
    request: &Join,
    address: &str,
    own: &Credentials,
    new_engine: Option<&Engine>,
    worker: Option<&str>,
) -> Result<Start, ChangeError> {
    let node = &request.node;
    let mut control = ControlClient::new(
        join::connect_as(own, address)
            .await
            .map_err(errors::of_join)?,
    )
    .max_decoding_message_size(usize::MAX);
    let rejected = |status| errors::of_join(join::rejected(address, &status));
    if let Some(node_id) = worker.map(str::to_owned) {
        match control.get_node(GetNodeRequest { node_id }).await {
            Err(status) if status.code() == Code::NotFound => {
                return Err(errors::already_a_worker());
            }
            found => found.map_err(rejected)?,
        };
        if node.data_path.is_some() || node.availability.is_some() {
            return Err(ChangeError::invalid(
                "the engine is a worker of this cluster, and keeps its data path and its availability; leave out these options",
            ));
        }
    }
    let other = resolve(address).await.map(|other| other.ip());
    let (mut enrollment, remote) = options::for_manager(settings, node, other)?;
    enrollment.step = Step::Entering {
        join: Some(address.to_owned()),
    };
    let key = join::unlock_key(address, own)
        .await
        .map_err(errors::of_join)?;
    if let Some(engine) = new_engine {
        let clusters = control
            .list_clusters(ListClustersRequest::default())
            .await
            .map_err(rejected)?;
        let tokens = clusters
            .into_inner()
            .clusters
            .into_iter()
            .find_map(|cluster| cluster.root_ca?.join_tokens);
        let token = tokens.unwrap_or_default().worker;
        let joined = engine.join(
            address,
            &token,
            None,
            fixed_address(remote.address(), enrollment.is_detected == Some(true)),
            &enrollment.engine,
        );
        joined.await.map_err(errors::of_undone_join)?;
    }
    prepare::directory(settings, &enrollment, remote, |vault| {
        let storage = Storage::in_vault(vault).map_err(ChangeError::failed)?;
        open::store_identity(vault, &storage, key.as_ref(), own).map_err(ChangeError::failed)
    })
}
