//! The verdict of an update follows from what its tasks did. Elections, late reports and a short history do not change it.
//!
//! Each attempt in each slot has its own fate. A history runs twice: once undisturbed, and once with outages in which no report arrives.

use std::collections::BTreeMap;
use std::time::SystemTime;

use proposer::testing::{Random, for_each_seed};
use store_objects::internal::notes::Note;
use store_objects::wire::TaskState::{Assigned, Complete, Failed, Rejected, Running};
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{self, RestartPolicy, Task, TaskState, UpdateConfig};

use crate::support::*;

/// For how many seconds a task runs, if at all, and how it ends.
type Fate = (Option<u32>, TaskState);

#[derive(Debug)]
struct History {
    /// The fates of each slot's attempts. They repeat.
    slots: Vec<[Fate; 2]>,
    monitor: u32,
    delay: u32,
    config: UpdateConfig,
    restart: RestartPolicy,
}

#[test]
fn elections_and_late_reports_change_no_verdict() {
    let command = "cargo test --workspace --test loops simulation::endings";
    for_each_seed(command, 40, |seed| {
        let random = &mut Random::new(seed);
        let history = History::new(random);
        let endings = [false, true].map(|has_outages| history.run(has_outages, random));
        assert_eq!(endings, [history.verdict(); 2], "{history:?}");
    });
}

impl History {
    fn new(random: &mut Random) -> Self {
        use RestartCondition::{Any, None as Never, OnFailure};
        let slots = 1 + random.below(3);
        let mut fate = || match random.below(12) {
            0 => (None, random.pick(&[Rejected, Failed]).unwrap()),
            1..4 => (Some(u32::MAX), Failed),
            _ => (
                random.pick(&[1, 4, 7, 10, 16]),
                random.pick(&[Failed, Complete]).unwrap(),
            ),
        };
        let slots = (0..slots).map(|_| [fate(), fate()]).collect();
        let [monitor, delay] = [[0, 2, 5], [0, 3, 14]].map(|all| random.pick(&all).unwrap());
        let orders = [UpdateOrder::StopFirst, UpdateOrder::StartFirst];
        let config = UpdateConfig {
            parallelism: random.below(3) as u64,
            monitor: (monitor * SECOND).try_into().ok(),
            delay: (delay * SECOND).try_into().ok(),
            failure_action: FailureAction::Pause.into(),
            max_failure_ratio: random.pick(&[0.0, 0.5]).unwrap(),
            order: random.pick(&orders).unwrap().into(),
        };
        let condition = random.pick(&[Any, Any, OnFailure, Never]).unwrap();
        let restart = restart(condition.into(), SECOND, 0);
        Self {
            slots,
            monitor,
            delay,
            config,
            restart,
        }
    }

    /// Applies the rules of the manual to the first task of each slot.
    fn verdict(&self) -> UpdateState {
        let has_failed = |[first, _]: &&[Fate; 2]| match *first {
            (None, _) => true,
            (Some(ran), Complete) => {
                ran < self.monitor && self.restart.condition() == RestartCondition::Any
            }
            (Some(ran), _) => ran < self.monitor.max(self.delay),
        };
        let allowed = if self.config.max_failure_ratio > 0.0 {
            self.slots.len() / 2
        } else {
            0
        };
        if self.slots.iter().filter(has_failed).count() > allowed {
            UpdateState::Paused
        } else {
            UpdateState::Completed
        }
    }

    fn run(&self, has_outages: bool, random: &mut Random) -> UpdateState {
        let mut cluster = Cluster::alone(&["n1"]);
        cluster.delete::<wire::Cluster>("cluster5");
        cluster.set_retention(1);
        let service = with_restart(replicated("web", self.slots.len() as u64), self.restart);
        cluster.create(with_spec(service, |spec| spec.update = Some(self.config)));
        cluster.obey();
        cluster.update("web", set_image("v2"));
        let (mut attempts, mut outage) = (BTreeMap::new(), 0);
        for _ in 0..1_000 {
            if outage > 0 {
                outage -= 1;
            } else {
                self.report(&mut cluster, &mut attempts);
                if has_outages && random.one_in(3) {
                    outage = random.below(20);
                    cluster.node("n1", set_state(State::Unknown));
                    cluster.crash(random.below(3));
                }
            }
            cluster.advance(SECOND);
            match cluster.update_status("web").state() {
                UpdateState::Updating => {}
                ending => return ending,
            }
        }
        panic!("the update never ends: {self:?}");
    }

    /// Stores what has happened since the last call, like the dispatcher. `attempts` has the IDs of each slot's tasks.
    fn report(&self, cluster: &mut Cluster, attempts: &mut BTreeMap<u64, Vec<String>>) {
        for task in cluster.wanted("web").iter().filter(|it| image(it) == "v2") {
            let slot = attempts.entry(task.slot).or_default();
            if slot.last() != Some(&task.id) {
                slot.push(task.id.clone());
            }
            let fates = self.slots[usize::try_from(task.slot).unwrap() - 1];
            let since = SystemTime::try_from(task.status.as_ref().unwrap().timestamp.unwrap());
            match (fates[(slot.len() - 1) % 2], state(task)) {
                ((None, end), Assigned) => cluster.report(&task.id, end),
                ((Some(_), _), Assigned) if desired(task) == Running => {
                    cluster.report(&task.id, Running);
                }
                ((Some(ran), end), Running) if since.unwrap() + ran * SECOND <= cluster.now() => {
                    cluster.note(&task.id, Note::Ran, ran * SECOND);
                    cluster.report(&task.id, end);
                }
                _ => {}
            }
        }
        cluster.node("n1", set_state(State::Ready));
        cluster.obey_except(|task: &Task| image(task) == "v2");
    }
}
