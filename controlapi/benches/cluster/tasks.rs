//! Three managers: the time from `CreateService` until `ListServiceStatuses` counts all tasks as running.

use std::time::{Duration, Instant};

use tokio::time::{sleep, timeout};

use crate::fleet::Fleet;
use crate::report::{Report, Row, median, megabytes, ratio};
use crate::services::{TIME_MAX, create, spec, until_running};
use crate::swarm::{DOCKER, Site, Swarm};

const TITLE: &str = "time until tasks run on 1 000 workers";
/// Our figures are medians of this many new clusters. Docker's take too long for that.
const ROUNDS: usize = 3;

pub(crate) async fn run(site: &Site, report: &mut Report) {
    for tasks in [1_000, 10_000, 50_000, 100_000] {
        let (time, memory) = ours(site, 1_000, tasks).await;
        // It would not finish 50 000 in time either.
        let peer = match (tasks != 50_000).then(|| site.docker(3)) {
            Some(starting) => match starting.await {
                Some(swarm) => measure(swarm, 1_000, tasks).await,
                None => None,
            },
            None => None,
        };
        report.add(
            Row::point(TITLE, tasks, "tasks", "s", time).beside(DOCKER, peer.map(|(time, _)| time)),
        );
        let row = Row::point(
            "leader's peak memory with 1 000 workers",
            tasks,
            "tasks",
            "MB",
            memory,
        );
        report.add(row.beside(DOCKER, peer.map(|(_, memory)| memory)));
        if tasks == 50_000 {
            let (few, _) = ours(site, 10, tasks).await;
            report.add(Row::new(
                "50 000 tasks on 1 000 workers, against 10 workers",
                "times",
                ratio(time, few),
            ));
        }
    }
}

async fn ours(site: &Site, workers: usize, tasks: usize) -> (Option<f64>, Option<f64>) {
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let Some(round) = measure(site.ours(3).await, workers, tasks).await else {
            return (None, None);
        };
        rounds.push(round);
    }
    let (times, memories): (Vec<_>, Vec<_>) = rounds.into_iter().unzip();
    (median(times), median(memories))
}

/// Returns the seconds, and the leader's peak memory in megabytes.
async fn measure<M>(swarm: Swarm<M>, workers: usize, tasks: usize) -> Option<(f64, f64)> {
    let mut fleet = Fleet::new(&swarm.access);
    timeout(TIME_MAX, fleet.grow_to(workers)).await.ok()?;
    // Until the managers have stored everything about the workers.
    sleep(Duration::from_secs(1)).await;
    let mut control = swarm.access.control(0).await;
    let began = Instant::now();
    let service = create(&mut control, spec("web", tasks)).await;
    timeout(TIME_MAX, until_running(&mut control, &[service], tasks))
        .await
        .ok()?;
    Some((
        began.elapsed().as_secs_f64(),
        megabytes(swarm.first.memory_peak()),
    ))
}
