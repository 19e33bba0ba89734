//! Runs the tasks of the only node as processes, and reports their states.

use std::collections::HashMap;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::thread;

use serde_json::json;
use store_core::{Meta, Query, Read as _, Store, Watch, WriteError, WriteTx};
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{Node, Task, TaskState, TaskStatus};
use store_objects::{Id, task};

use crate::Result;
use crate::tables::{Starts, Tables};

const NODE: &str = "local";

fn assigned() -> Query<Task> {
    task::BY_NODE.eq(Id::new(NODE))
}

/// Registers the node, and fails the tasks of the previous run. Their processes have ended with that run.
pub(crate) fn recover(store: &Store<Tables>) -> Result {
    if store.view().is_empty::<Node>() {
        let node: Node = serde_json::from_value(json!({"id": NODE, "status": {"state": "READY"}}))?;
        store.update(|tx| tx.create(node.clone()))?;
    }
    for task in store.view().find(assigned()) {
        if task::state(task) >= TaskState::Starting.into() && !task::has_ended(task) {
            end(store, task, TaskState::Failed, "lost in a restart")?;
        }
    }
    Ok(())
}

/// Starts and stops processes as the tasks demand. Returns only if the store fails.
pub(crate) fn run(store: &Store<Tables>) -> Result {
    let mut groups = HashMap::<String, Group>::new();
    let mut changes = store.follow(Watch::query(assigned())).skipping_ahead();
    loop {
        changes.recv()?;
        let view = store.view();
        groups.retain(|id, _| {
            let task = view.get::<Task>(Id::new(id));
            task.is_some_and(|task| task::is_wanted(task) && !task::has_ended(task))
        });
        let is_new = |task: &&Arc<Task>| task::state(task) < TaskState::Starting.into();
        for task in view.find(assigned()).filter(is_new) {
            if !task::is_wanted(task) {
                end(store, task, TaskState::Shutdown, "never started")?;
            } else if task.desired_state > TaskState::Ready.into() {
                groups.extend(start(store, task)?.map(|group| (task.id.clone(), group)));
            }
        }
    }
}

/// Starts the process of a task, and a thread that reports its end. Returns `None` if the program cannot be started.
fn start(store: &Store<Tables>, task: &Arc<Task>) -> Result<Option<Group>> {
    // One transaction spans both tables. It comes before the process, so that no task runs twice.
    let starts = store.update(|tx| {
        report(tx, task, TaskState::Starting, "")?;
        let (service, meta) = (task.service_id.clone(), Meta::default());
        let count = tx.get::<Starts>(&service).map_or(0, |it| it.count) + 1;
        tx.upsert(Starts {
            service,
            meta,
            count,
        })
    })?;
    let (group, mut process) = match spawn(task) {
        Ok(started) => started,
        Err(error) => {
            return end(store, task, TaskState::Rejected, &error.to_string()).map(|()| None);
        }
    };
    store.update(|tx| report(tx, task, TaskState::Running, ""))?;
    let (name, count) = (task::name(task), starts.value.count);
    println!("{name}: Running, as start {count} of its service");

    let (store, task) = (store.clone(), Arc::clone(task));
    thread::spawn(move || {
        let (status, view) = (process.wait()?, store.view());
        let stored = view.get::<Task>(Id::new(&task.id));
        let state = match stored.is_some_and(|task| task::is_wanted(task)) {
            true if status.success() => TaskState::Complete,
            true => TaskState::Failed,
            false => TaskState::Shutdown,
        };
        end(&store, &task, state, &status.to_string())
    });
    Ok(Some(group))
}

/// Reports and prints that a task has ended.
fn end(store: &Store<Tables>, task: &Task, state: TaskState, why: &str) -> Result {
    store.update(|tx| report(tx, task, state, why))?;
    println!("{}: {state:?}, {why}", task::name(task));
    Ok(())
}

/// Raises the state of a task, unless it is deleted or has a higher one.
fn report(
    tx: &mut WriteTx<'_, Tables>,
    task: &Task,
    state: TaskState,
    message: &str,
) -> std::result::Result<(), WriteError> {
    let id = Id::new(&task.id);
    if tx
        .get::<Task>(id)
        .is_some_and(|task| task::state(task) < state.into())
    {
        let status = TaskStatus {
            state: state.into(),
            message: message.to_owned(),
            timestamp: Some(tx.now().into()),
            ..TaskStatus::default()
        };
        tx.modify::<Task>(id, |task| task.status = Some(status))?;
    }
    Ok(())
}

/// The process group of a task. Its leader is a shell that kills the group as soon as a pipe from this program closes.
///
/// The kernel closes that pipe even after `kill -9`, so no process outlives the program.
struct Group(Child);

impl Drop for Group {
    fn drop(&mut self) {
        // `wait` closes the pipe first.
        drop(self.0.wait());
    }
}

/// Starts the program of a task in a group of its own.
fn spawn(task: &Task) -> Result<(Group, Child)> {
    let runtime = task.spec.as_ref().and_then(|spec| spec.runtime.as_ref());
    let Some(Runtime::Container(container)) = runtime else {
        return Err("the task has no container".into());
    };
    let program = container.command.first().ok_or("the task has no program")?;
    let mut leader = Command::new("sh");
    leader.args(["-c", "read line; kill -s KILL 0"]);
    let group = Group(leader.stdin(Stdio::piped()).process_group(0).spawn()?);
    let process = Command::new(program)
        .args(&container.args)
        .stdin(Stdio::null())
        .process_group(group.0.id().try_into()?)
        .spawn()
        .map_err(|error| format!("cannot run `{program}`: {error}"))?;
    Ok((group, process))
}
