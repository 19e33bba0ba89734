//! Tasks: a task runs a service's spec once, on one node.

mod decode;

use std::borrow::Cow;

use store_core::plumbing::Indexes;
use store_core::{Index, Key, KeyBuf, Object};

use super::{ById, extract, runtime};
use crate::wire::{Config, IndexEntry, Network, Node, Secret, Service, Task, TaskState, Volume};
use crate::{Annotated, FoldedName, Id};

/// The id.
pub const BY_ID: ById<Task> = ById::NEW;

/// The task's [`name`]. Not unique.
pub const BY_NAME: Index<Task, FoldedName> =
    Index::non_unique("name", |task, keys| keys.push(FoldedName::new(&name(task))));

/// Each custom index entry of the task's own annotations.
pub const BY_CUSTOM: Index<Task, IndexEntry> = Index::non_unique("custom", extract::custom);

/// The runtime: `attachment`, `container`, or the kind of a generic runtime in lower case.
///
/// Queries are case-sensitive, so use lower case.
pub const BY_RUNTIME: Index<Task, str> = Index::non_unique("runtime", |task, keys| {
    runtime::runtime(task.spec.as_deref(), keys);
});

/// The service. Empty for a task without a service.
pub const BY_SERVICE: Index<Task, Id<Service>> = Index::non_unique("serviceid", |task, keys| {
    keys.push(Id::new(&task.service_id));
});

/// The node. Empty until the task is assigned to one.
pub const BY_NODE: Index<Task, Id<Node>> =
    Index::non_unique("nodeid", |task, keys| keys.push(Id::new(&task.node_id)));

/// The slot within the service.
pub const BY_SLOT: Index<Task, Slot> = Index::non_unique("slot", |task, keys| {
    keys.push(&Slot {
        service: task.service_id.clone(),
        slot: task.slot,
    });
});

/// The number of the desired state; see [`TaskState`].
pub const BY_DESIRED_STATE: Index<Task, i32> =
    Index::non_unique("desiredstate", |task, keys| keys.push(&task.desired_state));

/// The number of the actual [`state`].
pub const BY_STATE: Index<Task, i32> = Index::non_unique("taskstate", |task, keys| {
    keys.push(&state(task));
});

/// Each network in the spec. The networks that the task is actually attached to are not indexed.
pub const BY_NETWORK: Index<Task, Id<Network>> = Index::non_unique("network", |task, keys| {
    if let Some(spec) = &task.spec {
        runtime::networks(&spec.networks, keys);
    }
});

/// Each secret that the container uses.
pub const BY_SECRET: Index<Task, Id<Secret>> = Index::non_unique("secret", |task, keys| {
    runtime::secrets(task.spec.as_deref(), keys);
});

/// Each config that the container uses.
pub const BY_CONFIG: Index<Task, Id<Config>> = Index::non_unique("config", |task, keys| {
    runtime::configs(task.spec.as_deref(), keys);
});

/// Each volume that is assigned to the task.
pub const BY_VOLUME: Index<Task, Id<Volume>> =
    Index::non_unique("volumeattachment", |task, keys| {
        task.volumes
            .iter()
            .for_each(|attachment| keys.push(Id::new(&attachment.id)));
    });

/// The status message of a task whose node was removed, as in SwarmKit.
pub const ORPHANED_BY_REMOVAL: &str = "Task belonged to a node that has been deleted";

/// A slot of a replicated service. Each slot has one running task.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Slot {
    /// The service's id.
    pub service: String,
    /// The number of the slot, from 1. Tasks of global services, which belong to a node, have 0.
    pub slot: u64,
}

impl Key for Slot {
    fn encode(&self, out: &mut KeyBuf) {
        self.service.encode(out);
        self.slot.encode(out);
    }
}

/// Returns the name of a task (SwarmKit `api/naming`).
///
/// This is the task's own name if it has one. Otherwise the name consists of the service's name, the slot and the task's id;
/// without a slot, the node's id replaces it.
///
/// ```
/// use store_objects::{task, wire::{Annotations, Task}};
/// let service = Annotations { name: "web".into(), ..Annotations::default() };
/// let task = Task { id: "x7".into(), slot: 3, service_annotations: Some(service.into()), ..Task::default() };
/// assert_eq!(task::name(&task), "web.3.x7");
/// ```
#[must_use]
pub fn name(task: &Task) -> Cow<'_, str> {
    let own = Annotated::name(task);
    if !own.is_empty() {
        return Cow::Borrowed(own);
    }
    let Task {
        id,
        slot,
        node_id,
        service_annotations,
        ..
    } = task;
    let service = service_annotations
        .as_ref()
        .map_or("", |annotations| &annotations.name);
    // Every change of a task computes this key, and `format!` would allocate several times.
    let number = slot.to_string();
    let place = if *slot == 0 { node_id } else { &number };
    Cow::Owned([service, place, id].join("."))
}

/// Returns the number of the actual state: what the node has reported, or the manager before the task has a node. See [`TaskState`].
#[must_use]
pub fn state(task: &Task) -> i32 {
    task.status.as_ref().map_or(0, |status| status.state)
}

/// Whether the task will never run again.
///
/// ```
/// use store_objects::{task, wire::{Task, TaskState, TaskStatus}};
/// let status = TaskStatus { state: TaskState::Failed.into(), ..TaskStatus::default() };
/// assert!(task::has_ended(&Task { status: Some(status), ..Task::default() }));
/// assert!(!task::has_ended(&Task::default()));
/// ```
#[must_use]
pub fn has_ended(task: &Task) -> bool {
    state(task) > i32::from(TaskState::Running)
}

/// Whether the task should run, or complete. Otherwise the manager has told it to stop.
#[must_use]
pub const fn is_wanted(task: &Task) -> bool {
    task.desired_state <= TaskState::Complete as i32
}

/// Whether a node may have started the task, and has not reported its end.
#[must_use]
pub fn may_run(task: &Task) -> bool {
    (TaskState::Assigned.into()..=TaskState::Running.into()).contains(&state(task))
}

impl Object for Task {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME)
            .add(BY_CUSTOM)
            .add(BY_RUNTIME)
            .add(BY_SERVICE)
            .add(BY_NODE)
            .add(BY_SLOT)
            .add(BY_DESIRED_STATE)
            .add(BY_STATE)
            .add(BY_NETWORK)
            .add(BY_SECRET)
            .add(BY_CONFIG)
            .add(BY_VOLUME);
    }

    stored_as_message!();
}

encoded_as_message!(Task, decode::decode);
