//! Three managers: the time from `CreateService` until `ListServiceStatuses` counts all tasks as running, and the leader's latency
//! meanwhile.

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use crate::fleet::Fleet;
use crate::probes::{Latencies, Probes};
use crate::report::{Report, Row, median, megabytes, ratio};
use crate::services::{TIME_MAX, create, spec, until_running};
use crate::swarm::{DOCKER, Site, Swarm};

const TITLE: &str = "time until tasks run on 1 000 workers";
/// Our figures are medians of this many new clusters. Docker's take too long for that.
const ROUNDS: usize = 3;

#[derive(Clone, Copy)]
struct Round {
    seconds: f64,
    /// The leader's peak, in megabytes.
    memory: f64,
    latencies: Latencies,
}

pub(crate) async fn run(site: &Site, sizes: &[usize], report: &mut Report) {
    for &tasks in sizes {
        let rounds = ours(site, 1_000, tasks).await;
        let figure = |of: fn(&Round) -> f64| median(rounds.iter().map(of));
        let (time, memory) = (figure(|round| round.seconds), figure(|round| round.memory));
        // It would not finish 50 000 in time either.
        let peer = match (tasks != 50_000).then(|| site.docker(3)) {
            Some(starting) => match starting.await {
                Some(swarm) => measure(swarm, 1_000, tasks).await,
                None => None,
            },
            None => None,
        };
        let row = Row::point(TITLE, tasks, "tasks", "s", time);
        report.add(row.beside(DOCKER, peer.map(|round| round.seconds)));
        let row = Row::point(
            "leader's peak memory with 1 000 workers",
            tasks,
            "tasks",
            "MB",
            memory,
        );
        report.add(row.beside(DOCKER, peer.map(|round| round.memory)));
        let mut add = |requests: &str, of: fn(&Round) -> f64| {
            let case = format!("99th percentile of {requests} meanwhile: {tasks} tasks");
            report.add(Row::new(case, "ms", figure(of)).beside(DOCKER, peer.as_ref().map(of)));
        };
        add("reads", |round| round.latencies.read_ms);
        add("heartbeats", |round| round.latencies.heartbeat_ms);
        if tasks == 50_000 {
            let few = ours(site, 10, tasks).await;
            let few = median(few.iter().map(|round| round.seconds));
            report.add(Row::new(
                "50 000 tasks on 1 000 workers, against 10 workers",
                "times",
                ratio(time, few),
            ));
        }
    }
}

/// Returns no rounds if one of them does not end in time.
async fn ours(site: &Site, workers: usize, tasks: usize) -> Vec<Round> {
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let Some(round) = measure(site.ours(3).await, workers, tasks).await else {
            return Vec::new();
        };
        rounds.push(round);
    }
    rounds
}

async fn measure<M>(swarm: Swarm<M>, workers: usize, tasks: usize) -> Option<Round> {
    let mut fleet = Fleet::new(&swarm.access);
    timeout(TIME_MAX, fleet.grow_to(workers)).await.ok()?;
    // Until the managers have stored everything about the workers.
    sleep(Duration::from_secs(1)).await;
    let mut control = swarm.access.control(0).await;
    let probes = Probes::start(&swarm.access).await;
    let began = Instant::now();
    let service = create(&mut control, spec("web", tasks)).await;
    timeout(TIME_MAX, until_running(&mut control, &[service], tasks))
        .await
        .ok()?;
    Some(Round {
        seconds: began.elapsed().as_secs_f64(),
        memory: megabytes(swarm.first.memory_peak()),
        latencies: probes.end().await,
    })
}
