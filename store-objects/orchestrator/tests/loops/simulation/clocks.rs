//! Pauses and wrong clocks, on nodes that are always healthy.
//!
//! A task is replaced only because it has failed or its spec has changed. Delays and restart limits hold, and nothing waits for the clock.

use std::collections::BTreeSet;
use std::time::{Duration, SystemTime};

use orchestrator::rewind;
use proposer::testing::{Random, for_each_seed};
use store_objects::wire::node_status::State;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{TaskState, UpdateConfig};

use crate::support::*;

const NODES: [&str; 2] = ["n1", "n2"];
const RESTART_DELAY: Duration = Duration::from_secs(5);
const RESTARTS_MAX: usize = 2;

#[test]
fn no_pause_and_no_clock_replaces_a_healthy_task() {
    let command = "cargo test --workspace --test loops simulation::clocks";
    for_each_seed(command, 5, |seed| run(&mut Random::new(seed)));
}

/// Regression: the jump ended the restart delay, and a task that failed right after it had outlived the monitor period.
#[test]
fn a_clock_that_is_ahead_for_a_while_ends_no_delay() {
    let command = "cargo test --workspace --test loops simulation::clocks";
    for_each_seed(command, 10, |seed| ahead(&mut Random::new(seed)));
}

fn ahead(random: &mut Random) {
    let mut cluster = Cluster::alone(&NODES);
    let policy = restart(RestartCondition::Any.into(), 20 * SECOND, 0);
    cluster.create(with_restart(replicated("crashing", 1), policy));
    cluster.create(with_spec(replicated("web", 1), |spec| {
        spec.update = Some(UpdateConfig {
            monitor: (20 * SECOND).try_into().ok(),
            ..UpdateConfig::default()
        });
    }));
    cluster.obey();
    cluster.update("web", set_image("v2"));
    let crashed = running(&cluster, "crashing").pop_first().unwrap();
    cluster.report(&crashed, TaskState::Failed);
    let before = 1 + u32::try_from(random.below(8)).unwrap();
    work(&mut cluster, before);
    let jump = SECOND * random.pick(&[30, 600, 8_640_000]).unwrap();
    let (new, fails) = (running(&cluster, "web").pop_first(), random.one_in(2));
    cluster.jump(jump, |cluster| {
        cluster.create(ready("late"));
        if fails {
            cluster.report(&new.unwrap(), TaskState::Failed);
        }
    });
    work(&mut cluster, 5);
    if random.one_in(2) {
        *cluster.clock.lock().unwrap() -= jump;
        rewind(&cluster.store, cluster.now()).unwrap();
        cluster.change_leader();
    }
    let [during, after] = if fails {
        [UpdateState::Paused; 2]
    } else {
        [UpdateState::Updating, UpdateState::Completed]
    };
    work(&mut cluster, 20 - before - 5 - 1);
    assert_eq!(count_running(&cluster, "crashing"), 0);
    assert_eq!(cluster.update_status("web").state(), during);
    work(&mut cluster, 2);
    assert_eq!(count_running(&cluster, "crashing"), 1);
    assert_eq!(cluster.update_status("web").state(), after);
    cluster.node("late", |node| {
        let created = node.meta.unwrap().created_at.unwrap();
        assert!(SystemTime::try_from(created).unwrap() < cluster.now());
    });
}

fn run(random: &mut Random) {
    let mut cluster = Cluster::alone(&NODES);
    let any = RestartCondition::Any.into();
    cluster.create(with_spec(replicated("web", 2), |spec| {
        spec.update = Some(UpdateConfig {
            parallelism: 1,
            delay: (3 * SECOND).try_into().ok(),
            failure_action: FailureAction::Rollback.into(),
            ..UpdateConfig::default()
        });
    }));
    let policy = restart(any, RESTART_DELAY, RESTARTS_MAX as u64);
    cluster.create(with_restart(replicated("crashing", 1), policy));
    work(&mut cluster, 1);
    let mut failures = 0;
    for round in 0..8 {
        let before = running(&cluster, "web");
        disturb(&mut cluster, random);
        work(&mut cluster, 1);
        assert_eq!(running(&cluster, "web"), before);
        if random.one_in(2) {
            update(&mut cluster, random, &format!("image{round}"));
        } else if let Some(task) = running(&cluster, "crashing").first() {
            cluster.report(task, TaskState::Failed);
            failures += 1;
            work(&mut cluster, 1);
            assert!(running(&cluster, "crashing").is_empty(), "no delay");
            disturb(&mut cluster, random);
            work(&mut cluster, 7);
        }
        let expected = usize::from(failures <= RESTARTS_MAX);
        assert_eq!(running(&cluster, "crashing").len(), expected);
    }
}

/// Updates the service while the nodes have not connected to the leader yet.
fn update(cluster: &mut Cluster, random: &mut Random, new: &str) {
    for node in NODES {
        cluster.node(node, set_state(State::Unknown));
    }
    cluster.update("web", set_image(new));
    cluster.advance(SECOND);
    disturb(cluster, random);
    cluster.advance(20 * SECOND);
    let is_held = |task: &_| image(task) != new || desired(task) == TaskState::Ready;
    let tasks = cluster.tasks("web");
    assert!(
        tasks.iter().all(|task| is_held(task)),
        "a task starts before its predecessor could stop"
    );
    for node in NODES {
        cluster.node(node, set_state(State::Ready));
    }
    work(cluster, 2);
    disturb(cluster, random);
    work(cluster, 20);
    assert_eq!(cluster.update_status("web").state(), UpdateState::Completed);
    let wanted = cluster.wanted("web");
    assert!(wanted.iter().all(|task| image(task) == new));
    assert_eq!(count_running(cluster, "web"), 2);
}

/// Sets the clock, perhaps with a change of leader. To the loops, a pause is a jump forward.
fn disturb(cluster: &mut Cluster, random: &mut Random) {
    let jump = SECOND * random.pick(&[2, 55, 600, 36_000]).unwrap();
    let set = |cluster: &Cluster, time: SystemTime| *cluster.clock.lock().unwrap() = time;
    let is_back = random.one_in(2);
    if is_back {
        // Real clocks never return to exactly the time of a task.
        set(cluster, cluster.now() - jump - MILLISECOND);
    } else {
        cluster.jump(jump, |_| ());
    }
    if is_back || random.one_in(2) {
        rewind(&cluster.store, cluster.now()).unwrap();
        cluster.change_leader();
    }
}

fn work(cluster: &mut Cluster, seconds: u32) {
    for _ in 0..seconds {
        cluster.obey();
        cluster.advance(SECOND);
    }
    cluster.obey();
}

fn running(cluster: &Cluster, service: &str) -> BTreeSet<String> {
    let tasks = cluster.wanted(service).into_iter();
    let running = tasks.filter(|task| state(task) == TaskState::Running);
    running.map(|task| task.id.clone()).collect()
}
