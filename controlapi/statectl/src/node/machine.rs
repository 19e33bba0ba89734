//! Changes and removes nodes. A manager and the engine beside it are one machine with one name, also while the manager is demoted.
//!
//! The name resolves to the engine. A change of the role applies to the manager, and so does a removal after a demotion.

use std::mem::replace;

use controlapi_rpc::machine;
use store_objects::pairing::{is_demoted_manager, is_manager_process, manager_beside};
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, NodeRole, NodeSpec, NodeStatus, UpdateNodeRequest};

use super::hostname;
use crate::connect::Client;
use crate::edit::{Edited, edit};
use crate::error::{Error, is_conflict};
use crate::kind::{Kind as _, Requests as _};
use crate::requests::Remove as _;
use crate::selection::Selection;
use crate::session::Session;
use crate::verbs::Named;

/// Changes the role of nodes, if there is one, and the rest of their specs.
pub(super) async fn update(
    named: Named,
    session: &mut Session<'_>,
    role: Option<NodeRole>,
    change: impl Fn(&mut NodeSpec),
) -> Result<(), Error> {
    let Some(role) = role else {
        return named.edit::<Node>(session, change).await;
    };
    let nodes = named.to_change::<Node>(session).await?;
    let managers = managers(&mut session.client).await?;
    for node in nodes {
        let client = &mut session.client;
        let edited = if let Some(manager) = manager_beside(&node, &managers) {
            update_machine(client, node, manager, role, &change).await?
        } else {
            let change = |spec: &mut NodeSpec| {
                change(spec);
                spec.desired_role = role.into();
                Ok(())
            };
            edit(client, node, None, change).await?
        };
        session.print_edited(edited)?;
    }
    Ok(())
}

/// Changes the spec of an engine and the role of its manager together. Returns the manager.
async fn update_machine(
    client: &mut Client,
    mut engine: Node,
    manager: &Node,
    role: NodeRole,
    change: impl Fn(&mut NodeSpec),
) -> Result<Edited<Node>, Error> {
    loop {
        let mut spec = engine.spec.clone().unwrap_or_default();
        change(&mut spec);
        let has_role = manager.spec.as_ref().map(NodeSpec::desired_role) == Some(role);
        if has_role && engine.spec.as_ref() == Some(&spec) {
            return Ok(Edited::Unchanged(manager.clone()));
        }
        let request = UpdateNodeRequest {
            node_id: engine.id.clone(),
            node_version: engine.meta.and_then(|meta| meta.version),
            spec: Some(spec),
        };
        let updated = machine::update(&mut client.control, request, manager, role).await;
        match updated {
            Ok(_) => break,
            Err(status) if is_conflict(&status) => {
                let newer = Node::get(client, &engine.id).await?;
                if replace(&mut engine, newer).meta == engine.meta {
                    return Err(status.into());
                }
            }
            Err(status) => return Err(status.into()),
        }
    }
    // A manager that has demoted itself no longer answers.
    let stored = Node::get(client, &manager.id).await;
    Ok(Edited::Changed(stored.unwrap_or_else(|_| {
        let mut manager = manager.clone();
        manager.spec.get_or_insert_default().desired_role = role.into();
        manager
    })))
}

/// Removes nodes. If one of them does not exist, removes none.
pub(super) async fn remove(
    named: Named,
    session: &mut Session<'_>,
    force: bool,
) -> Result<(), Error> {
    let nodes = named.to_change::<Node>(session).await?;
    let mut managers = managers(&mut session.client).await?;
    // A manager that the command names itself is removed in its own turn.
    managers.retain(|manager| {
        is_demoted_manager(manager) && nodes.iter().all(|node| node.id != manager.id)
    });
    for node in &nodes {
        let is_by_name = named.contains(&node.display_name()) || named.contains(hostname(node));
        let is_up = node.status.as_ref().map(NodeStatus::state) == Some(State::Ready);
        match manager_beside(node, &managers).filter(|_| is_by_name) {
            None => {
                Node::remove(&mut session.client, &node.id, force).await?;
                session.print_one(node)?;
            }
            Some(manager) if is_up && !force => {
                Node::remove(&mut session.client, &manager.id, force).await?;
                session.print_one(manager)?;
                session.note(&format!(
                    "removed the manager; its engine is up, and stays as worker {}",
                    node.id
                ))?;
            }
            Some(manager) => {
                machine::remove(&mut session.client.control, &manager.id, &node.id, force).await?;
                session.print_one(manager)?;
                session.print_one(node)?;
            }
        }
    }
    Ok(())
}

/// Returns the nodes that are a `stated`, including demoted ones.
async fn managers(client: &mut Client) -> Result<Vec<Node>, Error> {
    let mut nodes = Node::list(client, &Selection::default()).await?;
    nodes.retain(is_manager_process);
    Ok(nodes)
}
