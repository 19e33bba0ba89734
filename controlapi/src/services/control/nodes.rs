//! Nodes: read, update, remove.

use std::mem::take;
use std::slice;
use std::time::{Duration, SystemTime};

use control_rules::request;
use orchestrator::fill_in_networks;
use proposer::AbortReason;
use prost::Message as _;
use store_core::{Read, WriteTx};
use store_objects::pairing::{self, is_manager_process};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::raft_member_status::Reachability;
use store_objects::wire::{
    GetNodeRequest, GetNodeResponse, ListNodesRequest, ListNodesResponse, Node, NodeRole,
    RemoveNodeRequest, RemoveNodeResponse, UpdateNodeRequest, UpdateNodeResponse,
    list_nodes_request,
};
use store_objects::{Annotated as _, FoldedName, Orchestration, node};
use tokio::time::{Instant, sleep};

use super::backend::{self, Backend, stored};
use super::list::{Labels, Listing, Text};
use crate::manager::cluster::{Cluster, Leader};
use crate::manager::node::presence;
use crate::manager::removal::remove_node;
use crate::refusal::{NodeRefusal, Refusal};

/// How long a removal waits until the leader has carried out a demotion. That usually takes a second.
const DEMOTION_MAX: Duration = Duration::from_secs(10);
/// Pause before the removal tries again.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// Returns a node. `InvalidArgument` without an id, `NotFound` if no node has this id.
pub(super) fn get(backend: &Backend, request: &GetNodeRequest) -> Result<GetNodeResponse, Refusal> {
    let mut node = backend.find::<Node>(&request.node_id, "node_id")?;
    fill_in_networks(&backend.view(), [&mut node]);
    correct_managers(&backend.cluster, slice::from_mut(&mut node));
    Ok(GetNodeResponse { node: Some(node) })
}

/// Returns the nodes that match the filters.
pub(super) async fn list(
    backend: &Backend,
    request: ListNodesRequest,
) -> Result<ListNodesResponse, Refusal> {
    let mut nodes = backend.list(request.filters, selected).await?;
    fill_in_networks(&backend.view(), &mut nodes);
    correct_managers(&backend.cluster, &mut nodes);
    Ok(ListNodesResponse { nodes })
}

/// Without a leader, nobody stores the state of the managers. Then shows them as this one sees them.
fn correct_managers(cluster: &Cluster, nodes: &mut [Node]) {
    if cluster.leader() != Leader::Unknown {
        return;
    }
    for manager in cluster.members() {
        let Some(node) = nodes.iter_mut().find(|node| node.id == manager.node) else {
            continue;
        };
        let (reachability, state) = presence(manager.is_in_contact);
        if let Some(status) = &mut node.manager_status {
            (status.leader, status.reachability) = (false, reachability.into());
        }
        let status = node.status.get_or_insert_default();
        status.state = state.into();
        status.message = format!("as manager {} sees it; there is no leader", cluster.node());
    }
}

/// Replaces the spec of a node, except for its pairing.
///
/// - `InvalidArgument`: id, version or spec is missing.
/// - `NotFound`: no node has this id.
/// - `FailedPrecondition`: the update demotes the last manager, or one without which the others could not change the state; or it
///   makes a manager run tasks, or an engine a manager.
/// - `Aborted`: the node has changed since the given version; read it again and repeat the change.
pub(super) async fn update(
    backend: &Backend,
    request: UpdateNodeRequest,
) -> Result<UpdateNodeResponse, Refusal> {
    let id = request.node_id;
    request::id(&id, "node_id")?;
    let seen = request::version(request.node_version, "node_version")?;
    let spec = request::part(request.spec.as_ref(), "spec")?;
    let mut updated = backend
        .write(spec.encoded_len(), |tx| {
            let mut node = Node::clone(stored::<Node>(tx, &id)?);
            let [manager, worker] = [NodeRole::Manager, NodeRole::Worker].map(i32::from);
            if node.role == manager && spec.desired_role == worker {
                check_demotion(tx, &id)?;
                // The leader first takes the votes of members of the log, and then their role.
                if node.manager_status.is_none() {
                    node.role = worker;
                }
            }
            if is_manager_process(&node) && spec.availability != i32::from(Availability::Drain) {
                return Err(Refusal::ManagerAvailability { id: id.clone() });
            }
            let is_promoted = spec.desired_role == manager
                && node
                    .spec
                    .as_ref()
                    .is_some_and(|old| old.desired_role == worker);
            // Only the sessions of engines describe a node that has a certificate.
            if is_promoted && node.certificate.is_some() && node.description.is_some() {
                return Err(NodeRefusal::EnginePromotion { id: id.clone() }.into());
            }
            let mut spec = spec.clone();
            pairing::set(
                &mut spec,
                pairing::manager_of(&node),
                pairing::docker_socket(&node),
                pairing::socket_id(&node),
            );
            node.spec = Some(spec);
            node.meta.get_or_insert_default().version = Some(seen);
            backend::update(tx, node)
        })
        .await?;
    fill_in_networks(&backend.view(), [&mut updated]);
    Ok(UpdateNodeResponse {
        node: Some(updated),
    })
}

/// Removes a node, marks its tasks as orphaned and blacklists its certificate. Waits for a demotion that is under way.
///
/// - `InvalidArgument`: the id is missing.
/// - `NotFound`: no node has this id.
/// - `FailedPrecondition`: it is up, and the request does not use force.
/// - `Unavailable`: its demotion is still not complete.
/// - `Internal`: there is no cluster object.
pub(super) async fn remove(
    backend: &Backend,
    request: RemoveNodeRequest,
) -> Result<RemoveNodeResponse, Refusal> {
    let id = request.node_id;
    request::id(&id, "node_id")?;
    let (end, mut is_whole) = (Instant::now() + DEMOTION_MAX, true);
    loop {
        let now = SystemTime::now().into();
        match backend
            .transact(id.len(), |tx| remove_node(tx, &id, request.force, now))
            .await
        {
            Err(Refusal::Node(NodeRefusal::Membership(_))) if Instant::now() < end => {
                sleep(RETRY_AFTER).await;
            }
            // In release 0.2.2, a node could fill a whole transaction, which leaves no room for its revocation.
            Err(Refusal::Aborted(AbortReason::TooLarge { .. })) if take(&mut is_whole) => {
                backend.transact(id.len(), |tx| shrink(tx, &id)).await?;
            }
            removed => return removed.map(|()| RemoveNodeResponse {}),
        }
    }
}

/// Drops the parts of a node that can be large, before its removal.
fn shrink(tx: &mut WriteTx<'_, Orchestration>, id: &str) -> Result<(), Refusal> {
    let mut node = Node::clone(stored::<Node>(tx, id)?);
    node.attachments.clear();
    node.description = None;
    node.spec.get_or_insert_default().annotations = None;
    tx.update(node)?;
    Ok(())
}

/// Checks that the remaining managers can still change the state if this one has no vote.
fn check_demotion(state: &impl Read<Schema = Orchestration>, id: &str) -> Result<(), Refusal> {
    let (mut managers, mut voters, mut reachable, mut is_voter) = (0, 0_usize, 0, false);
    for node in state.find(node::BY_ROLE.eq(&NodeRole::Manager.into())) {
        managers += 1;
        if let Some(status) = &node.manager_status {
            voters += 1;
            if node.id == id {
                is_voter = true;
            } else if status.reachability == i32::from(Reachability::Reachable) {
                reachable += 1;
            }
        }
    }
    let id = id.to_owned();
    if managers == 1 || is_voter && voters == 1 {
        return Err(Refusal::LastManager { id });
    }
    // The majority of the others.
    let needed = voters.div_ceil(2);
    if is_voter && reachable < needed {
        return Err(Refusal::LosesQuorum {
            id,
            reachable,
            needed,
        });
    }
    Ok(())
}

fn selected(filters: &list_nodes_request::Filters) -> Listing<'_, Node> {
    let list_nodes_request::Filters {
        names,
        id_prefixes,
        labels,
        node_labels,
        memberships,
        roles,
        name_prefixes,
    } = filters;
    let hostname: Text<Node> = |node| Some((&*node.description.as_ref()?.hostname).into());
    Listing::new()
        .text(
            names,
            |name| node::BY_NAME.eq(FoldedName::new(name)),
            hostname,
        )
        .prefix(
            name_prefixes,
            |prefix| node::BY_NAME.prefix(prefix),
            hostname,
        )
        .prefix(
            id_prefixes,
            |prefix| node::BY_ID.prefix(prefix),
            |node| Some((&*node.id).into()),
        )
        .number(roles, |role| node::BY_ROLE.eq(role), |node| node.role)
        .number(
            memberships,
            |membership| node::BY_MEMBERSHIP.eq(membership),
            |node| node.spec.as_ref().map_or(0, |spec| spec.membership),
        )
        .labelled(labels, engine_labels)
        .labelled(node_labels, spec_labels)
}

fn engine_labels(node: &Node) -> Option<&Labels> {
    Some(&node.description.as_ref()?.engine.as_ref()?.labels)
}

fn spec_labels(node: &Node) -> Option<&Labels> {
    Some(&node.annotations()?.labels)
}
