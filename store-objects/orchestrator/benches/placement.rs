//! Measures how the time of the control loops grows with the cluster: for the successor of a task, and for a rolling update.
//!
//! The loops, the store and the workers run on one thread, in virtual time and with a log in memory. The figures are the processor time of
//! that thread, so other programs disturb them little. The two sizes take turns, and each figure is the median of its rounds.
//!
//! `cargo bench -p orchestrator --bench placement [-- PARALLELISM]` needs Linux. The argument is the parallelism of the update.

#[path = "../tests/loops/support/mod.rs"]
mod support;

use std::time::Duration;
use std::{array, env, fs, thread};

use store_objects::wire::UpdateConfig;
use support::force;
use support::large::{Large, cases};

const NODES: [u64; 2] = [1_000, 10_000];
const SUCCESSOR_ROUNDS: usize = 7;
/// Number of tasks that end in a round.
const ENDS: usize = 25;

/// The sizes of the service that is updated, on the smaller number of nodes.
const TASKS: [u64; 2] = [5_000, 50_000];
const UPDATE_ROUNDS: usize = 3;
const PARALLELISM: u64 = 10;

fn main() {
    let argument = env::args().skip(1).find(|argument| argument != "--bench");
    let parallelism = argument.map_or(PARALLELISM, |number| {
        number.parse().expect("the parallelism is a number")
    });
    successors();
    updates(parallelism);
}

fn successors() {
    let [few, many] = NODES;
    println!("{:<36} {few:>6} nodes {many:>6} nodes   ratio", "successor");
    let cases = NODES.map(cases);
    let mut clusters = NODES.map(Large::new);
    for (cluster, cases) in clusters.iter_mut().zip(&cases) {
        for case in cases {
            cluster.create(&case.services);
        }
        cluster.flush_log();
    }
    for (index, case) in cases[0].iter().enumerate() {
        compare(case.name, SUCCESSOR_ROUNDS, |size| {
            let (cluster, case) = (&mut clusters[size], &cases[size][index]);
            let tasks = cluster.some_tasks(case, ENDS);
            let all = time(|| tasks.iter().for_each(|task| cluster.end(case, task)));
            all / u32::try_from(tasks.len()).unwrap()
        });
    }
}

fn updates(parallelism: u64) {
    let [few, many] = TASKS;
    println!("\n{:<36} {few:>6} tasks {many:>6} tasks   ratio", "service");
    let config = UpdateConfig {
        parallelism,
        ..UpdateConfig::default()
    };
    let mut clusters = TASKS.map(|_| Large::new(NODES[0]));
    compare("creation and start", 1, |size| {
        time(|| clusters[size].run(TASKS[size], config, |_| {}))
    });
    let name = format!("rolling update, {parallelism} at a time");
    compare(&name, UPDATE_ROUNDS, |size| {
        time(|| clusters[size].update(force))
    });
}

/// Measures the sizes 0 and 1 in turns, and prints their medians.
fn compare(name: &str, rounds: usize, mut measure: impl FnMut(usize) -> Duration) {
    let mut times: Vec<[Duration; 2]> = (0..rounds).map(|_| array::from_fn(&mut measure)).collect();
    let [small, large] = [0, 1].map(|size| {
        times.sort_by_key(|round| round[size]);
        times[rounds / 2][size]
    });
    let ratio = large.div_duration_f64(small);
    println!("{name:<36} {small:>12.2?} {large:>12.2?} {ratio:>7.2}");
}

/// Returns the processor time that this thread needs for some work.
fn time(work: impl FnOnce()) -> Duration {
    let used = || {
        // The kernel updates the figure when it schedules.
        thread::yield_now();
        let stat = fs::read_to_string("/proc/thread-self/schedstat").expect("this is Linux");
        Duration::from_nanos(stat.split(' ').next().unwrap().parse().unwrap())
    };
    let before = used();
    work();
    used().saturating_sub(before)
}
