//! The rules of `docs/server/services.md` that hold whatever happens to the nodes. They use only what a client sees.

use std::collections::BTreeSet;
use std::mem::{replace, take};
use std::sync::Arc;
use std::time::SystemTime;

use store_core::{Read as _, Snapshot};
use store_objects::placement::Constraint;
use store_objects::wire::TaskState::{Assigned, Pending, Running, Shutdown};
use store_objects::wire::node_spec::Availability::{self, Active, Drain};
use store_objects::wire::node_status::State;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::update_status::UpdateState::{
    Completed, Paused, RollbackCompleted, RollbackPaused,
};
use store_objects::wire::{Node, Service, ServiceSpec, Task, UpdateStatus};
use store_objects::{Id, Orchestration};

use super::nodes::{JOINER, MISTYPED, NODES};
use super::rules::{Verdict, is_under_way, of, release};
use crate::support::*;

/// One look at the service and the nodes.
struct Seen {
    view: Snapshot<Orchestration>,
    service: Arc<Service>,
    status: UpdateStatus,
    /// The tasks that should run, and have not ended.
    tasks: Vec<Arc<Task>>,
    /// The slots in which a task is stopping, which delays the start of the next one.
    stopping: BTreeSet<u64>,
}

pub(super) struct Operator {
    seen: Seen,
    /// Whether the loops have not come to rest since a request.
    has_requested: bool,
    /// Whether a node has room for only one task.
    is_exclusive: bool,
    /// The releases that a slot has run, or that were deployed while the service wanted no task.
    ran: BTreeSet<usize>,
    /// The releases of which a node has reported a failure, or which can never start.
    pub(super) failed: BTreeSet<usize>,
    /// The releases that have failed on a node which had joined their global update. That counts only after the next request.
    unjudged: BTreeSet<usize>,
    /// The tasks whose nodes have met the current constraints.
    suited: BTreeSet<String>,
    /// The nodes that were usable when the last update began.
    slots: Vec<&'static str>,
    /// Whether one of those nodes had a task then.
    had_task: bool,
}

fn constraints(spec: &ServiceSpec) -> &[String] {
    &spec
        .task
        .as_ref()
        .unwrap()
        .placement
        .as_ref()
        .unwrap()
        .constraints
}

impl Seen {
    fn new(cluster: &Cluster) -> Self {
        let mut tasks = cluster.tasks("web");
        tasks.retain(|task| state(task) <= Running);
        let stopping = tasks.extract_if(.., |task| desired(task) > Running);
        Self {
            stopping: stopping.map(|task| task.slot).collect(),
            view: cluster.view(),
            service: cluster.service("web"),
            status: cluster.update_status("web"),
            tasks,
        }
    }

    fn spec(&self) -> &ServiceSpec {
        self.service.spec.as_ref().unwrap()
    }

    fn replicas(&self) -> Option<u64> {
        match self.spec().mode? {
            Mode::Replicated(mode) => Some(mode.replicas),
            _ => None,
        }
    }

    /// Whether a node is up, and has this availability.
    fn is(&self, node: &str, availability: Availability) -> bool {
        self.view.get::<Node>(Id::new(node)).is_some_and(|node| {
            node.status.as_ref().unwrap().state() == State::Ready
                && node.spec.as_ref().unwrap().availability() == availability
        })
    }

    fn suits(&self, node: &str) -> bool {
        self.suits_spec(node, self.spec())
    }

    fn suits_spec(&self, node: &str, spec: &ServiceSpec) -> bool {
        let node = self.view.get::<Node>(Id::new(node));
        node.is_some_and(|node| {
            Constraint::all_match(&Constraint::of_task(spec.task.as_ref().unwrap()), node)
        })
    }

    fn is_usable(&self, node: &str, spec: &ServiceSpec) -> bool {
        self.is(node, Active) && self.suits_spec(node, spec)
    }

    fn usable_nodes(&self, spec: &ServiceSpec) -> u64 {
        NODES
            .iter()
            .chain([&JOINER])
            .filter(|node| self.is_usable(node, spec))
            .count() as u64
    }

    fn is_complete(&self) -> bool {
        [Completed, RollbackCompleted].contains(&self.status.state())
    }

    fn require(&self, holds: bool, rule: &'static str) -> Verdict {
        holds.then_some(()).ok_or_else(|| {
            let task = |it: &Arc<Task>| {
                format!(
                    "{} {} on {:?}: {:?}, to be {:?}",
                    it.slot,
                    image(it),
                    it.node_id,
                    state(it),
                    desired(it)
                )
            };
            let tasks: Vec<_> = self.tasks.iter().map(task).collect();
            (
                rule,
                format!(
                    "spec v{}, {:?} {:?}\n{}",
                    release(self.spec()),
                    self.status.state(),
                    self.status.message,
                    tasks.join("\n")
                ),
            )
        })
    }
}

impl Operator {
    pub(super) fn new(cluster: &Cluster, is_exclusive: bool) -> Self {
        Self {
            seen: Seen::new(cluster),
            has_requested: false,
            is_exclusive,
            ran: [0].into(),
            failed: BTreeSet::new(),
            unjudged: BTreeSet::new(),
            suited: BTreeSet::new(),
            slots: Vec::new(),
            had_task: false,
        }
    }

    fn refresh(&mut self, cluster: &Cluster) -> Seen {
        let before = replace(&mut self.seen, Seen::new(cluster));
        let seen = &self.seen;
        if constraints(before.spec()) != constraints(seen.spec()) {
            self.suited.clear();
        }
        if before.status.started_at != seen.status.started_at {
            self.slots = NODES.into_iter().chain([JOINER]).collect();
            self.slots.retain(|node| seen.is_usable(node, seen.spec()));
            self.had_task = before
                .tasks
                .iter()
                .any(|it| self.slots.contains(&&*it.node_id));
        }
        self.ran.extend(
            seen.tasks
                .iter()
                .filter(|it| state(it) == Running)
                .map(|it| of(it)),
        );
        self.ran
            .extend((seen.replicas() == Some(0)).then(|| release(seen.spec())));
        before
    }

    /// Notes that a node has reported the failure of a task. `joined_at` is set if that node has joined during the story.
    pub(super) fn note_failure(&mut self, task: &Task, joined_at: Option<SystemTime>) {
        let started_at = self
            .seen
            .status
            .started_at
            .map(|time| SystemTime::try_from(time).unwrap());
        let has_joined_update = started_at.is_some() && joined_at >= started_at;
        if has_joined_update && self.seen.replicas().is_none() {
            self.unjudged.insert(of(task));
        } else {
            self.failed.insert(of(task));
        }
    }

    pub(super) fn requested(&mut self, cluster: &Cluster, is_rollback: bool) -> Verdict {
        let before = self.refresh(cluster);
        self.has_requested = true;
        self.failed.append(&mut self.unjudged);
        let [old, new] =
            [&before, &self.seen].map(|it| it.service.previous_spec.as_deref().map(release));
        if is_rollback {
            // The operator has chosen this previous spec.
            self.ran.extend(new);
        }
        let is_good = old == new || new.is_some_and(|it| self.ran.contains(&it));
        self.seen
            .require(is_good, "a release that no slot has run is not good")
    }

    /// Lets the loops work on a spec that a program has just written.
    pub(super) fn check_direct_write(&mut self, cluster: &mut Cluster) -> Verdict {
        self.refresh(cluster);
        cluster.settle();
        let before = self.refresh(cluster);
        let slot = |task: &Task| {
            (
                task.slot,
                before.replicas().is_none().then(|| task.node_id.clone()),
            )
        };
        let is_replaced = |old: &Arc<Task>| {
            let is_other = |it: &Arc<Task>| slot(it) == slot(old) && it.id != old.id;
            state(old) == Running
                && before.suits(&old.node_id)
                && !before.tasks.iter().any(is_other)
                && self.seen.tasks.iter().any(is_other)
        };
        let is_unwatched = before.is_complete() && before.status == self.seen.status;
        self.seen.require(
            !(is_unwatched && before.tasks.iter().any(is_replaced)),
            "only an update rolls out a spec that a program wrote",
        )
    }

    /// Checks one plan of the loops.
    pub(super) fn look(&mut self, cluster: &Cluster) -> Verdict {
        // A rollback has other slots.
        let lacks_slot = !self.unjudged.is_empty() && self.lacks_slot(&Seen::new(cluster));
        let before = self.refresh(cluster);
        let seen = &self.seen;
        let is_rolled_back = before.service.previous_spec != seen.service.previous_spec;
        if !is_under_way(&before.status) {
            let is_same = !is_rolled_back && (self.has_requested || before.status == seen.status);
            seen.require(is_same, "only a request begins an update")?;
        } else if is_rolled_back || [Paused, RollbackPaused].contains(&seen.status.state()) {
            // `global_updates` checks when exactly such a node stands in.
            let runs_there = |it: &Arc<Task>| {
                it.node_id == JOINER && state(it) == Running && of(it) == release(before.spec())
            };
            let has_failed_outside = !before.tasks.iter().any(runs_there)
                && self.unjudged.contains(&release(before.spec()))
                && lacks_slot;
            seen.require(
                self.may_fail(&before) || has_failed_outside,
                "a missing node is not the release's fault",
            )?;
            let [left, reached] =
                [&before, seen].map(|it| (release(it.spec()), constraints(it.spec())));
            seen.require(
                !is_rolled_back || left != reached,
                "a rollback leaves its spec",
            )?;
        } else if seen.is_complete() {
            let is_tried = [&self.ran, &self.unjudged]
                .iter()
                .any(|it| it.contains(&release(seen.spec())))
                || self.may_fail(&before);
            seen.require(is_tried, "waiting for a node completes no update")?;
        }
        if self.has_requested
            && seen.replicas().is_some()
            && !NODES.iter().chain([&JOINER]).any(|node| seen.suits(node))
        {
            let is_alone = |task: &Task| {
                before
                    .tasks
                    .iter()
                    .all(|it| it.id == task.id || it.slot != task.slot || state(it) < Assigned)
            };
            let is_excluded_by_request = |task: &Task| {
                let node = seen.view.get::<Node>(Id::new(&task.node_id)).unwrap();
                !self.suited.contains(&task.id)
                    && Constraint::all_match(
                        &Constraint::of_task(task.spec.as_ref().unwrap()),
                        node,
                    )
            };
            let stopped = cluster
                .tasks("web")
                .into_iter()
                .filter(|it| desired(it) == Shutdown || state(it) > Running);
            for task in stopped.filter_map(|it| {
                before
                    .tasks
                    .iter()
                    .find(|old| old.id == it.id && state(old) == Running)
            }) {
                let must_stay = seen.is(&task.node_id, Active)
                    && is_alone(task)
                    && is_excluded_by_request(task)
                    && !self.failed.contains(&of(task));
                seen.require(!must_stay, "constraints that no node meets stop no task")?;
            }
        }
        Ok(())
    }

    /// Whether a global update has no slot, or one that is away.
    fn lacks_slot(&self, seen: &Seen) -> bool {
        !self.had_task || self.slots.iter().any(|it| !seen.is_usable(it, seen.spec()))
    }

    /// Whether something is wrong with a release: its tasks fail, or it has new constraints.
    fn may_fail(&self, seen: &Seen) -> bool {
        let (spec, previous) = (seen.spec(), seen.service.previous_spec.as_deref());
        self.failed.contains(&release(spec))
            || previous.is_some_and(|previous| constraints(previous) != constraints(spec))
            || constraints(spec).iter().any(|it| it == MISTYPED)
    }

    /// Checks the tasks when the loops have nothing more to do.
    pub(super) fn at_rest(&mut self) -> Verdict {
        self.has_requested = false;
        let (seen, suited) = (&self.seen, take(&mut self.suited));
        for task in seen.tasks.iter().filter(|task| state(task) >= Assigned) {
            let is_starting = |next: &Arc<Task>| {
                next.slot == task.slot
                    && next.id > task.id
                    && (Assigned..Running).contains(&state(next))
                    && (desired(next) == Running || seen.stopping.contains(&task.slot))
            };
            seen.require(
                !seen.is(&task.node_id, Drain) || seen.tasks.iter().any(is_starting),
                "a drain is enforced",
            )?;
            let suits = seen.suits(&task.node_id);
            if suits || suited.contains(&task.id) {
                seen.require(
                    suits || !seen.is(&task.node_id, Active),
                    "a constraint is enforced",
                )?;
                self.suited.insert(task.id.clone());
            }
        }
        Ok(())
    }

    /// Whether the update says that it waits for a node, and has reason to.
    pub(super) fn waits_for_node(&self) -> bool {
        let seen = &self.seen;
        let previous = seen.service.previous_spec.as_deref().unwrap_or(seen.spec());
        // A task that starts first needs a spare node.
        let spec = seen.spec();
        let starts_first = [spec.update, spec.rollback]
            .iter()
            .any(|it| it.unwrap().order() == UpdateOrder::StartFirst);
        let is_placed = |task: &&Arc<Task>| {
            state(task) >= Assigned && seen.is(&task.node_id, Active) && seen.suits(&task.node_id)
        };
        let is_full = seen.tasks.iter().filter(is_placed).count() as u64 >= seen.usable_nodes(spec);
        let misses_node = NODES
            .iter()
            .any(|it| seen.suits(it) && !seen.is(it, Active));
        let lacks_node = |task: &Arc<Task>| {
            state(task) == Pending
                && match seen.replicas() {
                    Some(replicas) => {
                        seen.usable_nodes(previous) < replicas
                            || (starts_first || misses_node) && is_full
                    }
                    None => {
                        starts_first
                            || !seen.is(&task.node_id, Active)
                            || !seen.suits_spec(&task.node_id, previous)
                    }
                }
        };
        let is_short = self.is_exclusive && seen.tasks.iter().any(lacks_node);
        // `global_updates` checks that no slot has passed.
        let awaits_slot =
            seen.replicas().is_none() && self.slots.iter().any(|it| !seen.is_usable(it, spec));
        (is_short || awaits_slot || seen.usable_nodes(seen.spec()) == 0)
            && seen.status.message.contains("waits for a node")
    }

    /// Checks the service after the time that an update may take.
    pub(super) fn check_end(&self) -> Verdict {
        let seen = &self.seen;
        seen.require(
            !is_under_way(&seen.status) || self.waits_for_node(),
            "an update ends, or waits for a node",
        )?;
        let is_over = seen.is_complete() || seen.service.update_status.is_none();
        let is_current =
            |task: &Arc<Task>| of(task) == release(seen.spec()) || !seen.is(&task.node_id, Active);
        let may_lag = !is_over || self.may_fail(seen) || seen.usable_nodes(seen.spec()) == 0;
        seen.require(
            may_lag || seen.tasks.iter().all(is_current),
            "a node that returns gets the current spec",
        )
    }
}
