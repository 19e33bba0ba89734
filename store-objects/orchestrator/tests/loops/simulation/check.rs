//! What must hold after every step, and when the cluster has come to rest.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Deref;
use std::time::SystemTime;

use store_core::{Change, Query, Read as _, Subscription, Watch};
use store_objects::wire::TaskState::{Assigned, Complete, Remove, Running};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{Node, Service, Task};
use store_objects::{Id, Orchestration, task};

use crate::simulation::workers::Workers;
use crate::support::*;

/// Sees every change of a task.
pub(crate) struct Observer {
    events: Subscription<Orchestration>,
}

impl Observer {
    pub(crate) fn new(cluster: &Cluster) -> Self {
        let watch = Watch::table::<Task>().with_capacity(1 << 20);
        Self {
            events: cluster.store.watch(watch),
        }
    }

    pub(crate) fn check(&mut self, cluster: &Cluster, workers: &Workers) {
        let view = cluster.view();
        while let Ok(batch) = self.events.try_recv() {
            for event in &batch {
                match event.of::<Task>().unwrap() {
                    Change::Updated {
                        old: Some(old),
                        new,
                    } => {
                        assert!(
                            old.desired_state <= new.desired_state,
                            "{:?} was {:?}",
                            Brief(new),
                            Brief(old)
                        );
                        if (Complete..Remove).contains(&desired(old)) && desired(new) == Remove {
                            check_removal(cluster, new);
                        }
                        assert!(
                            state(old) <= state(new),
                            "{:?} was {:?}",
                            Brief(new),
                            Brief(old)
                        );
                    }
                    // Its engine deletes it, and `Attachments` checks that nobody else does.
                    Change::Deleted(task) if orchestrator::is_attachment(task) => {}
                    Change::Deleted(task) if (Assigned..=Running).contains(&state(task)) => {
                        let node = view.get::<Node>(Id::new(&task.node_id));
                        assert!(
                            node.is_none(),
                            "deleted while it may run: {:?}",
                            Brief(task)
                        );
                    }
                    _ => {}
                }
            }
        }
        super::addresses::check_one_owner(cluster);
        for service in view.find(Query::<Service>::all()) {
            check_job(cluster, service);
            check_order(cluster, workers, service);
        }
    }
}

/// A task in the messages of failed checks.
struct Brief<'a>(&'a Task);

impl fmt::Debug for Brief<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Task {
            id, slot, node_id, ..
        } = self.0;
        let (observed, wanted) = (state(self.0), desired(self.0));
        write!(
            f,
            "{id} in slot {slot} on {node_id:?}: {observed:?}, should be {wanted:?}"
        )
    }
}

fn brief<'a>(
    tasks: impl IntoIterator<Item = &'a (impl Deref<Target = Task> + 'a)>,
) -> Vec<Brief<'a>> {
    tasks.into_iter().map(|task| Brief(task)).collect()
}

/// A task of a job that was told to start on a node leaves the history only through the reaper, or with its service or node.
fn check_removal(cluster: &Cluster, task: &Task) {
    let view = cluster.view();
    let has_service = view.get::<Service>(Id::new(&task.service_id)).is_some();
    let has_node = view.get::<Node>(Id::new(&task.node_id)).is_some();
    assert!(
        task.job_iteration.is_none() || state(task) < Assigned || !has_service || !has_node,
        "a run of a job is lost: {:?}",
        Brief(task)
    );
}

fn check_job(cluster: &Cluster, service: &Service) {
    let Some(Mode::ReplicatedJob(job)) = service.spec.as_ref().unwrap().mode else {
        return;
    };
    let iteration = service.job_status.unwrap_or_default().job_iteration;
    let mut tasks = cluster.tasks(&service.id);
    tasks.retain(|task| task.job_iteration.unwrap_or_default() == iteration.unwrap_or_default());
    let active = tasks
        .iter()
        .filter(|task| desired(task) <= Complete && state(task) <= Running);
    assert!(
        active.count() as u64 <= job.max_concurrent,
        "too many tasks at a time: {:?}",
        brief(&tasks)
    );
    let mut complete: Vec<_> = tasks
        .iter()
        .filter(|task| state(task) == Complete)
        .collect();
    complete.sort_unstable_by_key(|task| task.slot);
    complete.dedup_by_key(|task| task.slot);
    assert!(
        complete.len() as u64 <= job.total_completions,
        "too many completions: {:?}",
        brief(&tasks)
    );
}

/// Unless new tasks start first, only one task of a slot runs. A lost one may still run, and so may one that takes too long to stop.
fn check_order(cluster: &Cluster, workers: &Workers, service: &Service) {
    let spec = service.spec.as_ref().unwrap();
    let order = spec.update.unwrap_or_default().order;
    let is_replicated = matches!(spec.mode, Some(Mode::Replicated(_)));
    if order == i32::from(UpdateOrder::StartFirst) || !is_replicated {
        return;
    }
    let mut running = BTreeMap::new();
    for task in cluster.tasks(&service.id) {
        let container = workers.containers.get(&task.id);
        if container.is_none_or(|container| container.state != Running || container.was_lost) {
            continue;
        }
        // The older task was told to stop when the newer one was created.
        let created = task.meta.unwrap().created_at.unwrap();
        let has_waited = SystemTime::try_from(created).unwrap() + 50 * SECOND <= cluster.now();
        if let Some(older) = running.insert(task.slot, task.clone()) {
            assert!(
                has_waited,
                "two run in one slot: {:?}",
                brief([&older, &task])
            );
        }
    }
}

/// Checks that the cluster is in the state that its users asked for, and stays there under another leader.
pub(crate) fn converged(cluster: &mut Cluster) {
    let view = cluster.view();
    for service in view.find(Query::<Service>::all()) {
        let status = cluster.update_status(&service.id);
        let update = UpdateState::try_from(status.state).unwrap();
        let is_in_progress =
            [UpdateState::Updating, UpdateState::RollbackStarted].contains(&update);
        assert!(!is_in_progress, "the update never ends: {service:?}");
        let is_paused = [UpdateState::Paused, UpdateState::RollbackPaused].contains(&update);
        check_slots(cluster, service, is_paused);
    }
    for task in view.find(Query::<Task>::all()) {
        assert!(
            view.get::<Service>(Id::new(&task.service_id)).is_some(),
            "left over: {:?}",
            Brief(task)
        );
    }
    let version = view.version();
    cluster.change_leader();
    cluster.advance(3_600 * SECOND);
    assert_eq!(
        cluster.view().version(),
        version,
        "a new leader changes something"
    );
}

fn check_slots(cluster: &Cluster, service: &Service, is_paused: bool) {
    let view = cluster.view();
    let mode = service.spec.as_ref().unwrap().mode.unwrap();
    let is_per_node = matches!(mode, Mode::Global(_) | Mode::GlobalJob(_));
    let mut slots: BTreeMap<_, Vec<&Task>> = BTreeMap::new();
    let mut histories: BTreeMap<_, usize> = BTreeMap::new();
    let run = service.job_status.unwrap_or_default().job_iteration;
    for task in view.find(task::BY_SERVICE.eq(Id::new(&service.id))) {
        assert!(desired(task) < Remove, "not removed: {:?}", Brief(task));
        let slot = if is_per_node { &task.node_id } else { "" };
        *histories.entry((slot, task.slot)).or_default() += 1;
        if task.job_iteration.unwrap_or_default() == run.unwrap_or_default() {
            slots.entry((slot, task.slot)).or_default().push(task);
        } else {
            let has_stopped = desired(task) > Complete && state(task) > Running;
            assert!(has_stopped, "an earlier run goes on: {:?}", Brief(task));
        }
    }
    if service.job_status.is_some() {
        let is_bounded = histories.values().all(|tasks| *tasks <= 5);
        assert!(is_bounded, "the history of a job grows: {histories:?}");
    }
    for tasks in slots.values() {
        let mut wanted: Vec<_> = tasks
            .iter()
            .filter(|task| desired(task) <= Complete)
            .collect();
        // While its update is paused, a successor waits beside the old task.
        if is_paused && wanted.len() == 2 {
            wanted.retain(|task| !orchestrator::is_current(&view, task));
            assert!(!wanted.is_empty(), "twins: {:?}", brief(tasks));
        }
        assert!(
            wanted.len() <= 1,
            "several tasks in one slot: {:?}",
            brief(tasks)
        );
        for task in wanted {
            let is_done =
                state(task) == Running || (desired(task), state(task)) == (Complete, Complete);
            assert!(is_done, "does not run: {:?}", Brief(task));
            // If the new task failed for good before the old one stopped, the old one stays.
            let is_current = tasks
                .iter()
                .any(|task| orchestrator::is_current(&view, task));
            assert!(
                is_paused || is_current || desired(task) == Complete,
                "outdated: {:?}",
                brief(tasks)
            );
        }
    }
    let expected = match mode {
        Mode::Replicated(replicated) => replicated.replicas,
        Mode::ReplicatedJob(job) => job.total_completions,
        Mode::Global(_) | Mode::GlobalJob(_) => view.len::<Node>() as u64,
    };
    assert_eq!(
        slots.len() as u64,
        expected,
        "{service:?}: {:?}",
        slots.values().map(brief).collect::<Vec<_>>()
    );
}
