//! One manager with default options: what it spends on workers that join and stay.

use std::time::Duration;

use rustix::process::{Resource, getrlimit};
use tokio::time::{Instant, sleep, timeout_at};

use crate::fleet::Fleet;
use crate::report::{Report, Row, float, ratio};
use crate::services::TIME_MAX;
use crate::swarm::{DOCKER, Site, Swarm};

const SIZES: [usize; 5] = [500, 1_000, 2_000, 5_000, 10_000];
/// How long the workers only send heartbeats: two periods.
const IDLE: Duration = Duration::from_secs(10);

#[derive(Default)]
struct Costs {
    /// Processor time for each join up to each size, in milliseconds, heartbeats included.
    per_join: [Option<f64>; SIZES.len()],
    workers: Option<f64>,
    kilobytes_per_worker: Option<f64>,
    idle_percent: Option<f64>,
}

pub(crate) async fn run(site: &Site, report: &mut Report) {
    let own = measure(site.ours(1).await).await;
    let peer = match site.docker(1).await {
        Some(swarm) => measure(swarm).await,
        None => Costs::default(),
    };
    for (index, size) in SIZES.into_iter().enumerate() {
        let row = Row::point(
            "processor time for each join",
            size,
            "workers",
            "ms",
            own.per_join[index],
        );
        report.add(row.beside(DOCKER, peer.per_join[index]));
    }
    let mut add = |case, unit, of: fn(&Costs) -> Option<f64>| {
        report.add(Row::new(case, unit, of(&own)).beside(DOCKER, of(&peer)));
    };
    add(
        "processor time for each join, 5 000 workers against 500",
        "times",
        |costs| ratio(costs.per_join[3], costs.per_join[0]),
    );
    add(
        "workers with default options, of 10 000",
        "workers",
        |costs| costs.workers,
    );
    add("memory for each of them", "kB", |costs| {
        costs.kilobytes_per_worker
    });
    add("use of a processor for their heartbeats", "%", |costs| {
        costs.idle_percent
    });
}

async fn measure<M>(swarm: Swarm<M>) -> Costs {
    let mut costs = Costs::default();
    let mut fleet = Fleet::new(&swarm.access);
    let (memory, before) = (swarm.first.memory_now(), swarm.first.processor_time());
    let end = Instant::now() + TIME_MAX;
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    for (size, per_join) in SIZES.into_iter().zip(&mut costs.per_join) {
        if files < size as u64 * 3 / 2 {
            println!("{size} workers are skipped: `ulimit -n` allows only {files} open files");
            break;
        }
        if timeout_at(end, fleet.grow_to(size)).await.is_err() {
            break;
        }
        let used = swarm.first.processor_time().saturating_sub(before);
        *per_join = Some(used.as_secs_f64() * 1e3 / float(size));
    }
    let before = swarm.first.processor_time();
    sleep(IDLE).await;
    let used = swarm.first.processor_time().saturating_sub(before);
    let workers = float(fleet.connected());
    Costs {
        workers: Some(workers),
        kilobytes_per_worker: Some(
            float(swarm.first.memory_now().saturating_sub(memory)) / 1e3 / workers,
        ),
        idle_percent: Some(used.div_duration_f64(IDLE) * 100.0),
        ..costs
    }
}
