//! Measures how long the first manager takes for a small read and for a heartbeat, while it does other work.
//!
//! The probes have a thread of their own, so that they do not wait behind the simulated workers. They do not wait for earlier answers
//! either, so a long stall counts with all the requests that it delays.

use std::time::{Duration, Instant};

use controlapi_rpc::dispatcher_client::DispatcherClient;
use stated_testing::worker::{Worker, certify, connect};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{GetNodeRequest, HeartbeatRequest};
use tokio::runtime::Builder;
use tokio::sync::oneshot;
use tokio::task::{JoinHandle, JoinSet, spawn_blocking};
use tokio::time::interval;
use tonic::Status;

use crate::swarm::Access;

/// Time between two requests of each kind.
const EVERY: Duration = Duration::from_millis(20);

/// The 99th percentiles.
#[derive(Clone, Copy)]
pub(crate) struct Latencies {
    pub(crate) read_ms: f64,
    pub(crate) heartbeat_ms: f64,
}

/// Running probes. Dropping them ends them.
pub(crate) struct Probes {
    running: oneshot::Receiver<()>,
    result: JoinHandle<Latencies>,
}

impl Probes {
    /// Returns once the probes are connected.
    pub(crate) async fn start(access: &Access) -> Self {
        let (access, (ready, is_ready)) = (access.clone(), oneshot::channel());
        let (end, running) = oneshot::channel();
        let result = spawn_blocking(move || {
            let runtime = Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(probe(access, ready, end))
        });
        is_ready.await.unwrap();
        Self { running, result }
    }

    pub(crate) async fn end(self) -> Latencies {
        drop(self.running);
        self.result.await.unwrap()
    }
}

async fn probe(
    access: Access,
    started: oneshot::Sender<()>,
    end: oneshot::Sender<()>,
) -> Latencies {
    let connected = async |own| connect(&access.addresses[0], &access.root, own).await;
    let anonymous = connected(None).await.unwrap();
    let own = certify(anonymous, &access.worker_token, Availability::Drain).await;
    let own = own.unwrap();
    let client = DispatcherClient::new(connected(Some(&own)).await.unwrap());
    let worker = Worker::open(client, &own.node, "").await.unwrap();
    let control = access.control(0).await;
    let (mut reads, mut heartbeats, mut ticks) = (JoinSet::new(), JoinSet::new(), interval(EVERY));
    started.send(()).unwrap();
    loop {
        ticks.tick().await;
        let (mut control, node_id) = (control.clone(), own.node.clone());
        reads.spawn(timed(async move {
            control.get_node(GetNodeRequest { node_id }).await
        }));
        let (mut client, session_id) = (worker.client.clone(), worker.session.session_id.clone());
        heartbeats.spawn(timed(async move {
            client.heartbeat(HeartbeatRequest { session_id }).await
        }));
        if end.is_closed() {
            return Latencies {
                read_ms: percentile(reads).await,
                heartbeat_ms: percentile(heartbeats).await,
            };
        }
    }
}

/// Returns how long a request takes. A request that fails counts as endless.
async fn timed<T>(request: impl Future<Output = Result<T, Status>>) -> Duration {
    let began = Instant::now();
    request.await.map_or(Duration::MAX, |_| began.elapsed())
}

async fn percentile(requests: JoinSet<Duration>) -> f64 {
    let mut times = requests.join_all().await;
    times.sort();
    times[times.len() * 99 / 100].as_secs_f64() * 1e3
}
