//! Measures how long it takes from a new service until its last task has a node, and until a failed task has a successor.
//!
//! The store keeps its log in memory, so only the control loops and the store count.
//!
//! `cargo bench -p orchestrator --bench placement [-- NODES TASKS]`; without arguments, it measures several sizes. Each
//! size runs without networks, and with two.

#[path = "../tests/loops/support/mod.rs"]
mod support;

use std::fs;
use std::time::{Duration, Instant};

use orchestrator::TASKS_PER_SERVICE_MAX;
use proposer::Loopback;
use store_core::{Change, Event, EventBatch, Query, Read as _, Subscription, Watch};
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{Id, IdSource, Orchestration, task};
use support::{
    TestStore, overlay, ready, replicated, restart, set_networks, with_restart, with_spec,
};

/// Nodes and tasks. The first ones are those that are known of `SwarmKit`.
const SIZES: [(usize, u64); 5] = [
    (1_000, 1_000),
    (1_000, 10_000),
    (10_000, 10_000),
    (1_000, 100_000),
    (10_000, 1_000_000),
];
/// More than the events of the largest size that can be unread.
const UNREAD_MAX: usize = 1 << 22;
/// Timeout for the next event.
const PATIENCE: Duration = Duration::from_mins(1);

fn main() {
    let arguments = std::env::args()
        .skip(1)
        .filter(|argument| argument != "--bench");
    let numbers: Vec<u64> = arguments
        .map(|number| number.parse().expect("a number"))
        .collect();
    println!(
        "   nodes     tasks   networks   created   assigned   tasks/s   processor time   successor   memory"
    );
    match numbers[..] {
        [nodes, tasks] => compare(usize::try_from(nodes).unwrap(), tasks),
        _ => SIZES
            .into_iter()
            .for_each(|(nodes, tasks)| compare(nodes, tasks)),
    }
}

fn compare(nodes: usize, tasks: u64) {
    measure(nodes, tasks, &[]);
    measure(nodes, tasks, &["back", "front"]);
}

fn measure(nodes: usize, tasks: u64, networks: &[&str]) {
    let store = TestStore::open(Loopback::new()).unwrap();
    let names: Vec<_> = (0..nodes).map(|node| format!("node{node}")).collect();
    for name in &names {
        store.update(|tx| tx.create(ready(name)).map(drop)).unwrap();
    }
    for (id, subnet) in networks.iter().zip(["10.0.0.0/11", "10.32.0.0/11"]) {
        store
            .update(|tx| tx.create(overlay(id, &[subnet])).map(drop))
            .unwrap();
    }
    let _loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
    let mut watch = store.watch(Watch::table::<Task>().with_capacity(UNREAD_MAX));

    let (began, processor) = (Instant::now(), processor_time());
    store
        .update(|tx| {
            let counts = (0..tasks).step_by(usize::try_from(TASKS_PER_SERVICE_MAX).unwrap());
            let mut counts = counts.map(|before| (tasks - before).min(TASKS_PER_SERVICE_MAX));
            counts.try_for_each(|count| {
                tx.create(with_spec(service(count), set_networks(networks)))
                    .map(drop)
            })
        })
        .unwrap();
    let (mut created, mut assigned) = (0, 0);
    let (mut all_created, mut last) = (Duration::ZERO, String::new());
    while assigned < tasks {
        for change in &next(&mut watch) {
            if let Some(Change::Created(_)) = change.of::<Task>() {
                created += 1;
                if created == tasks {
                    all_created = began.elapsed();
                }
            }
            if let Some(task) = just_assigned(change) {
                assigned += 1;
                last.clone_from(&task.id);
            }
        }
    }
    // A task can start once its node has addresses, too.
    let used = nodes.min(usize::try_from(tasks).unwrap());
    while store
        .view()
        .find(Query::<Node>::all())
        .filter(|node| node.attachments.len() == networks.len())
        .count()
        < used
    {
        std::thread::sleep(Duration::from_millis(1));
    }
    let (all_assigned, processor) = (began.elapsed(), processor_time().saturating_sub(processor));

    // One task after the other fails while all others are as they should be. The loops may still be busy during the first time.
    let mut reaction = Duration::ZERO;
    for _ in 0..3 {
        let began = Instant::now();
        let fail = |task: &mut Task| task.status.as_mut().unwrap().state = TaskState::Failed.into();
        let failed = store.update(|tx| tx.modify(Id::new(&last), fail).map(drop));
        failed.unwrap();
        let successor = loop {
            let batch = next(&mut watch);
            let mut assigned = batch.iter().filter_map(just_assigned);
            if let Some(successor) = assigned.find(|task| task.id != last) {
                break successor.id.clone();
            }
        };
        reaction = began.elapsed();
        last = successor;
    }
    println!(
        "{nodes:>8} {tasks:>9} {:>10} {all_created:>9.2?} {all_assigned:>10.2?} {:>9} {processor:>16.2?} {:>11.2?} {:>5} MB",
        networks.len(),
        u128::from(tasks) * 1_000 / all_assigned.as_millis().max(1),
        reaction,
        memory() >> 10,
    );
}

/// Returns a service whose failed tasks are replaced at once.
fn service(replicas: u64) -> Service {
    let policy = restart(RestartCondition::Any.into(), Duration::ZERO, 0);
    with_restart(replicated(&IdSource::new().next(), replicas), policy)
}

fn next(watch: &mut Subscription<Orchestration>) -> EventBatch<Orchestration> {
    watch.recv_timeout(PATIENCE).expect("the loops work")
}

/// Returns the task that a change has given a node.
fn just_assigned(change: &Event<Orchestration>) -> Option<&Task> {
    let task = change.of::<Task>()?.object();
    (task::state(task) == i32::from(TaskState::Assigned)).then_some(task)
}

/// Returns the processor time of this process.
fn processor_time() -> Duration {
    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    let fields: Vec<_> = stat
        .rsplit_once(')')
        .unwrap()
        .1
        .split_whitespace()
        .collect();
    let ticks: u64 = fields[11].parse::<u64>().unwrap() + fields[12].parse::<u64>().unwrap();
    Duration::from_millis(ticks * 10)
}

/// Returns the memory that this process uses, in KiB.
fn memory() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.unwrap()
        .trim()
        .trim_end_matches(" kB")
        .parse()
        .unwrap()
}
