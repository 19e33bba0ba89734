//! Engines whose manager is down, locked or cut off.
//!
//! The Docker socket that tasks get there does not answer. The leader marks such an engine, so that it gets no new task with that socket,
//! and replaces the running ones once the absence is too long for a restart.

use std::collections::BTreeMap;
use std::time::Duration;

use proposer_raft::MemberStatus;
use store_core::{Read as _, Store, UpdateError, WriteTx};
use store_objects::wire::Node;
use store_objects::{Id, Orchestration, pairing};
use tokio::time::Instant;

use super::background::write_each;
use super::member_name::parts;
use super::pairs::paired_engines;
use super::socket_mounts;

/// The time for a restart, an upgrade or an unlock. A new leader counts it again.
const SHORT_MAX: Duration = Duration::from_mins(5);

/// Since when this leader has missed each manager, by node ID.
#[derive(Default)]
pub(super) struct Absences(BTreeMap<String, Instant>);

impl Absences {
    /// Makes the engines follow what the leader knows about the members.
    pub(super) async fn follow(&mut self, store: &Store<Orchestration>, members: &[MemberStatus]) {
        for member in members {
            // A new leader does not know yet.
            if let Some(answers) = member.answers {
                self.note(store, parts(&member.address).0, !answers).await;
            }
        }
    }

    async fn note(&mut self, store: &Store<Orchestration>, manager: &str, is_absent: bool) {
        let since = self.0.remove(manager).unwrap_or_else(Instant::now);
        if is_absent {
            self.0.insert(manager.to_owned(), since);
        }
        let view = store.view();
        let Some(engine) = paired_engines(&view, manager).next() else {
            return;
        };
        if pairing::is_manager_absent(engine) != is_absent {
            write_each(store, &[&engine.id], |tx, id| mark(tx, id, is_absent)).await;
        } else if pairing::has_dead_socket(engine) && since.elapsed() >= SHORT_MAX {
            let tasks = socket_mounts::tasks(&view, &engine.id);
            for task in &tasks {
                tracing::warn!(
                    task,
                    manager,
                    "replacing a task that mounts the socket of an absent manager"
                );
            }
            write_each(store, &tasks, |tx, task| socket_mounts::stop(tx, task)).await;
        }
    }
}

fn mark(tx: &mut WriteTx<'_, Orchestration>, id: &str, is_absent: bool) -> Result<(), UpdateError> {
    if let Some(old) = tx.get::<Node>(Id::new(id)) {
        let mut engine = Node::clone(old);
        let absent = pairing::manager_of(old).filter(|_| is_absent);
        pairing::set_absent(engine.spec.get_or_insert_default(), absent);
        tx.update(engine)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proposer::Loopback;
    use store_objects::wire::task_spec::Runtime;
    use store_objects::wire::{ContainerSpec, Mount, NodeSpec, Task, TaskSpec, TaskState};
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tasks_with_the_socket_outlast_only_a_short_absence() {
        let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
        let mut engine = Node {
            id: "e1".into(),
            ..Node::default()
        };
        pairing::set(
            engine.spec.insert(NodeSpec::default()),
            Some("m1"),
            Some("/m1.sock"),
            None,
        );
        store.update(|tx| tx.create(engine.clone())).unwrap();
        for source in ["/run/docker.sock", "/data"] {
            let mut container = ContainerSpec::default();
            container.mounts.push(Mount {
                source: source.into(),
                ..Mount::default()
            });
            let spec = TaskSpec {
                runtime: Some(Runtime::Container(container)),
                ..TaskSpec::default()
            };
            let task = Task {
                id: source.into(),
                node_id: "e1".into(),
                spec: Some(spec.into()),
                ..Task::default()
            };
            store.update(|tx| tx.create(task.clone())).unwrap();
        }
        let is_stopped = |id| {
            store
                .view()
                .get::<Task>(Id::new(id))
                .unwrap()
                .desired_state()
                == TaskState::Shutdown
        };
        let mut absences = Absences::default();
        let mut after = async |time, is_absent| {
            advance(time).await;
            absences.note(&store, "m1", is_absent).await;
            let view = store.view();
            assert_eq!(
                pairing::has_dead_socket(view.get(Id::new("e1")).unwrap()),
                is_absent
            );
            is_stopped("/run/docker.sock")
        };
        let most = SHORT_MAX * 3 / 4;
        for is_absent in [true, true, false, true, true] {
            assert!(!after(most, is_absent).await);
        }
        assert!(after(most, true).await);
        assert!(!is_stopped("/data"));
    }
}
