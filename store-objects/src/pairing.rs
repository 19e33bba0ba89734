//! Managers, and the engines on their machines.
//!
//! A manager is a `stated`, and runs no containers. The engine beside it is a node of its own, with the role and the certificate of a
//! worker. The leader records such a pair in custom index entries of the engine's spec. Neither nodes nor clients can write these.

use std::path::Path;

use crate::Annotated as _;
use crate::internal::reserved;
use crate::wire::node_status::State;
use crate::wire::task_spec::Runtime;
use crate::wire::{IndexEntry, Mount, Node, NodeRole, NodeSpec, TaskSpec, mount};

/// Key of the index entry whose value is the node id of the engine's manager.
pub const MANAGER_KEY: &str = reserved::MANAGER_KEY;
/// Key of the index entry whose value is the path of that manager's Docker socket.
pub const DOCKER_SOCKET_KEY: &str = reserved::DOCKER_SOCKET_KEY;
/// Key of the index entry whose value changes whenever that manager creates its socket anew.
pub const SOCKET_ID_KEY: &str = reserved::SOCKET_ID_KEY;
/// Key of the index entry that has the node id of that manager while it does not answer the leader.
pub const ABSENT_KEY: &str = reserved::ABSENT_KEY;

/// The label in a manager's description with the node id of its engine.
pub const ENGINE_LABEL: &str = reserved::ENGINE_LABEL;
/// The label with the addresses at which that engine reaches the manager within their machine, separated by commas.
pub const LOCAL_ADDRESSES_LABEL: &str = reserved::LOCAL_ADDRESSES_LABEL;
/// The label with the IP addresses that the manager has advertised before its current one, separated by commas.
pub const FORMER_ADDRESSES_LABEL: &str = reserved::FORMER_ADDRESSES_LABEL;
/// The label that says what is wrong with that engine.
pub const PROBLEM_LABEL: &str = reserved::PROBLEM_LABEL;

/// The paths of Docker's socket. A task that mounts one of them on a paired engine gets the manager's socket.
const SOCKET_PATHS: [&str; 2] = ["/var/run/docker.sock", "/run/docker.sock"];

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
    let names_engine = |manager: &Node| label(manager, ENGINE_LABEL) == Some(&engine.id);
    let paired = manager_of(engine);
    managers
        .into_iter()
        .find(|manager| paired.map_or_else(|| names_engine(manager), |id| id == manager.id))
}

/// Returns a label that a manager reports about its machine. `None` for other nodes, which could report anything.
#[must_use]
pub fn label<'a>(manager: &'a Node, key: &str) -> Option<&'a str> {
    let engine = manager.description.as_deref()?.engine.as_ref()?;
    let value = engine.labels.get(key)?;
    is_manager_process(manager).then_some(value)
}

/// Returns what a manager that is up has found wrong with its engine.
#[must_use]
pub fn engine_problem(manager: &Node) -> Option<&str> {
    let is_up = manager.status.as_ref()?.state() == State::Ready;
    label(manager, PROBLEM_LABEL).filter(|_| is_up)
}

/// Whether the manager of a paired engine is down, locked or cut off.
#[must_use]
pub fn is_manager_absent(engine: &Node) -> bool {
    value(engine, ABSENT_KEY).is_some_and(|absent| manager_of(engine) == Some(absent))
}

/// Whether a task that [mounts Docker's socket](mounts_docker_socket) would get one that does not answer on this node.
#[must_use]
pub fn has_dead_socket(node: &Node) -> bool {
    is_manager_absent(node) && docker_socket(node).is_some()
}

/// Whether a task mounts Docker's socket at its usual path.
#[must_use]
pub fn mounts_docker_socket(spec: Option<&TaskSpec>) -> bool {
    let runtime = spec.and_then(|spec| spec.runtime.as_ref());
    matches!(runtime, Some(Runtime::Container(container)) if container.mounts.iter().any(is_docker_socket))
}

/// Whether the source of a mount is the usual path of Docker's socket.
#[must_use]
pub fn is_docker_socket(mount: &Mount) -> bool {
    let source = Path::new(&mount.source);
    mount.r#type == i32::from(mount::Type::Bind) && SOCKET_PATHS.map(Path::new).contains(&source)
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
    set_value(spec, MANAGER_KEY, manager);
    set_value(spec, DOCKER_SOCKET_KEY, docker_socket);
    set_value(spec, SOCKET_ID_KEY, socket_id);
    set_value(spec, ABSENT_KEY, None);
}

/// Records in the spec of a paired engine that its manager, which has this node id, is absent. `None` records that it is back.
pub fn set_absent(spec: &mut NodeSpec, manager: Option<&str>) {
    set_value(spec, ABSENT_KEY, manager);
}

fn set_value(spec: &mut NodeSpec, key: &str, value: Option<&str>) {
    if let Some(annotations) = &mut spec.annotations {
        annotations.indices.retain(|entry| entry.key != key);
    }
    if let Some(value) = value {
        let (key, val) = (key.to_owned(), value.to_owned());
        let annotations = spec.annotations.get_or_insert_default();
        annotations.indices.push(IndexEntry { key, val });
    }
}

fn value<'a>(node: &'a Node, key: &str) -> Option<&'a str> {
    node.indices()
        .iter()
        .find(|entry| entry.key == key)
        .map(|entry| &*entry.val)
}
