//! Tasks that mount `/var/run/docker.sock`. On a paired engine they get the manager's Docker socket, as on a manager of Docker.
//!
//! A container keeps the socket that it has started with, even after the file is created anew. So these tasks are replaced whenever the
//! pairing changes. It changes at each start of the manager, unless systemd has kept the socket open.

use std::fs;
use std::os::unix::fs::MetadataExt as _;

use store_core::{Read, UpdateError, WriteTx};
use store_objects::pairing::{is_docker_socket, mounts_docker_socket};
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{Node, Task, TaskState};
use store_objects::{Id, IdSource, Orchestration, pairing, task};

/// Returns a text that stays the same for as long as the socket at a path does.
pub(super) fn socket_id(path: &str) -> String {
    // A new file can get the inode of an old one. Nothing changes the time of a socket's file after its creation.
    fs::metadata(path).map_or_else(
        |_| IdSource::new().next(),
        |file| format!("{}-{}.{}", file.ino(), file.mtime(), file.mtime_nsec()),
    )
}

/// Puts the manager's socket into the copy of a task that its engine gets, if that engine is paired.
pub fn redirect(state: &impl Read<Schema = Orchestration>, task: &mut Task) {
    if mounts_docker_socket(task.spec.as_deref())
        && let Some(engine) = state.get::<Node>(Id::new(&task.node_id))
        && let Some(socket) = pairing::docker_socket(engine)
        && let Some(Runtime::Container(container)) =
            task.spec.as_mut().and_then(|spec| spec.runtime.as_mut())
    {
        for mount in container
            .mounts
            .iter_mut()
            .filter(|mount| is_docker_socket(mount))
        {
            socket.clone_into(&mut mount.source);
        }
    }
}

/// Returns the ids of the tasks that mount the socket on an engine, and were not told to stop.
pub(super) fn tasks(state: &impl Read<Schema = Orchestration>, engine: &str) -> Vec<String> {
    let tasks = state.find(task::BY_NODE.eq(Id::new(engine)));
    let tasks = tasks.filter(|task| is_wanted(task) && mounts_docker_socket(task.spec.as_deref()));
    tasks.map(|task| task.id.clone()).collect()
}

/// Tells a task to stop. It gets a successor whatever its restart policy is.
pub(super) fn stop(tx: &mut WriteTx<'_, Orchestration>, id: &str) -> Result<(), UpdateError> {
    if let Some(task) = tx.get::<Task>(Id::new(id)).filter(|task| is_wanted(task)) {
        tx.update(Task {
            desired_state: TaskState::Shutdown.into(),
            ..Task::clone(task)
        })?;
    }
    Ok(())
}

fn is_wanted(task: &Task) -> bool {
    task.desired_state < TaskState::Shutdown.into() && !task::has_ended(task)
}
