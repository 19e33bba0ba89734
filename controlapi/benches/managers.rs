//! Compares three managers with three members of etcd, on the same machine and disk.
//!
//! Clients store values of 256 bytes: `CreateConfig` here, `Put` in etcd. Prints rate and latency for several numbers of requests in
//! flight, and how long no write succeeds after the leader was killed. At last, an empty manager joins, and receives all objects.
//!
//! `cargo bench -p controlapi --bench managers [-- OBJECTS]`; `OBJECTS` is how many the new manager receives (default: 1 000 000).
//! Without a program `etcd` in the path, prints only the figures of this project.

#[path = "../tests/server/support/mod.rs"]
mod support;

use std::env;
use std::future::Future;
use std::net::TcpListener;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use control_rpc::control_client::ControlClient;
use prost::Message;
use support::create_config;
use support::managers::{Host, Manager, start_three, tokens};
use tempfile::TempDir;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};
use tonic_prost::ProstCodec;

/// Size of a value in bytes.
const VALUE_BYTES: usize = 256;
const IN_FLIGHT: [usize; 3] = [1, 64, 512];
/// Requests in flight per connection.
const PER_CONNECTION: usize = 64;
const MEASURED: Duration = Duration::from_secs(5);
/// How often the leader is killed.
const KILLS: usize = 5;
const OBJECTS: u64 = 1_000_000;

/// Three servers that elect a leader.
trait Cluster {
    const NAME: &str;

    /// Opens a connection to a server, if it listens.
    async fn connect(&self, server: usize) -> Option<Channel>;

    /// Returns the server that leads.
    async fn leader(&self) -> Option<usize>;

    /// Stores a value.
    fn write(channel: &Channel, number: u64) -> impl Future<Output = Result<(), Status>> + Send;

    fn kill(&mut self, server: usize);

    fn start_again(&mut self, server: usize);
}

struct Managers([Manager; 3]);

impl Cluster for Managers {
    const NAME: &str = "statehouse";

    async fn connect(&self, server: usize) -> Option<Channel> {
        self.0[server].server.try_channel().await.ok()
    }

    async fn leader(&self) -> Option<usize> {
        let leader = self.0[0].leader().await?;
        let mut managers = self.0.iter();
        managers.position(|manager| manager.server.remote() == leader)
    }

    async fn write(channel: &Channel, number: u64) -> Result<(), Status> {
        let request = create_config(&number.to_string(), VALUE_BYTES);
        let mut client = ControlClient::new(channel.clone());
        client.create_config(request).await.map(drop)
    }

    fn kill(&mut self, server: usize) {
        self.0[server].kill();
    }

    fn start_again(&mut self, server: usize) {
        self.0[server].start_again();
    }
}

/// Three members of etcd, with their data.
struct Etcd {
    members: Vec<(Command, Child, String)>,
    _data: TempDir,
}

#[derive(Clone, PartialEq, Message)]
struct PutRequest {
    #[prost(bytes = "vec", tag = "1")]
    key: Vec<u8>,
    #[prost(bytes = "vec", tag = "2")]
    value: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct ResponseHeader {
    #[prost(uint64, tag = "2")]
    member_id: u64,
}

#[derive(Clone, PartialEq, Message)]
struct StatusResponse {
    #[prost(message, optional, tag = "1")]
    header: Option<ResponseHeader>,
    #[prost(uint64, tag = "4")]
    leader: u64,
}

/// Calls a method of etcd.
async fn call<Q, R>(channel: &Channel, method: &'static str, request: Q) -> Result<R, Status>
where
    Q: Message + 'static,
    R: Message + Default + 'static,
{
    let mut client = Grpc::new(channel.clone());
    client
        .ready()
        .await
        .map_err(|error| Status::unavailable(error.to_string()))?;
    let path = PathAndQuery::from_static(method);
    let codec = ProstCodec::<Q, R>::default();
    let response = client.unary(Request::new(request), path, codec).await?;
    Ok(response.into_inner())
}

impl Etcd {
    /// Starts three members. Returns `None` if etcd is not installed.
    fn start() -> Option<Self> {
        let data = tempfile::tempdir().unwrap();
        let free = || {
            let free = TcpListener::bind("127.0.0.1:0").unwrap();
            format!("http://{}", free.local_addr().unwrap())
        };
        let [clients, peers] = [(); 2].map(|()| [free(), free(), free()]);
        let all = peers.iter().enumerate();
        let all: Vec<_> = all
            .map(|(number, peer)| format!("m{number}={peer}"))
            .collect();
        let mut members = Vec::new();
        for (number, (client, peer)) in clients.into_iter().zip(&peers).enumerate() {
            let mut command = Command::new("etcd");
            command
                .args(["--name", &format!("m{number}"), "--data-dir"])
                .arg(data.path().join(number.to_string()))
                .args([
                    "--listen-client-urls",
                    &client,
                    "--advertise-client-urls",
                    &client,
                ])
                .args([
                    "--listen-peer-urls",
                    peer,
                    "--initial-advertise-peer-urls",
                    peer,
                ])
                .args([
                    "--initial-cluster",
                    &all.join(","),
                    "--quota-backend-bytes",
                    "8000000000",
                ])
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            let child = command.spawn().ok()?;
            members.push((command, child, client));
        }
        Some(Self {
            members,
            _data: data,
        })
    }
}

impl Cluster for Etcd {
    const NAME: &str = "etcd";

    async fn connect(&self, server: usize) -> Option<Channel> {
        let (_, _, address) = &self.members[server];
        let endpoint = Endpoint::from_shared(address.clone()).unwrap();
        endpoint.connect().await.ok()
    }

    async fn leader(&self) -> Option<usize> {
        for server in 0..self.members.len() {
            let Some(channel) = self.connect(server).await else {
                continue;
            };
            let status = call(&channel, "/etcdserverpb.Maintenance/Status", ()).await;
            if let Ok(StatusResponse {
                header: Some(header),
                leader,
            }) = status
                && header.member_id == leader
            {
                return Some(server);
            }
        }
        None
    }

    async fn write(channel: &Channel, number: u64) -> Result<(), Status> {
        let put = PutRequest {
            key: number.to_string().into_bytes(),
            value: vec![b'x'; VALUE_BYTES],
        };
        call::<_, ()>(channel, "/etcdserverpb.KV/Put", put).await
    }

    fn kill(&mut self, server: usize) {
        let (_, child, _) = &mut self.members[server];
        child.kill().unwrap();
        child.wait().unwrap();
    }

    fn start_again(&mut self, server: usize) {
        let (command, child, _) = &mut self.members[server];
        *child = command.spawn().unwrap();
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (_, child, _) in &mut self.members {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

/// The number of the next value.
static NEXT: AtomicU64 = AtomicU64::new(0);

fn next() -> u64 {
    NEXT.fetch_add(1, Ordering::Relaxed)
}

/// Sends writes to the leader, `in_flight` at a time, until `is_over` returns true. Returns the latency of each, in order.
async fn write_many<C: Cluster + 'static>(
    cluster: &C,
    in_flight: usize,
    is_over: impl Fn() -> bool + Send + Sync + 'static,
) -> Vec<Duration> {
    let is_over = Arc::new(is_over);
    let leader = cluster.leader().await.expect("a leader");
    let mut clients = JoinSet::new();
    for begun in (0..in_flight).step_by(PER_CONNECTION) {
        let channel = cluster.connect(leader).await.expect("the leader listens");
        for _ in begun..in_flight.min(begun + PER_CONNECTION) {
            let (channel, is_over) = (channel.clone(), Arc::clone(&is_over));
            clients.spawn(async move {
                let mut latencies = Vec::new();
                while !is_over() {
                    let began = Instant::now();
                    C::write(&channel, next()).await.unwrap();
                    latencies.push(began.elapsed());
                }
                latencies
            });
        }
    }
    let mut latencies = clients.join_all().await.concat();
    latencies.sort_unstable();
    latencies
}

async fn measure<C: Cluster + 'static>(cluster: &mut C) {
    write(cluster).await;
    for in_flight in IN_FLIGHT {
        let end = Instant::now() + MEASURED;
        let latencies = write_many(cluster, in_flight, move || Instant::now() > end).await;
        let at = |percent: usize| latencies[latencies.len() * percent / 100].as_secs_f64() * 1e3;
        println!(
            "{:<12} {in_flight:>4} in flight: {:>7} writes/s, {:>6.2} ms (median), {:>6.2} ms (99 %)",
            C::NAME,
            latencies.len() as u64 / MEASURED.as_secs(),
            at(50),
            at(99)
        );
    }
    let mut pauses = Vec::new();
    for _ in 0..KILLS {
        let killed = cluster.leader().await.expect("a leader");
        cluster.kill(killed);
        let began = Instant::now();
        write(cluster).await;
        pauses.push(began.elapsed());
        cluster.start_again(killed);
        sleep(Duration::from_secs(3)).await;
    }
    pauses.sort_unstable();
    println!(
        "{:<12} leader killed: next write after {:.2?} (median of {KILLS}), {:.2?} (maximum)",
        C::NAME,
        pauses[KILLS / 2],
        pauses[KILLS - 1]
    );
}

/// Writes a value on any server that accepts it.
async fn write<C: Cluster>(cluster: &C) {
    loop {
        for server in 0..3 {
            let Some(channel) = cluster.connect(server).await else {
                continue;
            };
            let write = timeout(Duration::from_secs(1), C::write(&channel, next()));
            if matches!(write.await, Ok(Ok(()))) {
                return;
            }
        }
        sleep(Duration::from_millis(10)).await;
    }
}

/// Measures how long an empty manager takes to get everything.
async fn join(cluster: &Managers, objects: u64) {
    write_many(cluster, 512, move || {
        NEXT.load(Ordering::Relaxed) >= objects
    })
    .await;
    let token = tokens(&cluster.0[0]).await.manager;
    let began = Instant::now();
    let new = Manager::start(Host::Here, Some((&cluster.0[0], &token)));
    // Its own node is the newest object. So once it has that, it has everything.
    while new.nodes().await.map_or(0, |nodes| nodes.len()) <= cluster.0.len() {
        sleep(Duration::from_millis(20)).await;
    }
    let objects = NEXT.load(Ordering::Relaxed);
    println!(
        "an empty manager has {objects} objects after {:.1?}",
        began.elapsed()
    );
}

#[tokio::main]
async fn main() {
    let mut arguments = env::args().skip(1).filter(|argument| argument != "--bench");
    let objects = arguments.next().map(|objects| objects.parse().unwrap());
    if let Some(mut etcd) = Etcd::start() {
        measure(&mut etcd).await;
    } else {
        println!("etcd is not installed");
    }
    let mut managers = Managers(start_three().await);
    measure(&mut managers).await;
    join(&managers, objects.unwrap_or(OBJECTS)).await;
}
