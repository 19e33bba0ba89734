//! Scaling and new runs of a job never let more containers run than the service allows, however long each needs to stop.

use std::sync::Arc;
use std::time::Duration;

use proposer::testing::{Random, for_each_seed};
use store_objects::wire::TaskState::{Complete, Running};
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Service, Task};
use store_specs::internal::slot_key::{SlotKey, is_per_node};
use store_specs::internal::task_times::{created, updated};

use crate::support::*;

const GRACE_PERIOD: Duration = Duration::from_mins(3);

fn slow(service: Service) -> Service {
    with_task(service, |spec| {
        container(spec).stop_grace_period = GRACE_PERIOD.try_into().ok();
    })
}

/// Lets ten seconds pass, in which each container needs `time` to stop. Returns the number of containers that run afterwards.
fn tick(cluster: &mut Cluster, time: Duration) -> u64 {
    cluster.advance(10 * SECOND);
    let now = cluster.now();
    cluster.obey_except(|task: &Task| {
        state(task) == Running && desired(task) > Complete && now < updated(task) + time
    });
    running(cluster).len() as u64
}

fn running(cluster: &Cluster) -> Vec<Arc<Task>> {
    let mut tasks = cluster.tasks("db");
    tasks.retain(|task| state(task) == Running);
    tasks
}

/// Regression: a successor waited only 50 s for a removed task, and not at all for one in another slot or of an earlier run.
#[test]
fn a_successor_waits_for_the_whole_grace_period() {
    let command = "cargo test --workspace --test loops overlaps";
    for_each_seed(command, 30, |seed| {
        let random = &mut Random::new(seed);
        let nodes = &["n1", "n2", "n3"][..=random.below(3)];
        let mut allowed = nodes.len() as u64;
        let services = [
            replicated("db", allowed),
            job("db", allowed, 1_000),
            global_job("db"),
        ];
        let service = slow(services[random.below(services.len())].clone());
        let mode = service.spec.as_ref().unwrap().mode.unwrap();
        let slot = |task: &Task| SlotKey::of(task, is_per_node(Some(&mode)));
        let mut cluster = Cluster::alone(nodes);
        cluster.create(service);
        let mut limits = Vec::new();
        for step in 0..60 {
            match (mode, random.below(8)) {
                _ if step >= 40 => {}
                (_, 0) => cluster.change_leader(),
                (Mode::Replicated(_), 1..5) => {
                    allowed = random.below(4) as u64;
                    cluster.update("db", set_replicas(allowed));
                }
                (_, 1) => cluster.update("db", |_| {}),
                (Mode::ReplicatedJob(_), 2..5) => {
                    let tasks = cluster.wanted("db").into_iter();
                    for task in tasks.filter(|it| state(it) == Running && random.one_in(2)) {
                        cluster.report(&task.id, Complete);
                    }
                }
                _ => {}
            }
            let before = running(&cluster);
            let count = tick(&mut cluster, GRACE_PERIOD);
            limits.push((cluster.now(), allowed));
            let after = running(&cluster);
            for task in after
                .iter()
                .filter(|it| before.iter().all(|old| old.id != it.id))
            {
                // The service may have been scaled down while the task waited.
                let since = limits.iter().filter(|(time, _)| *time >= created(task));
                let is_alone = after.iter().filter(|it| slot(it) == slot(task)).count() == 1;
                let limit = since.map(|(_, limit)| *limit).max().unwrap();
                // One of several replicas may take the place of its predecessor while a surplus task still stops.
                let is_allowed = count <= limit || (limit > 1 && after.len() <= before.len());
                assert!(
                    is_alone && is_allowed,
                    "step {step}: {:?}",
                    cluster.states("db")
                );
            }
        }
        assert_eq!(running(&cluster).len() as u64, allowed);
    });
}

#[test]
fn a_predecessor_that_hangs_in_another_slot_delays_its_successor_only_for_a_time() {
    let mut cluster = Cluster::new(&["n1"]);
    cluster.create(slow(job("db", 1, 2)));
    cluster.obey();
    cluster.report(&cluster.wanted("db")[0].id, Complete);
    cluster.obey();
    cluster.update("db", |_| {});
    let counts: Vec<_> = (0..25)
        .map(|_| tick(&mut cluster, 100 * GRACE_PERIOD))
        .collect();
    assert_eq!((counts[21], counts[24]), (1, 2), "{counts:?}");
}
