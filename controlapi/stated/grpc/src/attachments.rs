//! The `docker.swarmkit.v1.ResourceAllocator` service: attaches containers of `docker run` to networks of the cluster.
//!
//! An attachment is a task without a service, on the node that asks for it. It gets its address like any other task.

use std::net::IpAddr;

use controlapi::internal::write_while_room;
use controlapi::{NodeRefusal, Refusal};
use controlapi_rpc::resource_allocator_server::ResourceAllocator;
use controlapi_rules::{Code, Invalid, request};
use orchestrator::is_attachment;
use stated_manager::peer::Peer;
use store_core::{Read as _, Store, WriteTx};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    AttachNetworkRequest, AttachNetworkResponse, DetachNetworkRequest, DetachNetworkResponse,
    Network, NetworkAttachmentConfig, NetworkAttachmentSpec, Node, NodeSpec, Shared, Task,
    TaskSpec, TaskState, TaskStatus,
};
use store_objects::{
    AddressRange, Annotated as _, FoldedName, Id, IdSource, Orchestration, network, task,
};
use tonic::{Request, Response, Status};

use crate::term;

/// Maximum number of attachments of one node. Workers create no other objects, so this bounds what one of them can store.
const ATTACHMENTS_MAX: usize = 4_096;
/// Maximum number of addresses that a container may wish: one of each family.
const ADDRESSES_MAX: usize = 2;

/// Serves `docker.swarmkit.v1.ResourceAllocator`.
pub struct AttachmentService {
    store: Store<Orchestration>,
    ids: IdSource,
}

impl AttachmentService {
    pub fn new(store: Store<Orchestration>) -> Self {
        Self {
            store,
            ids: IdSource::new(),
        }
    }
}

#[tonic::async_trait]
impl ResourceAllocator for AttachmentService {
    /// Attaches a container of the node that calls.
    ///
    /// - `InvalidArgument`: the request has no network, too many addresses or one outside the network, or the node has too many
    ///   attachments.
    /// - `NotFound`: no network has this id or name.
    /// - `PermissionDenied`: the network is not attachable.
    /// - `FailedPrecondition`: the node is paused or drained.
    async fn attach_network(
        &self,
        request: Request<AttachNetworkRequest>,
    ) -> Result<Response<AttachNetworkResponse>, Status> {
        let peer = Peer::of(&request).map_err(Refusal::from)?;
        let attachment_id = self.ids.next();
        let attached = self
            .store
            .update_async(|tx| attach(tx, &attachment_id, &peer.identity.node, request.get_ref()));
        attached.await.map_err(Refusal::from)?;
        Ok(Response::new(AttachNetworkResponse { attachment_id }))
    }

    /// Removes an attachment of the node that calls.
    ///
    /// - `InvalidArgument`: the id is missing.
    /// - `NotFound`: no attachment has this id.
    /// - `PermissionDenied`: it is another node's, or the task of a service.
    async fn detach_network(
        &self,
        request: Request<DetachNetworkRequest>,
    ) -> Result<Response<DetachNetworkResponse>, Status> {
        let peer = Peer::of(&request).map_err(Refusal::from)?;
        let detached = self
            .store
            .update_async(|tx| detach(tx, &request.get_ref().attachment_id, &peer.identity.node));
        detached.await.map_err(Refusal::from)?;
        Ok(Response::new(DetachNetworkResponse {}))
    }
}

fn attach(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    node: &str,
    request: &AttachNetworkRequest,
) -> Result<(), Refusal> {
    term::check()?;
    let NetworkAttachmentConfig {
        target, addresses, ..
    } = request::part(request.config.as_ref(), "config")?;
    if addresses.len() > ADDRESSES_MAX {
        return Err(Invalid::argument(format!(
            "a container has at most {ADDRESSES_MAX} addresses"
        ))
        .at("config.addresses")
        .into());
    }
    let named = || tx.find(network::BY_NAME.eq(FoldedName::new(target))).next();
    let network = tx
        .get::<Network>(Id::new(target))
        .or_else(named)
        .ok_or_else(|| Refusal::not_found::<Network>(target))?;
    if !network.spec.as_ref().is_some_and(|spec| spec.attachable) {
        let text = format!("network {target} not manually attachable");
        return Err(Invalid::new(Code::PermissionDenied, text)
            .advise("create it with --attachable")
            .into());
    }
    require_addresses_in(network, addresses)?;
    require_active(tx, node)?;
    let spec = TaskSpec {
        runtime: Some(Runtime::Attachment(NetworkAttachmentSpec {
            container_id: request.container_id.clone(),
        })),
        networks: vec![NetworkAttachmentConfig {
            target: network.id.clone(),
            addresses: addresses.clone(),
            ..NetworkAttachmentConfig::default()
        }],
        ..TaskSpec::default()
    };
    let own = tx
        .find(task::BY_NODE.eq(Id::new(node)))
        .filter(|task| is_attachment(task));
    // An engine that crashes detaches nothing. It attaches its containers again, and they may wish the same addresses.
    let (mut stale, others): (Vec<_>, Vec<_>) = own
        .cloned()
        .partition(|task| task::has_ended(task) || task.spec.as_deref() == Some(&spec));
    if others.len() >= ATTACHMENTS_MAX {
        return Err(
            Invalid::argument(format!("a node has at most {ATTACHMENTS_MAX} attachments"))
                .advise("stop some of its containers")
                .into(),
        );
    }
    // Attachments that hold the wished addresses come first. Later requests delete the attachments for which there is no room.
    stale.sort_by_key(|task| task::has_ended(task));
    write_while_room(tx, &stale, |tx, task| {
        tx.delete::<Task>(Id::new(&task.id)).map(drop)
    })?;
    tx.create(Task {
        id: id.to_owned(),
        node_id: node.to_owned(),
        spec: Some(Shared::new(spec)),
        status: Some(TaskStatus {
            timestamp: Some(tx.now().into()),
            message: "created".to_owned(),
            ..TaskStatus::default()
        }),
        desired_state: TaskState::Running.into(),
        ..Task::default()
    })?;
    Ok(())
}

fn detach(tx: &mut WriteTx<'_, Orchestration>, id: &str, node: &str) -> Result<(), Refusal> {
    term::check()?;
    request::id(id, "attachment_id")?;
    let task = tx
        .get::<Task>(Id::new(id))
        .ok_or_else(|| Refusal::NotFound {
            table: "attachment",
            id: id.to_owned(),
        })?;
    if task.node_id != node || !is_attachment(task) {
        return Err(Invalid::new(
            Code::PermissionDenied,
            format!("attachment {id} doesn't belong to this node"),
        )
        .into());
    }
    tx.delete::<Task>(Id::new(id))?;
    Ok(())
}

/// Fails if the attachment would wait for an address that the network does not have. The engine would only report a timeout.
fn require_addresses_in(network: &Network, addresses: &[String]) -> Result<(), Invalid> {
    let configs = network.ipam.iter().flat_map(|ipam| &ipam.configs);
    let ranges: Vec<_> = configs.filter_map(AddressRange::of).collect();
    let is_allowed = |text: &&String| {
        let address = text.split('/').next().unwrap_or_default().parse::<IpAddr>();
        let allows = |address: IpAddr| ranges.iter().any(|range| range.allows(address));
        text.is_empty() || address.is_ok_and(|address| allows(address.to_canonical()))
    };
    match addresses.iter().find(|text| !is_allowed(text)) {
        // Without ranges, the network is not allocated yet, or its nodes choose the addresses.
        Some(text) if !ranges.is_empty() => {
            let name = network.name();
            let text = format!("address {text:?} is not one for containers of network {name}");
            Err(Invalid::argument(text)
                .at("config.addresses")
                .advise("choose one in its subnets that is not a gateway"))
        }
        _ => Ok(()),
    }
}

/// Fails if the scheduler would not give the attachment to its node.
fn require_active(tx: &WriteTx<'_, Orchestration>, id: &str) -> Result<(), NodeRefusal> {
    let node = tx.get::<Node>(Id::new(id)).ok_or(NodeRefusal::NoSuchNode)?;
    match node.spec.as_ref().map(NodeSpec::availability) {
        None | Some(Availability::Active) => Ok(()),
        Some(_) => Err(NodeRefusal::NotActive { id: id.to_owned() }),
    }
}
