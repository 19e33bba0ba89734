//! Stories of a database whose containers are slow to stop: whatever its operator does, no two of them run in one slot.
//!
//! The engines keep their own list of containers, so a task that the store has lost still counts.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use proposer::testing::{Random, for_each_seed};
use store_core::{Query, Read as _, WriteTx};
use store_objects::wire::TaskState::{
    Assigned, Complete, Failed, Ready, Rejected, Running, Shutdown,
};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::update_config::UpdateOrder;
use store_objects::wire::{Service, Task};
use store_objects::{Id, Orchestration, task};
use store_specs::internal::restore::keep_tasks;

use crate::support::*;

const STORIES_PER_SEED: usize = 10;
const NODES: [&str; 3] = ["n1", "n2", "n3"];
const GRACE_PERIOD: Duration = Duration::from_mins(2);
const TICK: Duration = Duration::from_secs(10);

#[derive(Clone, Copy, Debug)]
enum Action {
    /// Gives the label that the service follows to these nodes, as a set of bits.
    Label(usize),
    Set(&'static str, Availability),
    Update,
    Crash,
    /// Removes the service, and creates one with its name.
    Recreate {
        is_global: bool,
    },
    Save,
    Restore,
    Election,
}

struct Container {
    node: String,
    slot: u64,
    ends_at: Option<SystemTime>,
}

struct Story {
    cluster: Cluster,
    replicas: u64,
    /// By task.
    containers: BTreeMap<String, Container>,
    backups: Vec<Vec<u8>>,
    /// What has happened, with the number of ticks after each action.
    told: Vec<(Action, usize)>,
}

#[test]
fn no_container_meets_its_predecessor() {
    let command = "cargo test --workspace --test loops successors";
    for_each_seed(command, 10, |seed| {
        let random = &mut Random::new(seed);
        for _ in 0..STORIES_PER_SEED {
            play(random);
        }
    });
}

fn play(random: &mut Random) {
    let mut story = Story {
        cluster: Cluster::alone(&NODES),
        replicas: 1 + random.below(2) as u64,
        containers: BTreeMap::new(),
        backups: Vec::new(),
        told: Vec::new(),
    };
    story.take(Action::Label(1), 0, random);
    let is_global = random.one_in(3);
    story.take(Action::Recreate { is_global }, random.below(3), random);
    story.take(Action::Save, 1, random);
    for _ in 0..2 + random.below(8) {
        let availabilities = [Availability::Drain, Availability::Active];
        let action = match random.below(12) {
            0..3 => Action::Label(random.below(8)),
            3 => Action::Set(
                random.pick(&NODES).unwrap(),
                random.pick(&availabilities).unwrap(),
            ),
            4 => Action::Update,
            5 => Action::Crash,
            6 | 7 => Action::Recreate {
                is_global: is_global != random.one_in(4),
            },
            8 => Action::Save,
            9 => Action::Election,
            _ => Action::Restore,
        };
        story.take(action, random.pick(&[0, 0, 1, 2, 14]).unwrap(), random);
    }
    for node in NODES {
        story.take(Action::Set(node, Availability::Active), 0, random);
    }
    story.take(Action::Label(7), 0, random);
    // A crash may have paused an update.
    story.take(Action::Update, 60, random);
    let wanted = if story.is_global() { 3 } else { story.replicas };
    let counts = [
        story.containers.len(),
        count_running(&story.cluster, &story.service().unwrap()),
    ];
    assert_eq!(counts.map(|it| it as u64), [wanted; 2], "{:?}", story.told);
}

impl Story {
    fn service(&self) -> Option<String> {
        let view = self.cluster.view();
        let service = view.find(Query::<Service>::all()).next();
        service.map(|it| it.id.clone())
    }

    fn is_global(&self) -> bool {
        let tasks = self.cluster.tasks(&self.service().unwrap());
        tasks.iter().any(|task| task.slot == 0)
    }

    fn take(&mut self, action: Action, ticks: usize, random: &mut Random) {
        self.told.push((action, ticks));
        *self.cluster.clock.lock().unwrap() += MILLISECOND;
        match action {
            Action::Label(nodes) => {
                for (at, node) in NODES.into_iter().enumerate() {
                    let value = (nodes >> at & 1).to_string();
                    self.cluster.node(node, set_label("db", &value));
                }
            }
            Action::Set(node, availability) => {
                self.cluster.node(node, set_availability(availability));
            }
            Action::Update => self.cluster.update(&self.service().unwrap(), force),
            Action::Crash => _ = self.containers.pop_first(),
            Action::Recreate { is_global } => self.recreate(is_global),
            Action::Save => {
                self.cluster
                    .store
                    .save(self.backups.push_mut(Vec::new()))
                    .unwrap();
            }
            Action::Restore => {
                let backup = &self.backups[random.below(self.backups.len())];
                let amend = |present: &WriteTx<'_, Orchestration>,
                             saved: &mut WriteTx<'_, Orchestration>| {
                    keep_tasks(present, saved).map_err(|error| error.to_string())
                };
                let store = &self.cluster.store;
                store.restore_amended(&**backup, &amend).unwrap();
                self.cluster.change_leader();
            }
            Action::Election => self.cluster.change_leader(),
        }
        // The next action may come before the engines have heard of this one, or before the loops have.
        if random.one_in(2) {
            self.cluster.settle();
        }
        for _ in 0..ticks {
            while self.run_engines(random) {}
            self.cluster.advance(TICK);
        }
    }

    fn recreate(&self, is_global: bool) {
        if let Some(id) = self.service() {
            self.cluster.delete::<Service>(&id);
        }
        let service = if is_global {
            global("db")
        } else {
            replicated("db", self.replicas)
        };
        let mut service = with_spec(service, |spec| {
            placement(spec).constraints = vec!["node.labels.db == 1".into()];
            container(spec.task.as_mut().unwrap()).stop_grace_period = GRACE_PERIOD.try_into().ok();
        });
        service.id = format!("db{}", self.told.len());
        self.cluster.create(service);
    }

    /// Lets the loops work, and each container take a step. Returns whether a task has a new state.
    fn run_engines(&mut self, random: &mut Random) -> bool {
        self.cluster.settle();
        let (view, now) = (self.cluster.view(), self.cluster.now());
        self.containers.retain(|id, container| {
            let task = view.get::<Task>(Id::new(id));
            if !task.is_some_and(|it| task::is_wanted(it) && task::may_run(it)) {
                let time = random.pick(&[TICK, 4 * TICK, GRACE_PERIOD]).unwrap();
                container.ends_at.get_or_insert(now + time);
            }
            container.ends_at.is_none_or(|end| now < end)
        });
        let mut has_news = false;
        for task in view.find(Query::<Task>::all()) {
            let next = match (state(task), desired(task)) {
                _ if !task::may_run(task) || self.containers.contains_key(&task.id) => continue,
                (_, desired) if desired > Running => Shutdown,
                (Assigned, Ready) => Ready,
                (Assigned | Ready, Running) => {
                    self.start(task);
                    Running
                }
                (Running, _) => Failed,
                _ => continue,
            };
            self.cluster.report(&task.id, next);
            has_news = true;
        }
        has_news
    }

    fn start(&mut self, task: &Task) {
        let shares_slot = |other: &Container| match task.slot {
            0 => other.node == task.node_id,
            slot => other.slot.max(1) == slot,
        };
        let other = self.containers.iter().find(|(_, it)| shares_slot(it));
        assert!(
            other.is_none(),
            "{} meets {:?} after {:?}",
            task::name(task),
            other.map(|(id, _)| id),
            self.told
        );
        let container = Container {
            node: task.node_id.clone(),
            slot: task.slot,
            ends_at: None,
        };
        self.containers.insert(task.id.clone(), container);
    }
}

#[test]
fn an_overtaken_restart_starts_in_time_if_the_new_release_is_rejected() {
    let policy = |delay| restart(store_objects::defaults::restart().condition, delay, 0);
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(with_restart(replicated("web", 1), policy(300 * SECOND)));
    cluster.obey();
    cluster.report(&cluster.tasks("web")[0].id, Failed);
    cluster.obey();
    cluster.update("web", |spec| {
        set_image("missing")(spec);
        spec.task.as_mut().unwrap().restart = Some(policy(5 * SECOND));
        spec.update
            .get_or_insert_default()
            .set_order(UpdateOrder::StartFirst);
    });
    for seconds in 0..320 {
        cluster.obey_except(|task| image(task) == "missing");
        for task in cluster.wanted("web") {
            if image(&task) == "missing" && state(&task) == Assigned {
                cluster.report(&task.id, Rejected);
            }
        }
        assert!(seconds >= 300 || count_running(&cluster, "web") == 0);
        assert!(cluster.tasks("web").len() < 10, "the history grows");
        cluster.advance(SECOND);
    }
    assert_eq!(count_running(&cluster, "web"), 1);
}

/// Regression: the update first started the waiting restart of the old release.
#[test]
fn an_update_of_a_timer_runs_only_the_new_release() {
    for service in [replicated("timer", 2), global("timer")] {
        let hourly = restart(
            store_objects::defaults::restart().condition,
            3_600 * SECOND,
            0,
        );
        let mut cluster = Cluster::new(&["n1", "n2"]);
        cluster.create(with_restart(service, hourly));
        cluster.obey();
        for task in cluster.tasks("timer") {
            cluster.report(&task.id, Complete);
        }
        cluster.obey();
        cluster.advance(10 * SECOND);
        cluster.update("timer", set_image("v2"));
        for _ in 0..100 {
            cluster.step();
            let tasks = cluster.wanted("timer");
            let has_started = |task: &Task| image(task) == "v1" && desired(task) == Running;
            assert!(
                !tasks.iter().any(|task| has_started(task)),
                "{:?}",
                cluster.states("timer")
            );
            cluster.obey_one(0);
            *cluster.clock.lock().unwrap() += SECOND;
        }
        assert_eq!(count_running(&cluster, "timer"), 2);
    }
}
