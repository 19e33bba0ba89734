//! Compares the writes of three managers with those of etcd: `CreateConfig` here, `Put` there.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use h2::RecvStream;
use stated_testing::managers::{Host, Manager, start_three, tokens};
use store_objects::wire::ListConfigsRequest;
use tokio::runtime::Builder;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{interval, sleep};
use tonic::codegen::http::Uri;

use crate::etcd::Etcd;
use crate::members::Members;
use crate::report::{Report, Row, float, median};
use crate::socket::{Failure, Socket};

pub(crate) const LOADS: [Load; 7] = [
    Load::new(1, 1, Role::Leader),
    Load::new(64, 1, Role::Leader),
    Load {
        watches: 1_000,
        ..Load::new(64, 1, Role::Leader)
    },
    Load::new(512, 1, Role::Leader),
    HEAVIEST,
    Load::new(64, 1, Role::Follower),
    Load::new(512, 1, Role::Follower),
];
const HEAVIEST: Load = Load::new(512, 8, Role::Leader);
/// Servers limit the streams of a connection.
const WATCHES_PER_CONNECTION: usize = 100;
/// The two clusters take turns, for this many rounds of this length.
const ROUNDS: usize = 3;
const ROUND: Duration = Duration::from_secs(5);
/// How often the leader is killed.
const KILLS: usize = 9;
/// Interval of the attempts to write while there is no leader.
const ATTEMPT: Duration = Duration::from_millis(50);
/// Objects that an empty manager receives.
const OBJECTS: u64 = 1_000_000;

/// The figures of a round, each with its unit.
const FIGURES: [(&str, &str); 3] = [
    ("rate", "writes/s"),
    ("99th percentile", "ms"),
    ("processor time of all servers for a write", "us"),
];
type Figures = [f64; FIGURES.len()];

/// How a client writes.
#[derive(Clone, Copy)]
pub(crate) struct Load {
    in_flight: usize,
    connections: usize,
    to: Role,
    /// Watches of prefixes that no write matches, on the server that gets the writes.
    watches: usize,
}

#[derive(Clone, Copy)]
enum Role {
    Leader,
    Follower,
}

impl Load {
    const fn new(in_flight: usize, connections: usize, to: Role) -> Self {
        Self {
            in_flight,
            connections,
            to,
            watches: 0,
        }
    }

    pub(crate) fn case(self) -> String {
        let connections = match self.connections {
            1 => "one connection".to_owned(),
            several => format!("{several} connections"),
        };
        let to = match self.to {
            Role::Leader => "the leader",
            Role::Follower => "a follower",
        };
        let case = format!("{} writes in flight, {connections} to {to}", self.in_flight);
        match self.watches {
            0 => case,
            watches => format!("{case}, beside {watches} watches"),
        }
    }

    /// Returns the socket that gets the writes.
    async fn server(self, cluster: &impl Members) -> PathBuf {
        let leader = cluster.leader().await.expect("a leader");
        cluster.socket(match self.to {
            Role::Leader => leader,
            Role::Follower => (leader + 1) % 3,
        })
    }
}

pub(crate) async fn run(report: &mut Report) {
    let mut etcd = Etcd::start(Duration::ZERO);
    let mut ours = start_three().await;
    write(&ours).await;
    match &etcd {
        Some(etcd) => write(etcd).await,
        None => println!("etcd is skipped: it is not installed"),
    }
    for load in LOADS {
        let (mut own, mut peer) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            own.push(round(&ours, load, ROUND).await);
            if let Some(etcd) = &etcd {
                peer.push(round(etcd, load, ROUND).await);
            }
        }
        for (index, (what, unit)) in FIGURES.into_iter().enumerate() {
            let of = |rounds: &[Figures]| median(rounds.iter().map(|round| round[index]));
            let case = format!("{}: {what}", load.case());
            report.add(Row::new(case, unit, of(&own)).beside("etcd", of(&peer)));
        }
    }
    let peer = match &mut etcd {
        Some(etcd) => pause_after_kill(etcd).await,
        None => None,
    };
    drop(etcd);
    let own = pause_after_kill(&mut ours).await;
    report.add(Row::new("next write after the leader is killed", "s", own).beside("etcd", peer));
    let case = "an empty manager receives a million objects";
    report.add(Row::new(case, "s", Some(join(&ours).await.as_secs_f64())));
}

/// The number of the next value.
static NEXT: AtomicU64 = AtomicU64::new(0);

fn next() -> u64 {
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Sends writes until `is_over` returns true. Returns the latency of each, in order.
async fn write_many<C: Members>(
    cluster: &C,
    load: Load,
    is_over: impl Fn() -> bool + Send + Sync + 'static,
) -> Vec<Duration> {
    let is_over = Arc::new(is_over);
    let server = load.server(cluster).await;
    let writing = async move {
        let mut clients = JoinSet::new();
        for _ in 0..load.connections {
            let socket = Socket::connect(&server).await.expect("the server listens");
            for _ in 0..load.in_flight / load.connections {
                let (mut socket, is_over) = (socket.clone(), Arc::clone(&is_over));
                clients.spawn(async move {
                    let (method, mut latencies) = (Uri::from_static(C::WRITE), Vec::new());
                    while !is_over() {
                        let began = Instant::now();
                        socket.call(method.clone(), C::value(next())).await.unwrap();
                        latencies.push(began.elapsed());
                    }
                    latencies
                });
            }
        }
        clients.join_all().await.concat()
    };
    // One thread takes less processor time than several that share a connection.
    let runtime = || Builder::new_current_thread().enable_io().build().unwrap();
    let mut latencies = spawn_blocking(move || runtime().block_on(writing))
        .await
        .unwrap();
    latencies.sort_unstable();
    latencies
}

/// Opens the watches of a load, each as a stream of its own.
async fn watch<C: Members>(cluster: &C, load: Load) -> Vec<RecvStream> {
    let (server, mut streams) = (load.server(cluster).await, Vec::new());
    for _ in 0..load.watches / WATCHES_PER_CONNECTION {
        let mut socket = Socket::connect(&server).await.expect("the server listens");
        for _ in 0..WATCHES_PER_CONNECTION {
            let request = C::watch(format!("tenant-{}-", streams.len()));
            let opened = socket.open(Uri::from_static(C::WATCH), request).await;
            streams.push(opened.unwrap());
        }
    }
    streams
}

/// Writes for a while, and returns the [`FIGURES`].
pub(crate) async fn round(cluster: &impl Members, load: Load, length: Duration) -> Figures {
    let used = || {
        (0..3)
            .map(|server| cluster.usage(server).processor_time())
            .sum::<Duration>()
    };
    let _watches = watch(cluster, load).await;
    let (before, began) = (used(), Instant::now());
    let latencies = write_many(cluster, load, move || began.elapsed() > length).await;
    let writes = float(latencies.len());
    [
        writes / began.elapsed().as_secs_f64(),
        latencies[latencies.len() * 99 / 100].as_secs_f64() * 1e3,
        used().saturating_sub(before).as_secs_f64() * 1e6 / writes,
    ]
}

/// Returns the seconds for which no write succeeds after the leader is killed.
async fn pause_after_kill(cluster: &mut impl Members) -> Option<f64> {
    let mut pauses = Vec::new();
    for _ in 0..KILLS {
        let killed = cluster.leader().await.expect("a leader");
        cluster.kill(killed);
        let began = Instant::now();
        write(cluster).await;
        pauses.push(began.elapsed().as_secs_f64());
        cluster.start_again(killed);
        sleep(Duration::from_secs(3)).await;
    }
    median(pauses)
}

/// Returns when a value is stored. Begins an attempt on each server after each [`ATTEMPT`], also while earlier ones have no answer.
async fn write<C: Members>(cluster: &C) {
    let (mut attempts, mut ticks) = (JoinSet::<Result<_, Failure>>::new(), interval(ATTEMPT));
    loop {
        tokio::select! {
            _ = ticks.tick() => for path in [0, 1, 2].map(|server| cluster.socket(server)) {
                attempts.spawn(async move {
                    let mut socket = Socket::connect(&path).await?;
                    socket.call(Uri::from_static(C::WRITE), C::value(next())).await
                });
            },
            Some(attempt) = attempts.join_next() => if attempt.unwrap().is_ok() {
                return;
            },
        }
    }
}

/// Returns how long an empty manager takes to get everything.
async fn join(cluster: &[Manager; 3]) -> Duration {
    let mut control = cluster[0].server.control().await;
    let stored = control.list_configs(ListConfigsRequest::default()).await;
    let stored = stored.unwrap().into_inner().configs.len() as u64;
    let end = NEXT.load(Ordering::Relaxed) + OBJECTS.saturating_sub(stored);
    write_many(cluster, HEAVIEST, move || {
        NEXT.load(Ordering::Relaxed) >= end
    })
    .await;
    let token = tokens(&cluster[0]).await.manager;
    let began = Instant::now();
    let new = Manager::start(Host::Here, Some((&cluster[0], &token)));
    // Its own node is the newest object. So once it has that, it has everything.
    while new.nodes().await.map_or(0, |nodes| nodes.len()) <= cluster.len() {
        sleep(Duration::from_millis(20)).await;
    }
    began.elapsed()
}
