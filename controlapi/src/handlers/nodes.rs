//! Nodes: read, update, remove.

use std::mem::take;
use std::slice;
use std::time::{Duration, Instant};

use controlapi_rules::request;
use proposer::AbortReason;
use prost::Message as _;
use store_core::{Read, WriteTx};
use store_objects::pairing::{self, is_manager_process};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::raft_member_status::Reachability;
use store_objects::wire::{
    GetNodeRequest, GetNodeResponse, ListNodesRequest, ListNodesResponse, Node, NodeRole, NodeSpec,
    RemoveNodeRequest, RemoveNodeResponse, UpdateNodeRequest, UpdateNodeResponse,
    list_nodes_request,
};
use store_objects::{Annotated as _, FoldedName, Orchestration, node};
use store_specs::fill_in_networks;

use crate::authority::has_missed_rotation;
use crate::cluster::cluster_object;
use crate::control::Control;
use crate::list::{Labels, Listing, Text};
use crate::refusal::{NodeRefusal, Refusal};
use crate::removal::remove_node;
use crate::roles::{is_demoted, is_to_be_worker};
use crate::write::{self, stored};

/// How long a request waits until the leader has carried out a demotion. That usually takes a second.
const DEMOTION_MAX: Duration = Duration::from_secs(10);

impl Control {
    /// Returns a node.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no node has this id.
    #[expect(clippy::unused_async, reason = "all RPCs are called alike")]
    pub async fn get_node(&self, request: GetNodeRequest) -> Result<GetNodeResponse, Refusal> {
        let mut node = self.find::<Node>(&request.node_id, "node_id")?;
        fill_in_networks(&self.view(), [&mut node]);
        self.manager.correct_managers(slice::from_mut(&mut node));
        Ok(GetNodeResponse { node: Some(node) })
    }

    /// Returns the nodes that match the filters.
    ///
    /// # Errors
    /// `Unavailable`: this member has no state yet, or the server shuts down.
    pub async fn list_nodes(
        &self,
        request: ListNodesRequest,
    ) -> Result<ListNodesResponse, Refusal> {
        let mut nodes = self.list(request.filters, selected).await?;
        fill_in_networks(&self.view(), &mut nodes);
        self.manager.correct_managers(&mut nodes);
        Ok(ListNodesResponse { nodes })
    }

    /// Replaces the spec of a node, except for its pairing. Waits until a manager that the request demotes receives no further state,
    /// unless that is this one.
    ///
    /// # Errors
    /// - `InvalidArgument`: id, version or spec is missing.
    /// - `NotFound`: no node has this id.
    /// - `FailedPrecondition`: the update demotes the last manager, or one without which the others could not change the state; or it
    ///   makes a manager run tasks, or an engine a manager; or it promotes a manager that has missed a root rotation.
    /// - `Aborted`: the node has changed since the given version; read it again and repeat the change.
    pub async fn update_node(
        &self,
        request: UpdateNodeRequest,
    ) -> Result<UpdateNodeResponse, Refusal> {
        self.update_nodes(request, None).await
    }

    /// Like [`update_node`](Self::update_node), and gives another node a role in the same transaction. A machine can have two nodes: its
    /// manager and its engine.
    ///
    /// # Errors
    /// Those of `update_node`, for either node.
    pub async fn update_node_pair(
        &self,
        request: UpdateNodeRequest,
        other: &str,
        role: NodeRole,
    ) -> Result<UpdateNodeResponse, Refusal> {
        self.update_nodes(request, Some((other, role))).await
    }

    async fn update_nodes(
        &self,
        request: UpdateNodeRequest,
        other: Option<(&str, NodeRole)>,
    ) -> Result<UpdateNodeResponse, Refusal> {
        let id = request.node_id;
        request::id(&id, "node_id")?;
        let seen = request::version(request.node_version, "node_version")?;
        let spec = request::part(request.spec.as_ref(), "spec")?;
        let mut updated = self
            .write(spec.encoded_len(), |tx| {
                let mut node = with_spec(tx, &id, spec.clone())?;
                node.meta.get_or_insert_default().version = Some(seen);
                let updated = write::update(tx, node)?;
                if let Some((id, role)) = other {
                    let mut spec = stored::<Node>(tx, id)?.spec.clone().unwrap_or_default();
                    spec.desired_role = role.into();
                    let node = with_spec(tx, id, spec)?;
                    write::update(tx, node)?;
                }
                Ok(updated)
            })
            .await?;
        fill_in_networks(&self.view(), [&mut updated]);
        await_demotion(self, other.map_or(&id, |(id, _)| id)).await;
        Ok(UpdateNodeResponse {
            node: Some(updated),
        })
    }

    /// Removes a node, marks its tasks as orphaned and blacklists its certificate. Waits for a demotion that is under way.
    ///
    /// # Errors
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no node has this id.
    /// - `FailedPrecondition`: it is up, and the request does not use force.
    /// - `Unavailable`: its demotion is still not complete.
    /// - `Internal`: there is no cluster object.
    pub async fn remove_node(
        &self,
        request: RemoveNodeRequest,
    ) -> Result<RemoveNodeResponse, Refusal> {
        self.remove_nodes(request, None).await
    }

    /// Like [`remove_node`](Self::remove_node), and removes the other node of its machine in the same transaction.
    ///
    /// # Errors
    /// Those of `remove_node`, for either node.
    pub async fn remove_node_pair(
        &self,
        request: RemoveNodeRequest,
        other: &str,
    ) -> Result<RemoveNodeResponse, Refusal> {
        self.remove_nodes(request, Some(other)).await
    }

    async fn remove_nodes(
        &self,
        request: RemoveNodeRequest,
        other: Option<&str>,
    ) -> Result<RemoveNodeResponse, Refusal> {
        let id = request.node_id;
        request::id(&id, "node_id")?;
        let (end, mut is_whole) = (Instant::now() + DEMOTION_MAX, true);
        loop {
            let now = self.now().into();
            let remove = |tx: &mut WriteTx<'_, Orchestration>| {
                let mut ids = [&*id].into_iter().chain(other);
                ids.try_for_each(|id| remove_node(tx, id, request.force, now))
            };
            match self.transact(id.len(), remove).await {
                Err(refusal @ Refusal::Node(NodeRefusal::Membership(_))) => {
                    if Instant::now() >= end || !self.manager.wait_for_demotion().await {
                        return Err(refusal);
                    }
                }
                // In release 0.2.2, a node could fill a whole transaction, which leaves no room for its revocation.
                Err(Refusal::Aborted(AbortReason::TooLarge { .. })) if take(&mut is_whole) => {
                    let engine = other.unwrap_or(&id);
                    self.transact(id.len(), |tx| {
                        shrink(tx, engine)?;
                        // If a cascade is what takes the room, the node must stay whole.
                        require_room(tx, remove)
                    })
                    .await?;
                }
                removed => return removed.map(|()| RemoveNodeResponse {}),
            }
        }
    }
}

/// Returns a node with another spec, if it may have that.
fn with_spec(
    tx: &WriteTx<'_, Orchestration>,
    id: &str,
    mut spec: NodeSpec,
) -> Result<Node, Refusal> {
    let mut node = Node::clone(stored::<Node>(tx, id)?);
    let [manager, worker] = [NodeRole::Manager, NodeRole::Worker].map(i32::from);
    if node.role == manager && spec.desired_role == worker {
        check_demotion(tx, id)?;
        // The leader first takes the votes of members of the log, and then their role.
        if node.manager_status.is_none() {
            node.role = worker;
        }
    }
    let id = id.to_owned();
    if is_manager_process(&node) && spec.availability != i32::from(Availability::Drain) {
        return Err(Refusal::ManagerAvailability { id });
    }
    if spec.desired_role == manager && is_to_be_worker(&node) {
        // Only the sessions of engines describe a node that has a certificate.
        if node.certificate.is_some() && node.description.is_some() {
            return Err(NodeRefusal::EnginePromotion { id }.into());
        }
        if is_manager_process(&node) && has_missed_rotation(&node, cluster_object(tx)?) {
            return Err(NodeRefusal::MissedRotation { id }.into());
        }
    }
    pairing::set(
        &mut spec,
        pairing::manager_of(&node),
        pairing::docker_socket(&node),
        pairing::socket_id(&node),
    );
    let absent = pairing::manager_of(&node).filter(|_| pairing::is_manager_absent(&node));
    pairing::set_absent(&mut spec, absent);
    node.spec = Some(spec);
    Ok(node)
}

/// Waits while a demoted manager is still a member of the log. The demotion is committed, so giving up is no error.
async fn await_demotion(control: &Control, id: &str) {
    let end = Instant::now() + DEMOTION_MAX;
    while control.manager.replicates_to(id)
        && is_demoted(&control.view(), id)
        && Instant::now() < end
        && control.manager.wait_for_demotion().await
    {}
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

/// Checks that a write would succeed, and fit into a transaction of its own. Changes nothing.
fn require_room(
    tx: &mut WriteTx<'_, Orchestration>,
    change: impl FnOnce(&mut WriteTx<'_, Orchestration>) -> Result<(), Refusal>,
) -> Result<(), Refusal> {
    let before = tx.bytes();
    let size = write::rehearse(tx, |tx| change(tx).map(|()| tx.bytes() - before))?;
    match tx.bytes_max() {
        Some(max) if size > max => Err(Refusal::Aborted(AbortReason::TooLarge { size, max })),
        _ => Ok(()),
    }
}

/// Checks that the remaining managers can still change the state if this one has no vote. Those that are being demoted do not remain.
fn check_demotion(state: &impl Read<Schema = Orchestration>, id: &str) -> Result<(), Refusal> {
    let (mut managers, mut voters, mut reachable, mut is_voter) = (0, 0_usize, 0, false);
    let all = state.find(node::BY_ROLE.eq(&NodeRole::Manager.into()));
    for node in all.filter(|node| node.id == id || !is_to_be_worker(node)) {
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
