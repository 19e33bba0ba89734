//! Updates with random policies and releases, with further requests and elections in between.
//!
//! - An update whose tasks can be placed ends as completed, paused or rolled back, within a time that follows from its settings. Its
//!   release decides how it ends.
//! - A request that changes no task's spec restarts nothing, and ends no monitoring, unless an old task has stayed after a failure.
//!   It makes no release the previous spec that has never run for the monitor period.

mod verdicts;

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use proposer::testing::{Random, for_each_seed};
use store_objects::defaults;
use store_objects::wire::TaskState::{Assigned, Complete, Failed, Rejected, Running};
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{
    Mount, RestartPolicy, ServiceSpec, Task, TaskState, UpdateConfig, UpdateStatus,
};

use crate::support::*;

/// The most slots that a service has here.
const SLOTS_MAX: usize = 4;

#[test]
fn updates_end_and_harmless_requests_restart_nothing() {
    simulate(15);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn further_updates_end_and_harmless_requests_restart_nothing() {
    simulate(150);
}

fn simulate(seeds: u64) {
    let command = "cargo test --workspace --test loops simulation::endings";
    for_each_seed(command, seeds, |seed| {
        let random = &mut Random::new(seed);
        let mut run = Run::new(Case::new(random));
        let ending = run.update(random);
        run.check_ending(ending);
        run.repeat_requests(ending, random);
    });
}

/// The settings of a service, and what the tasks of its release `v2` do. Those of `v1` keep running.
#[derive(Debug)]
struct Case {
    /// `None` for a global service.
    replicas: Option<usize>,
    update: Policy,
    rollback: Policy,
    restart: RestartPolicy,
    fate: Fate,
    has_elections: bool,
}

/// A policy for updates, with its times in seconds.
#[derive(Clone, Copy, Debug)]
struct Policy {
    delay: u32,
    monitor: u32,
    config: UpdateConfig,
}

/// A task reaches the state `last`, stays there for `seconds`, and then ends.
#[derive(Clone, Copy, Debug)]
struct Fate {
    last: TaskState,
    seconds: u32,
    end: TaskState,
}

/// A request that changes no task's spec.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Request {
    Same,
    Reordered,
    WithDefaults,
    Credentials,
    Label,
    Scale(usize),
    Parallelism,
    Constraint,
}

struct Run {
    case: Case,
    cluster: Cluster,
    /// How often an election or a request has made the update repeat some work.
    setbacks: u32,
    /// Whether a request has made `v2` the previous spec, so that a rollback leads to `v2`, too.
    has_lost_v1: bool,
    /// The tasks of `v2` that each slot has had.
    attempts: BTreeMap<(u64, String), BTreeSet<String>>,
}

impl Case {
    fn new(random: &mut Random) -> Self {
        use RestartCondition::{Any, None, OnFailure};
        let (last, seconds, end) = match random.below(8) {
            0 => (Running, u32::MAX, Failed),
            1 => (Assigned, 0, Rejected),
            2 => (Assigned, 0, Failed),
            3..6 => (Running, random.pick(&[1, 4, 7, 10, 16]).unwrap(), Failed),
            _ => (Running, random.pick(&[1, 4, 7, 10, 16]).unwrap(), Complete),
        };
        let mut case = Self {
            replicas: (!random.one_in(4)).then(|| 1 + random.below(SLOTS_MAX)),
            update: Policy::new(random),
            rollback: Policy::new(random),
            restart: restart(
                random.pick(&[Any, Any, OnFailure, None]).unwrap().into(),
                SECOND * random.pick(&[0, 1, 5]).unwrap(),
                random.pick(&[0, 0, 2]).unwrap(),
            ),
            fate: Fate { last, seconds, end },
            has_elections: random.one_in(2),
        };
        // Chance alone rarely gives workers that exit between the monitor period and the delay, and are always restarted.
        let Policy { delay, monitor, .. } = case.update;
        if monitor < delay && random.one_in(3) {
            case.restart = restart(Any.into(), SECOND, 0);
            case.fate = Fate {
                last: Running,
                seconds: monitor.midpoint(delay),
                end: Complete,
            };
        }
        case
    }

    /// Whether the tasks of the release outlive the monitor period, or finish their work.
    fn is_good(&self) -> bool {
        let finishes =
            self.fate.end == Complete && self.restart.condition() != RestartCondition::Any;
        finishes || self.fate.seconds >= self.update.monitor
    }

    /// Whether the tasks of the release count as failures of the update.
    fn is_broken(&self) -> bool {
        let Policy { delay, monitor, .. } = self.update;
        match self.fate.end {
            Complete if self.restart.condition() != RestartCondition::Any => false,
            Complete => self.fate.seconds < monitor,
            _ => self.fate.seconds < monitor.max(delay),
        }
    }
}

impl Policy {
    fn new(random: &mut Random) -> Self {
        use FailureAction::{Continue, Pause, Rollback};
        let delay = random.pick(&[0, 3, 14]).unwrap();
        let monitor = random.pick(&[2, 5, 12]).unwrap();
        let orders = [UpdateOrder::StopFirst, UpdateOrder::StartFirst];
        let config = UpdateConfig {
            parallelism: random.below(3) as u64,
            delay: Some((delay * SECOND).try_into().unwrap()),
            monitor: Some((monitor * SECOND).try_into().unwrap()),
            failure_action: random.pick(&[Continue, Pause, Rollback]).unwrap().into(),
            max_failure_ratio: random.pick(&[0.0, 0.0, 0.5]).unwrap(),
            order: random.pick(&orders).unwrap().into(),
        };
        Self {
            delay,
            monitor,
            config,
        }
    }

    /// Returns the longest time that one slot may take, including a restart delay.
    fn seconds_per_slot(self) -> u32 {
        self.monitor.max(self.delay) + self.delay + 7
    }
}

impl Request {
    fn new(random: &mut Random) -> Self {
        let all = [
            Self::Same,
            Self::Reordered,
            Self::WithDefaults,
            Self::Credentials,
            Self::Label,
            Self::Scale(1 + random.below(SLOTS_MAX)),
            Self::Parallelism,
            Self::Constraint,
        ];
        random.pick(&all).unwrap()
    }

    /// `unique` differs from request to request.
    fn apply(self, spec: &mut ServiceSpec, unique: u64) {
        let task = spec.task.as_mut().unwrap();
        match self {
            Self::Same => {}
            Self::Reordered => {
                container(task).mounts.reverse();
                container(task).env.reverse();
                task.networks.reverse();
                spec.endpoint.as_mut().unwrap().ports.reverse();
            }
            Self::WithDefaults => {
                container(task).stop_grace_period = defaults::STOP_GRACE_PERIOD.try_into().ok();
                container(task).dns_config.get_or_insert_default();
                task.resources.get_or_insert_default();
            }
            Self::Credentials => set_credentials(&unique.to_string())(spec),
            Self::Label => {
                let labels = &mut spec.annotations.as_mut().unwrap().labels;
                labels.insert("request".to_owned(), unique.to_string());
            }
            Self::Scale(replicas) => set_replicas(replicas as u64)(spec),
            Self::Parallelism => spec.update.as_mut().unwrap().parallelism = unique % 3,
            Self::Constraint => placement(spec).constraints = vec![format!("node.id != {unique}")],
        }
    }
}

impl Run {
    fn new(case: Case) -> Self {
        let mut cluster = Cluster::alone(&["n1", "n2", "n3"]);
        for network in ["ingress", "back", "front"] {
            cluster.create(overlay(network, &[]));
        }
        let service = match case.replicas {
            Some(replicas) => replicated("web", replicas as u64),
            None => global("web"),
        };
        cluster.create(with_spec(with_restart(service, case.restart), |spec| {
            (spec.update, spec.rollback) = (Some(case.update.config), Some(case.rollback.config));
            set_networks(&["back", "front"])(spec);
            set_ports(&[(0, 80), (8443, 443)])(spec);
            let container = container(spec.task.as_mut().unwrap());
            container.env = vec!["A=1".to_owned(), "B=2".to_owned()];
            let mount = |target: &str| Mount {
                target: target.to_owned(),
                ..Mount::default()
            };
            container.mounts = vec![mount("/wal"), mount("/data")];
        }));
        cluster.obey();
        cluster.advance(100 * SECOND);
        Self {
            case,
            cluster,
            setbacks: 0,
            has_lost_v1: false,
            attempts: BTreeMap::new(),
        }
    }

    /// Updates the service to `v2`, and returns how that ends.
    fn update(&mut self, random: &mut Random) -> UpdateState {
        self.cluster.update("web", set_image("v2"));
        let (mut slots, per_slot) = (SLOTS_MAX, [self.case.update, self.case.rollback]);
        let per_slot: u32 = per_slot.map(Policy::seconds_per_slot).iter().sum();
        for second in 0.. {
            if random.one_in(if second == 0 { 2 } else { 6 }) {
                let request = Request::new(random);
                slots += usize::from(matches!(request, Request::Scale(_))) * SLOTS_MAX;
                self.send(request);
            }
            if self.case.has_elections && random.one_in(10) {
                self.setbacks += 1;
                self.cluster.crash(random.below(4));
            }
            self.work();
            let state = self.cluster.update_status("web").state();
            if ![UpdateState::Updating, UpdateState::RollbackStarted].contains(&state) {
                return state;
            }
            let limit = (u32::try_from(slots).unwrap() + self.setbacks) * per_slot;
            // Further requests would move the limit for ever.
            assert!(second < limit.min(600), "it never ends: {:?}", self.case);
            self.cluster.advance(SECOND);
            let state = self.cluster.update_status("web").state();
            if ![UpdateState::Updating, UpdateState::RollbackStarted].contains(&state) {
                return state;
            }
        }
        unreachable!("the limit ends the loop");
    }

    fn check_ending(&self, ending: UpdateState) {
        let Case { update, fate, .. } = self.case;
        let is_rollback =
            [UpdateState::RollbackCompleted, UpdateState::RollbackPaused].contains(&ending);
        if self.has_lost_v1 && is_rollback {
            return assert!(self.case.is_broken(), "{ending:?}: {:?}", self.case);
        }
        let after_failure = match update.config.failure_action() {
            FailureAction::Continue => UpdateState::Completed,
            FailureAction::Pause => UpdateState::Paused,
            FailureAction::Rollback => UpdateState::RollbackCompleted,
        };
        let is_right = ending
            == if self.case.is_broken() {
                after_failure
            } else {
                UpdateState::Completed
            };
        assert!(is_right, "{ending:?}: {:?}", self.case);
        let expected = match ending {
            // A request during the rollback gives the service a previous spec again.
            UpdateState::RollbackCompleted => {
                ("v1".to_owned(), self.releases().1.filter(|it| it == "v1"))
            }
            _ if self.has_lost_v1 => ("v2".to_owned(), Some("v2".to_owned())),
            _ => ("v2".to_owned(), Some("v1".to_owned())),
        };
        assert_eq!(self.releases(), expected, "{:?}", self.case);
        // If its successor never runs, an old task may stay.
        if ending != UpdateState::Paused && !(expected.0 == "v2" && fate.last < Running) {
            let wanted = self.cluster.wanted("web");
            let has_arrived = wanted.iter().all(|task| image(task) == expected.0);
            assert!(has_arrived, "{ending:?}: {:?}", self.case);
        }
    }

    /// Sends requests after the update has ended. None of them may stop or create a task.
    fn repeat_requests(&mut self, ending: UpdateState, random: &mut Random) {
        let is_paused = [UpdateState::Paused, UpdateState::RollbackPaused].contains(&ending);
        if !is_paused && self.may_be_behind() {
            return;
        }
        for _ in 0..4 {
            let request = match Request::new(random) {
                // Other requests resume a paused update.
                _ if is_paused => Request::Label,
                Request::Scale(_) => Request::Reordered,
                Request::Credentials if self.case.fate.end == Rejected => Request::Same,
                request => request,
            };
            let tasks = |cluster: &mut Cluster| {
                cluster.settle();
                let tasks = cluster.wanted("web");
                tasks.iter().map(|task| task.id.clone()).collect::<Vec<_>>()
            };
            let before = (tasks(&mut self.cluster), self.releases());
            self.send(request);
            let after = (tasks(&mut self.cluster), self.releases());
            assert_eq!(before.0, after.0, "{request:?}: {:?}", self.case);
            let has_run = self.case.is_good() || self.case.fate.end == Complete;
            let previous = if !is_paused && has_run {
                &before.1.0
            } else {
                "v1"
            };
            // Without an old task, a label ends the pause.
            let has_ended =
                is_paused && self.cluster.update_status("web").state() == UpdateState::Completed;
            // A release that fails after the monitor period is good only for a request that comes before its failure.
            let is_either = self.case.is_good() && self.case.is_broken() && before.1.0 == "v2";
            let is_right = match after.1.1.as_deref() {
                Some("v1" | "v2") if is_either => true,
                Some("v2") if is_paused && self.has_lost_v1 => true,
                found => found == Some(previous),
            };
            assert!(is_right, "{request:?}: {:?}", self.case);
            assert!(
                !has_ended || self.has_lost_v1,
                "a failed release is complete: {:?}",
                self.case
            );
        }
    }

    /// Sends a request. Checks that an update under way continues, and that the running tasks of the current release stay.
    fn send(&mut self, request: Request) {
        let is_scaling = matches!(request, Request::Scale(_));
        // During a rollback, another placement is a new release.
        let is_release = request == Request::Constraint
            && self.cluster.update_status("web").state() == UpdateState::RollbackStarted;
        if is_release || (is_scaling && self.case.replicas.is_none()) {
            return;
        }
        let unique = self.cluster.view().version().get();
        let before = self.cluster.update_status("web");
        self.cluster.update("web", |it| request.apply(it, unique));
        self.has_lost_v1 |= self.releases().1.as_deref() == Some("v2");
        let has_completed =
            before.state() == UpdateState::Completed || before == UpdateStatus::default();
        assert!(
            !self.has_lost_v1 || self.case.is_good() || has_completed,
            "{request:?}: {:?}",
            self.case
        );
        let is_under_way =
            [UpdateState::Updating, UpdateState::RollbackStarted].contains(&before.state());
        if is_under_way && self.cluster.update_status("web") != before {
            assert!(self.may_be_behind(), "{request:?} begins the update anew");
            self.setbacks += 4;
            self.attempts.clear();
        }
        if is_scaling || (request == Request::Credentials && self.case.fate.end == Rejected) {
            // Each of these gives a slot another task.
            self.cluster.settle();
            self.attempts.clear();
            return;
        }
        let view = self.cluster.view();
        let release = self.releases().0;
        for task in self.cluster.wanted("web") {
            let is_kept = orchestrator::is_current(&view, &task) || task.node_id.is_empty();
            assert!(is_kept || image(&task) != release, "{request:?}");
        }
    }

    /// Lets the nodes do what is due now. Checks that no slot gets more attempts than the restart policy allows.
    fn work(&mut self) {
        let Fate { last, seconds, end } = self.case.fate;
        let is_waiting =
            |task: &Task| image(task) == "v2" && state(task) == last && desired(task) <= Running;
        self.cluster.obey_except(is_waiting);
        for task in self.cluster.wanted("web") {
            let since = task.status.as_ref().unwrap().timestamp.unwrap();
            let is_due =
                SystemTime::try_from(since).unwrap() + seconds * SECOND <= self.cluster.now();
            if is_waiting(&task) && is_due {
                self.cluster.report(&task.id, end);
                let node = if task.slot == 0 { &task.node_id } else { "" };
                let slot = self
                    .attempts
                    .entry((task.slot, node.to_owned()))
                    .or_default();
                slot.insert(task.id.clone());
                let max = self.case.restart.max_attempts;
                assert!(
                    max == 0 || slot.len() as u64 <= max + 1,
                    "too many attempts: {:?}",
                    self.case
                );
            }
        }
        self.cluster.obey_except(is_waiting);
    }

    /// Whether old tasks remain, and their successors never run. Each request then tries the release again.
    fn may_be_behind(&self) -> bool {
        let has_old_task = self
            .cluster
            .wanted("web")
            .iter()
            .any(|task| image(task) == "v1");
        has_old_task && self.releases().0 == "v2" && self.case.fate.last < Running
    }

    /// Returns the images of the current and of the previous spec.
    fn releases(&self) -> (String, Option<String>) {
        let service = self.cluster.service("web");
        let [current, previous] = [&service.spec, &service.previous_spec].map(|spec| {
            let mut task = spec.as_ref()?.task.clone()?;
            Some(container(&mut task).image.clone())
        });
        (current.unwrap(), previous)
    }
}
