//! Managers, and the engines on their machines.
//!
//! A manager is a `stated`, and runs no containers. The engine beside it is a node of its own, with the role and the certificate of a
//! worker. The leader records such a pair in custom index entries of the engine's spec. Neither nodes nor clients can write these.

use crate::Annotated as _;
use crate::wire::{IndexEntry, Node, NodeRole, NodeSpec};

/// Key of the index entry whose value is the node id of the engine's manager.
pub const MANAGER_KEY: &str = "statehouse.manager";
/// Key of the index entry whose value is the path of that manager's Docker socket.
pub const DOCKER_SOCKET_KEY: &str = "statehouse.docker-socket";
/// Key of the index entry whose value changes whenever that manager creates its socket anew.
pub const SOCKET_ID_KEY: &str = "statehouse.docker-socket-id";

/// The label in a manager's description with the node id of its engine.
pub const ENGINE_LABEL: &str = "statehouse.engine";

/// What a `stated` reports in place of an engine's version, before its own.
pub const PROGRAM: &str = "stated ";

/// Whether a node is a `stated`, so that it can run no tasks.
///
/// A worker can report any description, so the description counts only for a node without a stored certificate. Every node gets one when
/// it joins. Only the leader removes it, when the node becomes a member of the log.
#[must_use]
pub fn is_manager_process(node: &Node) -> bool {
    let description = node.description.as_deref();
    let engine = description.and_then(|description| description.engine.as_ref());
    node.certificate.is_none()
        && engine.is_some_and(|engine| engine.engine_version.starts_with(PROGRAM))
}

/// Whether a node is a `stated` that an operator has demoted.
#[must_use]
pub fn is_demoted_manager(node: &Node) -> bool {
    let role = node.spec.as_ref().map(NodeSpec::desired_role);
    role == Some(NodeRole::Worker) && is_manager_process(node)
}

/// The former name of [`is_manager_process`].
#[deprecated(since = "0.2.3", note = "use `is_manager_process`")]
#[must_use]
pub fn is_stated(node: &Node) -> bool {
    is_manager_process(node)
}

/// Returns the node id of the manager that an engine is paired with.
#[must_use]
pub fn manager_of(engine: &Node) -> Option<&str> {
    value(engine, MANAGER_KEY)
}

/// Returns the one of `managers` that runs on an engine's machine: its paired manager, or else one that names the engine, as a demoted
/// manager still does. Clients treat the two nodes as one machine; only [`manager_of`] gives the engine any rights.
pub fn manager_beside<'a>(
    engine: &Node,
    managers: impl IntoIterator<Item = &'a Node>,
) -> Option<&'a Node> {
    let names_engine = |manager: &Node| {
        let description = manager.description.as_deref();
        let labels = description.and_then(|description| Some(&description.engine.as_ref()?.labels));
        is_manager_process(manager)
            && labels.and_then(|labels| labels.get(ENGINE_LABEL)) == Some(&engine.id)
    };
    let paired = manager_of(engine);
    managers
        .into_iter()
        .find(|manager| paired.map_or_else(|| names_engine(manager), |id| id == manager.id))
}

/// Returns the path at which the manager of a paired engine serves Docker's API, if it does.
#[must_use]
pub fn docker_socket(engine: &Node) -> Option<&str> {
    value(engine, DOCKER_SOCKET_KEY)
}

/// Returns what tells the current socket at that path from earlier ones.
#[must_use]
pub fn socket_id(engine: &Node) -> Option<&str> {
    value(engine, SOCKET_ID_KEY)
}

/// Replaces the pairing in the spec of a node.
pub fn set(
    spec: &mut NodeSpec,
    manager: Option<&str>,
    docker_socket: Option<&str>,
    socket_id: Option<&str>,
) {
    for (key, value) in [
        (MANAGER_KEY, manager),
        (DOCKER_SOCKET_KEY, docker_socket),
        (SOCKET_ID_KEY, socket_id),
    ] {
        if let Some(annotations) = &mut spec.annotations {
            annotations.indices.retain(|entry| entry.key != key);
        }
        if let Some(value) = value {
            spec.annotations
                .get_or_insert_default()
                .indices
                .push(IndexEntry {
                    key: key.to_owned(),
                    val: value.to_owned(),
                });
        }
    }
}

fn value<'a>(node: &'a Node, key: &str) -> Option<&'a str> {
    node.indices()
        .iter()
        .find(|entry| entry.key == key)
        .map(|entry| &*entry.val)
}
