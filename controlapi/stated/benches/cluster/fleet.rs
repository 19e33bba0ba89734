//! Simulated workers that use a manager as engines do: a connection each, with a session, assignments and a stream for log requests.

use std::future::pending;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::log_broker_client::LogBrokerClient;
use stated_testing::worker::{Credentials, Worker, certify, connect};
use store_objects::wire::ListenSubscriptionsRequest;
use store_objects::wire::node_spec::Availability;
use tokio::sync::{Notify, Semaphore};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::Status;

use crate::swarm::Access;

/// Workers that join at the same time.
const JOINING_MAX: usize = 16;
/// As in SwarmKit's agent: the timeout for a new session, and the first and the longest backoff after a failure.
const OPEN_MAX: Duration = Duration::from_secs(5);
const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(8);

/// Running workers. Dropping the fleet ends them.
pub(crate) struct Fleet {
    shared: Arc<Shared>,
    workers: JoinSet<()>,
    /// Silences each worker.
    switches: Vec<Arc<Notify>>,
}

struct Shared {
    access: Access,
    joining: Semaphore,
    /// Number of sessions that were opened so far.
    sessions: AtomicUsize,
    /// Number of workers with a session.
    connected: AtomicUsize,
}

impl Fleet {
    pub(crate) fn new(access: &Access) -> Self {
        Self {
            shared: Arc::new(Shared {
                access: access.clone(),
                joining: Semaphore::new(JOINING_MAX),
                sessions: AtomicUsize::new(0),
                connected: AtomicUsize::new(0),
            }),
            workers: JoinSet::new(),
            switches: Vec::new(),
        }
    }

    /// Joins workers at the first manager, until this many have a session.
    pub(crate) async fn grow_to(&mut self, count: usize) {
        while self.switches.len() < count {
            let switch = Arc::new(Notify::new());
            self.workers
                .spawn(live(Arc::clone(&self.shared), Arc::clone(&switch)));
            self.switches.push(switch);
        }
        while self.connected() < count {
            sleep(Duration::from_millis(5)).await;
        }
    }

    pub(crate) fn connected(&self) -> usize {
        self.shared.connected.load(Ordering::Relaxed)
    }

    pub(crate) fn sessions(&self) -> usize {
        self.shared.sessions.load(Ordering::Relaxed)
    }

    /// Makes workers fall silent. Their connections stay open, as after a cut of the network.
    pub(crate) fn silence(&self, count: usize) {
        self.switches[..count]
            .iter()
            .for_each(|switch| switch.notify_one());
    }
}

/// Joins, and then opens one session after the other, with any manager.
async fn live(shared: Arc<Shared>, switch: Arc<Notify>) {
    let mut joining = Some(shared.joining.acquire().await);
    let Access { addresses, .. } = &shared.access;
    let own = loop {
        match join(&shared.access).await {
            Ok(own) => break own,
            Err(_) => sleep(BACKOFF_MIN).await,
        }
    };
    let (mut manager, mut backoff) = (0, Duration::ZERO);
    let mut failures = vec![0; addresses.len()];
    loop {
        let opened = timeout(OPEN_MAX, open(&shared.access, &addresses[manager], &own)).await;
        if let Ok(Ok((worker, _logs))) = opened {
            joining.take();
            backoff = Duration::ZERO;
            failures.fill(0);
            shared.sessions.fetch_add(1, Ordering::Relaxed);
            shared.connected.fetch_add(1, Ordering::Relaxed);
            let mut working = Box::pin(worker.run());
            tokio::select! {
                _ = &mut working => {}
                () = switch.notified() => pending().await,
            }
            shared.connected.fetch_sub(1, Ordering::Relaxed);
        }
        backoff = BACKOFF_MAX.min(BACKOFF_MIN + 2 * backoff);
        let [share, next, ..] = RandomState::new().hash_one(&own.node).to_le_bytes();
        sleep(backoff * u32::from(share) / 255).await;
        // Like an engine, it avoids the managers that have failed it.
        failures[manager] += 1;
        let all = (0..addresses.len()).map(|number| (usize::from(next) + number) % addresses.len());
        manager = all.min_by_key(|number| failures[*number]).unwrap();
    }
}

async fn join(access: &Access) -> Result<Credentials, Status> {
    let channel = connect(&access.addresses[0], &access.root, None).await;
    certify(
        channel.map_err(unreachable)?,
        &access.worker_token,
        Availability::Active,
    )
    .await
}

/// Returns a worker with a session, and the task that waits for its log requests.
async fn open(
    access: &Access,
    address: &str,
    own: &Credentials,
) -> Result<(Worker, JoinSet<()>), Status> {
    let channel = connect(address, &access.root, Some(own))
        .await
        .map_err(unreachable)?;
    let worker = Worker::open(DispatcherClient::new(channel.clone()), &own.node, "").await?;
    let mut logs = JoinSet::new();
    // SwarmKit sends the headers of this stream only with its first message.
    logs.spawn(async {
        let _stream = LogBrokerClient::new(channel)
            .listen_subscriptions(ListenSubscriptionsRequest {})
            .await;
        pending::<()>().await;
    });
    Ok((worker, logs))
}

fn unreachable(error: tonic::transport::Error) -> Status {
    Status::from_error(error.into())
}
