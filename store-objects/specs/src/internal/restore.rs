//! Gives a backup what the nodes of its cluster have done since. A restore cannot undo that, so the restored state must know it.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;

use store_core::{Kind, Object, Query, Read as _, WriteError, WriteTx};
use store_objects::task::{has_ended, is_wanted, may_run, state};
use store_objects::wire::{Network, NetworkAttachment, Node, Service, Task, TaskState};
use store_objects::{Id, Orchestration};

use crate::internal::namesakes::{heir, slot_in};

type State<'a> = WriteTx<'a, Orchestration>;

/// Edits a backup before it replaces the present state of the same cluster.
///
/// No state of a task goes back. A task that may run and that the backup lacks stays until it has stopped, so that its slot waits for it.
///
/// # Errors
/// If the store rejects a change.
pub fn keep_tasks(present: &State<'_>, saved: &mut State<'_>) -> Result<(), WriteError> {
    let addresses = Addresses::of(saved);
    let mut vacating = BTreeSet::new();
    let assigned = |task: &&Arc<Task>| state(task) >= TaskState::Assigned.into();
    for task in present.find(Query::<Task>::all()).filter(assigned) {
        let kept = match saved.get::<Task>(task.key()) {
            Some(stored) => further(task, stored),
            None if !may_run(task) => continue,
            // A container of `docker run` goes on, whatever the store says.
            None if task.service_id.is_empty() => {
                if !task.networks.iter().all(|it| addresses.allow(saved, it)) {
                    continue;
                }
                Task::clone(task)
            }
            None => Task {
                desired_state: TaskState::Remove.into(),
                ..Task::clone(task)
            },
        };
        if may_run(&kept) && !is_wanted(&kept) {
            vacating.extend(heir(saved, &kept).map(|it| (it.id.clone(), slot_in(it, &kept))));
        }
        put(saved, kept)?;
    }
    // The backup may have told a task to start before its predecessor existed. Its successor waits instead.
    let would_start = |task: &&Arc<Task>| {
        is_wanted(task)
            && !has_ended(task)
            && task.desired_state > TaskState::Ready.into()
            && !present
                .get::<Task>(task.key())
                .is_some_and(|it| may_run(it))
    };
    for (service, slot) in vacating {
        let tasks = saved.find(slot.tasks(&service)).filter(would_start);
        for task in tasks.cloned().collect::<Vec<_>>() {
            saved.modify::<Task>(task.key(), |it| it.set_desired_state(TaskState::Shutdown))?;
        }
    }
    Ok(())
}

/// Returns the later of two versions of a task. The backup may be the newer state.
fn further(present: &Task, saved: &Task) -> Task {
    let is_saved_later = saved.node_id == present.node_id && state(saved) > state(present);
    Task {
        desired_state: present.desired_state.max(saved.desired_state),
        ..if is_saved_later { saved } else { present }.clone()
    }
}

/// Gives a backup an object of the present state, with the time of its creation.
///
/// # Errors
/// If the store rejects it.
pub fn put<O>(saved: &mut State<'_>, mut object: O) -> Result<(), WriteError>
where
    O: Kind<Orchestration> + Clone + PartialEq,
{
    if let Some(stored) = saved.get::<O>(object.key()) {
        object.set_meta(stored.meta());
        if object != **stored {
            saved.update(object)?;
        }
    } else {
        let created = object.meta().created.unwrap_or(saved.now());
        saved.create_at(object, created)?;
    }
    Ok(())
}

/// The addresses that the objects of a backup hold, each with the ID of its network.
#[derive(Debug)]
pub struct Addresses(HashSet<(String, String)>);

impl Addresses {
    /// Reads them.
    #[must_use]
    pub fn of(saved: &State<'_>) -> Self {
        let tasks = saved.find(Query::<Task>::all()).filter(|it| !has_ended(it));
        let nodes = saved.find(Query::<Node>::all());
        let attachments = tasks
            .flat_map(|task| &task.networks)
            .chain(nodes.flat_map(|node| &node.attachments));
        let services = saved.find(Query::<Service>::all());
        let virtual_ips = services
            .flat_map(|service| &service.endpoint)
            .flat_map(|endpoint| &endpoint.virtual_ips)
            .map(|it| (it.network_id.clone(), it.addr.clone()));
        Self(attachments.flat_map(addresses).chain(virtual_ips).collect())
    }

    /// Whether the backup has the network of a newer attachment, and no other owner for its addresses.
    #[must_use]
    pub fn allow(&self, saved: &State<'_>, attachment: &NetworkAttachment) -> bool {
        let network = saved.get::<Network>(Id::new(network_id(attachment)));
        network.is_some_and(|it| it.driver_state.is_some())
            && addresses(attachment).all(|it| !self.0.contains(&it))
    }
}

fn network_id(attachment: &NetworkAttachment) -> &str {
    attachment.network.as_ref().map_or("", |it| &it.id)
}

fn addresses(attachment: &NetworkAttachment) -> impl Iterator<Item = (String, String)> {
    let all = attachment.addresses.iter();
    all.map(|address| (network_id(attachment).to_owned(), address.clone()))
}
