//! Managers, and the engines on their machines.
//!
//! A manager is a `stated`, and runs no containers. The engine beside it is a node of its own, with the role and the certificate of a
//! worker. The leader records such a pair in custom index entries of the engine's spec. Neither nodes nor clients can write these.

use crate::Annotated as _;
use crate::wire::{IndexEntry, Node, NodeSpec};

/// Key of the index entry whose value is the node id of the engine's manager.
pub const MANAGER_KEY: &str = "statehouse.manager";
/// Key of the index entry whose value is the path of that manager's Docker socket.
pub const DOCKER_SOCKET_KEY: &str = "statehouse.docker-socket";
/// Key of the index entry whose value changes whenever that manager creates its socket anew.
pub const SOCKET_ID_KEY: &str = "statehouse.docker-socket-id";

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
