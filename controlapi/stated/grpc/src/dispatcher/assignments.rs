//! The stream of a node's tasks, with the secrets and configs that they need.
//!
//! The first message is complete: the node removes every other container. The later ones contain the changes. A lone change
//! leaves at once; those that follow it closely leave together.

use std::collections::{BTreeMap, BTreeSet};
use std::future::ready;
use std::time::Duration;

use controlapi::NodeRefusal;
use orchestrator::is_attachment;
use stated_manager::socket_mounts;
use store_core::{Change, Event, Follow, Followed, Read as _, Snapshot, Watch, WatchEnd};
use store_objects::internal::notes::without_notes;
use store_objects::task::{self, has_ended, state};
use store_objects::wire::assignment::Item;
use store_objects::wire::assignment_change::AssignmentAction;
use store_objects::wire::assignments_message::Type;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Assignment, AssignmentChange, AssignmentsMessage, Config, ContainerSpec, FileTarget, Secret,
    Task, TaskSpec, TaskState, config_reference, secret_reference,
};
use store_objects::{Id, Orchestration};
use tokio::time::sleep;

use super::Dispatcher;
use super::session::Session;
use crate::streams::Sender;

/// Owner of secret and config files if the service sets none. Engines cannot start a container without.
const OWNER: &str = "0";

/// Head start for the session's message with the node's own address. Engines wait for that address for a service's task, but reject an
/// attachment without it.
const ATTACHMENT_DELAY: Duration = Duration::from_millis(250);

/// Minimum time between two messages, in which further changes gather. The node answers each message.
const PAUSE: Duration = Duration::from_millis(20);
/// Number of changed tasks after which a message takes no further transaction, and the next one follows without a pause.
const GATHERED_MAX: usize = 200;

impl Dispatcher {
    /// Sends the tasks of a node, then their changes. Returns why the session has ended.
    pub(super) async fn assign(
        &self,
        session: &Session,
        messages: &Sender<AssignmentsMessage>,
    ) -> NodeRefusal {
        let store = &self.shared.store;
        let mut assigned = Assigned::new(session.node.clone());
        let watch = Watch::query(task::BY_NODE.eq(Id::new(&session.node)));
        let mut tasks = store
            .follow(watch.filter(|event| changed(event).is_some()))
            .skipping_ahead();
        loop {
            let gathered = tokio::select! {
                gathered = gather(&mut tasks) => gathered,
                refusal = self.end_of(session) => return refusal,
            };
            let (is_full, next) = match gathered {
                Ok(Gathered::Everything) => (false, assigned.everything(&store.view())),
                Ok(Gathered::Tasks(ids)) => (
                    ids.len() >= GATHERED_MAX,
                    assigned.changes(&store.view(), ids),
                ),
                Err(_) => return NodeRefusal::MustDisconnect,
            };
            if let Some(message) = next {
                if message.changes.iter().any(is_new_attachment) {
                    sleep(ATTACHMENT_DELAY).await;
                }
                // Fails if the client has disconnected. The caller notices that.
                let _ = messages.send(message).await;
                if !is_full {
                    sleep(PAUSE).await;
                }
            }
        }
    }
}

/// What has changed since the last message.
enum Gathered {
    Everything,
    /// The ids of tasks, each with whether to send the task.
    Tasks(BTreeMap<String, bool>),
}

/// Waits for a transaction, and returns its changes with those of the later ones so far.
async fn gather(tasks: &mut Follow<Orchestration>) -> Result<Gathered, WatchEnd> {
    let mut ids = BTreeMap::new();
    while ids.len() < GATHERED_MAX {
        let next = tokio::select! {
            biased;
            next = tasks.recv_async() => next?,
            () = ready(()), if !ids.is_empty() => break,
        };
        let Followed::Changes(batch) = next else {
            return Ok(Gathered::Everything);
        };
        for (task, is_new) in batch.iter().filter_map(changed) {
            *ids.entry(task.id.clone()).or_default() |= is_new;
        }
    }
    Ok(Gathered::Tasks(ids))
}

/// Returns the task of an event that matters to its node, and whether to send the task. One that has only ended releases its secrets.
fn changed(event: &Event) -> Option<(&Task, bool)> {
    match event.of::<Task>()? {
        Change::Updated {
            old: Some(old),
            new,
        } if !is_news(old, new) => (!has_ended(old) && has_ended(new)).then_some((new, false)),
        change => Some((change.object(), true)),
    }
}

/// A secret or config, by id.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Dependency {
    Secret(String),
    Config(String),
}

/// What a node has been sent.
#[derive(Debug)]
struct Assigned {
    node: String,
    tasks: BTreeSet<String>,
    /// The unfinished tasks that use each secret and config.
    users: BTreeMap<Dependency, BTreeSet<String>>,
    /// Number of messages.
    sent: u64,
}

impl Assigned {
    const fn new(node: String) -> Self {
        Self {
            node,
            tasks: BTreeSet::new(),
            users: BTreeMap::new(),
            sent: 0,
        }
    }

    /// Returns the first message, or one that corrects everything that may have changed since the last one.
    fn everything(&mut self, view: &Snapshot<Orchestration>) -> Option<AssignmentsMessage> {
        let tasks = view.find(task::BY_NODE.eq(Id::new(&self.node)));
        let mut ids: BTreeSet<_> = tasks.map(|task| task.id.clone()).collect();
        ids.extend(self.tasks.iter().cloned());
        let changes = self.update(view, ids.into_iter().map(|id| (id, true)));
        (self.sent == 0 || !changes.is_empty()).then(|| self.message(changes))
    }

    /// Returns the message for changed tasks, if the node has to know of them.
    fn changes(
        &mut self,
        view: &Snapshot<Orchestration>,
        ids: BTreeMap<String, bool>,
    ) -> Option<AssignmentsMessage> {
        let changes = self.update(view, ids.into_iter());
        (!changes.is_empty()).then(|| self.message(changes))
    }

    /// Updates the record for some tasks, each with whether to send it, and returns the changes for the node.
    fn update(
        &mut self,
        view: &Snapshot<Orchestration>,
        tasks: impl Iterator<Item = (String, bool)>,
    ) -> Vec<AssignmentChange> {
        let mut changes = Vec::new();
        for (id, is_new) in tasks {
            let task = view.get::<Task>(Id::new(&id));
            let task = task.filter(|task| task.node_id == self.node && is_assigned(task));
            let needed = task.filter(|task| !has_ended(task));
            let needed = needed.map_or_default(|task| dependencies(task));
            self.release(&id, &needed, &mut changes);
            for dependency in needed {
                self.acquire(&id, dependency, view, &mut changes);
            }
            if let Some(task) = task {
                if self.tasks.insert(id) || is_new {
                    changes.push(change(
                        AssignmentAction::Update,
                        Item::Task(for_node(view, task)),
                    ));
                }
            } else if self.tasks.remove(&id) {
                let task = Task {
                    id,
                    ..Task::default()
                };
                changes.push(change(AssignmentAction::Remove, Item::Task(task)));
            }
        }
        changes
    }

    /// Removes what a task no longer needs, if no other task on the node does.
    fn release(
        &mut self,
        task: &str,
        needed: &BTreeSet<Dependency>,
        changes: &mut Vec<AssignmentChange>,
    ) {
        self.users.retain(|dependency, users| {
            if needed.contains(dependency) || !users.remove(task) || !users.is_empty() {
                return true;
            }
            let item = match dependency {
                Dependency::Secret(id) => Item::Secret(Secret {
                    id: id.clone(),
                    ..Secret::default()
                }),
                Dependency::Config(id) => Item::Config(Config {
                    id: id.clone(),
                    ..Config::default()
                }),
            };
            changes.push(change(AssignmentAction::Remove, item));
            false
        });
    }

    /// Records that a task needs a secret or config, and sends it if no other task on the node does.
    ///
    /// One that does not exist any more is left out: the node then reports that the task cannot start.
    fn acquire(
        &mut self,
        task: &str,
        dependency: Dependency,
        view: &Snapshot<Orchestration>,
        changes: &mut Vec<AssignmentChange>,
    ) {
        if let Some(users) = self.users.get_mut(&dependency) {
            users.insert(task.to_owned());
            return;
        }
        let item = match &dependency {
            Dependency::Secret(id) => view
                .get::<Secret>(Id::new(id))
                .map(|secret| Item::Secret(Secret::clone(secret))),
            Dependency::Config(id) => view
                .get::<Config>(Id::new(id))
                .map(|config| Item::Config(Config::clone(config))),
        };
        if let Some(item) = item {
            changes.push(change(AssignmentAction::Update, item));
            let users = BTreeSet::from([task.to_owned()]);
            self.users.insert(dependency, users);
        }
    }

    fn message(&mut self, changes: Vec<AssignmentChange>) -> AssignmentsMessage {
        let (kind, applies_to) = match self.sent {
            0 => (Type::Complete, String::new()),
            sent => (Type::Incremental, sent.to_string()),
        };
        self.sent += 1;
        AssignmentsMessage {
            r#type: kind.into(),
            applies_to,
            results_in: self.sent.to_string(),
            changes,
        }
    }
}

fn change(action: AssignmentAction, item: Item) -> AssignmentChange {
    AssignmentChange {
        assignment: Some(Assignment { item: Some(item) }),
        action: action.into(),
    }
}

fn is_new_attachment(change: &AssignmentChange) -> bool {
    let item = change
        .assignment
        .as_ref()
        .and_then(|assignment| assignment.item.as_ref());
    matches!(item, Some(Item::Task(task)) if is_attachment(task) && state(task) == i32::from(TaskState::Assigned))
}

fn is_assigned(task: &Task) -> bool {
    state(task) >= i32::from(TaskState::Assigned)
}

/// Whether a node has to know of a change: of every one until it has accepted the task, then of all but those of the status,
/// which come from the node.
fn is_news(old: &Task, new: &Task) -> bool {
    // Lists all fields, so that a new field does not compile until somebody decides whether nodes need it.
    let Task {
        id: _,
        meta: _,
        status: _,
        spec,
        spec_version,
        service_id,
        slot,
        node_id,
        annotations,
        service_annotations,
        desired_state,
        networks,
        endpoint,
        log_driver,
        assigned_generic_resources,
        job_iteration,
        volumes,
    } = old;
    state(new) <= i32::from(TaskState::Assigned)
        || *desired_state != new.desired_state
        || *node_id != new.node_id
        || (*spec != new.spec && without_placement(old) != without_placement(new))
        || *spec_version != new.spec_version
        || *service_id != new.service_id
        || *slot != new.slot
        || without_notes(annotations.as_ref()) != without_notes(new.annotations.as_ref())
        || *service_annotations != new.service_annotations
        || *networks != new.networks
        || *endpoint != new.endpoint
        || *log_driver != new.log_driver
        || *assigned_generic_resources != new.assigned_generic_resources
        || *job_iteration != new.job_iteration
        || *volumes != new.volumes
}

/// A task adopts new constraints. Engines ignore them, but would interrupt a pull or a start for the update.
fn without_placement(task: &Task) -> Option<TaskSpec> {
    Some(TaskSpec {
        placement: None,
        ..task.spec.as_deref()?.clone()
    })
}

fn container(task: &Task) -> Option<&ContainerSpec> {
    match task.spec.as_ref()?.runtime.as_ref()? {
        Runtime::Container(container) => Some(container),
        _ => None,
    }
}

fn dependencies(task: &Task) -> BTreeSet<Dependency> {
    let Some(container) = container(task) else {
        return BTreeSet::new();
    };
    let secrets = container.secrets.iter();
    let configs = container.configs.iter();
    secrets
        .map(|secret| Dependency::Secret(secret.secret_id.clone()))
        .chain(configs.map(|config| Dependency::Config(config.config_id.clone())))
        .collect()
}

/// Returns a task as engines need it: with numeric owners of secret and config files, and the right Docker socket.
fn for_node(view: &Snapshot<Orchestration>, task: &Task) -> Task {
    let mut task = task.clone();
    task.annotations = without_notes(task.annotations.as_ref());
    socket_mounts::redirect(view, &mut task);
    // Most tasks have no such files, and then share their spec with the stored task.
    let has_files = container(&task)
        .is_some_and(|container| !container.secrets.is_empty() || !container.configs.is_empty());
    if has_files
        && let Some(Runtime::Container(container)) =
            task.spec.as_mut().and_then(|spec| spec.runtime.as_mut())
    {
        for file in files(container) {
            for owner in [&mut file.uid, &mut file.gid] {
                if owner.is_empty() {
                    OWNER.clone_into(owner);
                }
            }
        }
    }
    task
}

/// Returns the files of a container's secrets and configs.
fn files(container: &mut ContainerSpec) -> impl Iterator<Item = &mut FileTarget> {
    let secrets = container.secrets.iter_mut().filter_map(|secret| {
        let secret_reference::Target::File(file) = secret.target.as_mut()?;
        Some(file)
    });
    let configs = container.configs.iter_mut();
    secrets.chain(configs.filter_map(|config| match config.target.as_mut()? {
        config_reference::Target::File(file) => Some(file),
        config_reference::Target::Runtime(_) => None,
    }))
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{Placement, TaskStatus};

    use super::*;

    #[test]
    fn a_node_is_not_told_that_its_task_has_adopted_constraints() {
        let task = |placement, force_update| Task {
            spec: Some(
                TaskSpec {
                    placement,
                    force_update,
                    ..TaskSpec::default()
                }
                .into(),
            ),
            status: Some(TaskStatus {
                state: TaskState::Preparing.into(),
                ..TaskStatus::default()
            }),
            ..Task::default()
        };
        assert!(!is_news(
            &task(None, 0),
            &task(Some(Placement::default()), 0)
        ));
        assert!(is_news(
            &task(None, 0),
            &task(Some(Placement::default()), 1)
        ));
    }
}
