//! Changes both nodes of a machine, its manager and its engine, in one transaction. So a request that is refused changes neither.
//!
//! The request is for one node, and a header names the other.

use store_objects::wire::{
    Node, NodeRole, RemoveNodeRequest, UpdateNodeRequest, UpdateNodeResponse,
};
use tonic::transport::Channel;
use tonic::{Request, Status};

use crate::control_client::ControlClient;

/// Header of `UpdateNode` with the id of a node that is also to be promoted.
pub const PROMOTE_HEADER: &str = "statehouse-also-promote";
/// Header of `UpdateNode` with the id of a node that is also to be demoted.
pub const DEMOTE_HEADER: &str = "statehouse-also-demote";
/// Header of `RemoveNode` with the id of a node that is also to be removed.
pub const REMOVE_HEADER: &str = "statehouse-also-remove";
/// Header of the leader's responses. Without it, a client of release 0.2.14 sends a second request for the other node.
pub const CONFIRMATION_HEADER: &str = "statehouse-also-done";

/// Updates the node of an engine, and gives the manager on its machine a role.
///
/// # Errors
/// Those of `UpdateNode`, for either node.
pub async fn update(
    control: &mut ControlClient<Channel>,
    engine: UpdateNodeRequest,
    manager: &Node,
    role: NodeRole,
) -> Result<UpdateNodeResponse, Status> {
    if manager.spec.clone().unwrap_or_default().desired_role() == role {
        return Ok(control.update_node(engine).await?.into_inner());
    }
    let header = match role {
        NodeRole::Manager => PROMOTE_HEADER,
        NodeRole::Worker => DEMOTE_HEADER,
    };
    let request = with_header(engine, header, &manager.id)?;
    Ok(control.update_node(request).await?.into_inner())
}

/// Removes the nodes of a demoted manager and of the engine on its machine.
///
/// # Errors
/// Those of `RemoveNode`, for either node.
pub async fn remove(
    control: &mut ControlClient<Channel>,
    manager: &str,
    engine: &str,
    force: bool,
) -> Result<(), Status> {
    let removal = RemoveNodeRequest {
        node_id: manager.to_owned(),
        force,
    };
    let request = with_header(removal, REMOVE_HEADER, engine)?;
    control.remove_node(request).await.map(drop)
}

fn with_header<M>(message: M, name: &'static str, id: &str) -> Result<Request<M>, Status> {
    let invalid = |_| Status::invalid_argument(format!("{id:?} is not the id of a node"));
    let mut request = Request::new(message);
    request
        .metadata_mut()
        .insert(name, id.parse().map_err(invalid)?);
    Ok(request)
}
