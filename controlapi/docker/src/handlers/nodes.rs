//! `/nodes`. Filters apply to nodes as they are shown, so they run here and not in the control API.

use axum::response::Response;
use controlapi_rpc::machine;
use store_objects::Annotated as _;
use store_objects::wire::{Node, NodeSpec, RemoveNodeRequest, UpdateNodeRequest};

use super::respond;
use crate::call::Call;
use crate::error::{Error, Result};
use crate::objects::kept::PreserveFields as _;
use crate::objects::node::is_listed;
use crate::objects::words::{MEMBERSHIP, ROLE};
use crate::pairs::Machine;

pub(crate) async fn list(call: Call<'_>) -> Result<Response> {
    let filters =
        call.query
            .filters()?
            .only(&["id", "label", "membership", "name", "node.label", "role"])?;
    let roles = filters.numbers("role", &ROLE)?;
    let memberships = filters.numbers("membership", &MEMBERSHIP)?;
    let is_selected = |node: &Node| {
        let description = node.description.as_deref();
        let hostname = description.map_or("", |description| &description.hostname);
        let engine = description.and_then(|description| description.engine.as_ref());
        let membership = node.spec.as_ref().map_or(0, |spec| spec.membership);
        is_listed(node)
            && filters.allows("id", |start| node.id.starts_with(start))
            && filters.allows("name", |start| hostname.starts_with(start))
            && filters.allows_labels("label", engine.map(|engine| &engine.labels))
            && filters.allows_labels("node.label", node.annotations().map(|own| &own.labels))
            && (roles.is_empty() || roles.contains(&node.role))
            && (memberships.is_empty() || memberships.contains(&membership))
    };
    let nodes = Machine::all(&call.control)
        .await?
        .into_iter()
        .map(Machine::shown);
    Ok(respond::json(
        &nodes.filter(is_selected).collect::<Vec<_>>(),
    ))
}

pub(crate) async fn inspect(call: Call<'_>, id: &str) -> Result<Response> {
    Ok(respond::json(
        &Machine::find(&call.control, id).await?.shown(),
    ))
}

/// Of a pair, the manager gets the role, and the engine everything else: with a manager's role, it would try to become one.
pub(crate) async fn update(mut call: Call<'_>, id: &str) -> Result<Response> {
    let mut spec: NodeSpec = call.spec().await?;
    let version = call.query.version("node")?;
    let Machine { node, manager } = Machine::find(&call.control, id).await?;
    let stored = node.spec.unwrap_or_default();
    spec.preserve_fields(&stored);
    let role = spec.desired_role();
    if manager.is_some() {
        spec.desired_role = stored.desired_role;
    }
    let request = UpdateNodeRequest {
        node_id: node.id.clone(),
        node_version: Some(version),
        spec: Some(spec),
    };
    match manager {
        Some(manager) => {
            let updated =
                machine::update(&mut call.control.client(), request, &manager, role).await;
            updated.map_err(|status| Error::from(status).of_pair(&manager.id, &node.id))?;
        }
        None => call.control.call(request).await?,
    }
    Ok(respond::done())
}

/// Removes both nodes of a pair, or neither. The ID of its manager means only the manager, so that one can be replaced.
pub(crate) async fn remove(call: Call<'_>, id: &str) -> Result<Response> {
    let force = call.query.flag("force")?;
    let Machine { node, manager } = Machine::find(&call.control, id).await?;
    match manager {
        Some(manager) if manager.id != id => {
            let removed =
                machine::remove(&mut call.control.client(), &manager.id, &node.id, force).await;
            removed.map_err(|status| Error::from(status).of_pair(&manager.id, &node.id))?;
        }
        manager => {
            let node_id = manager.unwrap_or(node).id;
            call.control
                .call(RemoveNodeRequest { node_id, force })
                .await?;
        }
    }
    Ok(respond::done())
}
