#![doc = include_str!("../README.md")]
//!
//! # Path of a request
//!
//! 1. `incoming.rs` accepts connections up to a limit, for every listener. `remote.rs` starts TLS on those of the TCP port.
//! 2. `connection.rs` removes `:authority` headers, which the HTTP/2 library may reject.
//! 3. `http2.rs` reads the request, and `request_pipeline.rs` takes it through the following steps.
//! 4. `roles.rs` checks whether the client may call the method, and whether this manager is demoted.
//! 5. `requests.rs` limits the requests of all connections together.
//! 6. `forward.rs` sends it to the leader, or `routes.rs` to the service here that handles it. `local_copy.rs` says whether this manager's
//!    state is new enough for a read.
//! 7. `swarmkit_errors.rs` rewrites errors of the gRPC library to SwarmKit's.
//!
//! None of this depends on the kind of listener. `docker.rs` turns requests to Docker's API into such requests.
//!
//! # Versions of hyper and h2
//!
//! The server relies on behaviour that these libraries do not promise, so `Cargo.toml` allows only versions whose source was read for it.
//! Before you allow another version, check these points, and run the tests `shared_connection` and `bursts` of `stated`:
//!
//! - hyper calls its executor right after the service, for each request in turn (`src/http2/request_sorter.rs`).
//! - h2 has no further or tighter limits than those in the table of `src/forward/connections.rs`.
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    rustdoc::private_intra_doc_links,
    reason = "most items are public only for the other crates of `stated`"
)]

mod arrival;
mod caller;
mod connection;
mod connection_permit;
mod deadline;
pub mod docker;
mod forward;
pub mod gossip;
mod http2;
mod incoming;
pub mod inspect;
pub mod limits;
pub mod listeners;
mod local_copy;
mod metrics;
pub mod monitoring;
pub mod open_files;
mod open_port;
pub mod remote;
mod request_pipeline;
mod request_times;
mod requests;
mod revocable;
mod roles;
mod routes;
pub mod socket;
pub mod storeless;
#[cfg(feature = "swarmctl")]
mod swarmctl;
mod swarmkit_errors;

pub use self::limits::Limits;
pub use self::listeners::Listeners;
pub use self::monitoring::MonitoringPort;
pub use self::remote::{Remote, RemoteError};
pub use self::socket::{BindError, PATH_BYTES_MAX, SocketFile, bind};
pub use self::swarmkit_errors::REQUEST_BYTES_MAX;

use std::io;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use controlapi_rpc::ca_server::CaServer;
use controlapi_rpc::control_server::ControlServer;
use controlapi_rpc::dispatcher_server::DispatcherServer;
use controlapi_rpc::health_server::HealthServer;
use controlapi_rpc::log_broker_server::LogBrokerServer;
use controlapi_rpc::logs_server::LogsServer;
use controlapi_rpc::node_ca_server::NodeCaServer;
use controlapi_rpc::raft_membership_server::RaftMembershipServer;
use controlapi_rpc::resource_allocator_server::ResourceAllocatorServer;
use controlapi_rpc::statehouse::backup_server::BackupServer;
use controlapi_rpc::statehouse::lock_server::LockServer;
use controlapi_rpc::statehouse::store_server::StoreServer;
use controlapi_rpc::watch_server::WatchServer;
use futures_util::FutureExt as _;
use stated_grpc::attachments::AttachmentService;
use stated_grpc::ca::{CaService, NodeCaService};
use stated_grpc::control::ControlService;
use stated_grpc::dispatcher::{Dispatcher, DispatcherService};
use stated_grpc::health::{HEALTH_NAMES, HealthService};
use stated_grpc::leading::{self, Duties};
use stated_grpc::lock::LockService;
use stated_grpc::logs::{Broker, LogBrokerService, LogsService};
use stated_grpc::store::{BackupService, StoreService};
use stated_grpc::watch::WatchService;
use stated_manager::background::{free_memory, panicked};
use stated_manager::cluster::Cluster;
use stated_manager::{Manager, shutdown};
use store_core::Store;
use store_objects::{Orchestration, wire};
use tokio::task::JoinSet;
use tokio::time::sleep;
use tonic::Status;
use tonic_health::ServingStatus;
use tonic_health::server::HealthReporter;
use tonic_reflection::server::v1::{ServerReflection, ServerReflectionServer};

use self::arrival::Arrivals;
use self::caller::Origin;
use self::docker::Translator;
use self::forward::Forward;
use self::monitoring::Monitoring;
use self::request_pipeline::RequestPipeline;
use self::request_times::RequestTimes;
use self::roles::Roles;
use self::routes::Routes;
use self::swarmkit_errors::SMALL_BYTES_MAX;

/// The services that reflection lists, and that the standard health check knows.
const SERVICES: [&str; 14] = [
    "docker.swarmkit.v1.CA",
    "docker.swarmkit.v1.Control",
    "docker.swarmkit.v1.Dispatcher",
    "docker.swarmkit.v1.Health",
    "docker.swarmkit.v1.LogBroker",
    "docker.swarmkit.v1.Logs",
    "docker.swarmkit.v1.NodeCA",
    "docker.swarmkit.v1.RaftMembership",
    "docker.swarmkit.v1.ResourceAllocator",
    "docker.swarmkit.v1.Watch",
    "grpc.health.v1.Health",
    "statehouse.v1.Backup",
    "statehouse.v1.Lock",
    "statehouse.v1.Store",
];

/// Maximum size, in bytes, of requests that contain only names. Errors quote such a request in headers, which are short.
const NAME_BYTES_MAX: usize = 1 << 10;
/// Maximum size of a log message, in bytes. Every node may send one at any time. Docker splits lines at 16 KiB, with some log drivers
/// at 256 KiB.
const LOG_BYTES_MAX: usize = 512 << 10;

/// Serves the API of a store until `end` completes and the running requests have finished.
///
/// While it serves, it also works as the cluster's certificate authority, and assigns tasks to the nodes that are connected to the
/// remote port.
///
/// # Errors
/// If a listener cannot be used, the cluster's root cannot issue a certificate for the remote port, or a background task panics.
///
/// # Cancel safety
/// After the future is dropped, the server accepts no more connections. Running requests continue until the runtime
/// shuts down.
pub async fn serve(
    store: Store<Orchestration>,
    listeners: impl Into<Listeners>,
    end: impl Future<Output = ()> + Send,
    limits: Limits,
) -> io::Result<()> {
    let manager = Manager::new(store.clone(), Cluster::default(), None);
    serve_as(
        store,
        manager,
        Duties::Nodes,
        listeners.into(),
        None,
        Box::pin(end),
        limits,
    )
    .await
}

/// Like [`serve`], as one of the managers of a cluster. Returns a box, so that programs do not compile the server again.
#[inline(never)]
pub fn serve_as(
    store: Store<Orchestration>,
    manager: Manager,
    duties: Duties,
    listeners: Listeners,
    docker: Option<Arc<Translator>>,
    end: Boxed<'_, ()>,
    limits: Limits,
) -> Boxed<'_, io::Result<()>> {
    Box::pin(serving(
        store, manager, duties, listeners, docker, end, limits,
    ))
}

type Boxed<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

async fn serving(
    store: Store<Orchestration>,
    manager: Manager,
    duties: Duties,
    listeners: Listeners,
    docker: Option<Arc<Translator>>,
    end: Boxed<'_, ()>,
    limits: Limits,
) -> io::Result<()> {
    let (trigger, shutdown) = shutdown::channel();
    let (health, grpc_health) = tonic_health::server::health_reporter();
    report(&health, ServingStatus::Serving).await;
    let Listeners {
        local,
        remote,
        monitoring,
    } = listeners;
    let mut background = JoinSet::new();
    background.spawn(free_memory(store.clone()).boxed());
    let demotion = manager.demotion();
    background.spawn(demotion.clone().run().boxed());
    let (mut cluster, mut secured) = (Cluster::default(), None);
    if let Some(remote) = remote {
        let (listener, managers, tls) = remote
            .secure(&store, manager.cluster())
            .map_err(io::Error::other)?;
        background.spawn(tls.clone().keep_current(store.clone()).boxed());
        secured = Some((listener, tls, limits.remote_capacity()));
        cluster = managers;
    }
    let engine = docker.as_ref().and_then(|docker| docker.engine.clone());
    let (control, watch) = object_services(&store, &cluster, engine, &shutdown);
    // Also without a remote port: nodes that were connected before are down.
    let dispatcher = Dispatcher::new(store.clone(), cluster.clone(), shutdown.clone());
    leading::start(
        &mut background,
        &store,
        &manager.membership,
        &dispatcher,
        duties,
    );
    let dispatcher = DispatcherServer::new(DispatcherService::new(dispatcher))
        .max_decoding_message_size(REQUEST_BYTES_MAX)
        .max_encoding_message_size(usize::MAX);
    let (logs, log_broker) = log_services(&store, &cluster, &shutdown);
    let ca = CaServer::new(CaService::new(store.clone()));
    let node_ca = NodeCaServer::new(NodeCaService::new(store.clone(), shutdown.clone()));
    let lock = lock_service(&mut background, &store, &manager);
    let raft_membership = RaftMembershipServer::new(manager.membership.clone());
    let whole_state = StoreServer::new(StoreService::new(store.clone(), cluster.clone()));
    let attachments = ResourceAllocatorServer::new(AttachmentService::new(store.clone()));
    let times = RequestTimes::new();
    if let Some(port) = monitoring {
        let monitoring = Monitoring {
            store: store.clone(),
            cluster: cluster.clone(),
            demotion: demotion.clone(),
            times: times.clone(),
            store_times: port.store_times,
            shutdown: shutdown.clone(),
        };
        background.spawn(monitoring.serve(port.listener).boxed());
    }
    let request_limits = requests::RequestLimits::new(&limits);
    let aborted = after(&mut background, &shutdown, limits.drain);
    let (node, own) = (cluster.node(), Some(demotion.clone()));
    let in_memory = docker.map(|docker| docker.attach(node, Some(&store), own, &shutdown));
    let own_health = HealthServer::new(HealthService::new(shutdown));

    let connections = listeners::connections(local, secured, in_memory, &limits)?;
    let ended = async move {
        end.await;
        report(&health, ServingStatus::NotServing).await;
        trigger.begin();
    };
    let routes = Routes::new(Status::unimplemented(""))
        .with(control)
        .with(watch)
        .with(ca.max_decoding_message_size(NAME_BYTES_MAX))
        .with(node_ca.max_decoding_message_size(SMALL_BYTES_MAX))
        .with(raft_membership.max_decoding_message_size(SMALL_BYTES_MAX))
        .with(attachments.max_decoding_message_size(NAME_BYTES_MAX))
        .with(whole_state)
        .with(BackupServer::new(BackupService::new(store.clone())))
        .with(lock)
        .with(logs)
        .with(log_broker)
        .with(dispatcher)
        .with(own_health.max_decoding_message_size(NAME_BYTES_MAX))
        .with(grpc_health.max_decoding_message_size(NAME_BYTES_MAX))
        .with(reflection()?.max_decoding_message_size(NAME_BYTES_MAX));
    let roles = Roles::new(store.clone(), cluster.clone(), demotion.clone());
    let forward = Forward::new(routes, store, &cluster, demotion, aborted);
    background.spawn(Arc::clone(&forward.copy).track(cluster.clone()).boxed());
    let pipeline = Arc::new(RequestPipeline {
        times,
        arrivals: Arrivals::new(cluster.clone()),
        roles: Arc::new(roles),
        limits: request_limits,
        forward: Arc::new(forward),
    });
    let handler = Arc::new(move |request, origin: &Origin| pipeline.answer(request, origin));
    tokio::select! {
        () = http2::serve(connections, handler, &cluster, &limits, ended) => Ok(()),
        panic = panicked(&mut background) => Err(panic),
    }
}

/// Returns a notification that begins this long after the shutdown; none without a time.
fn after(
    background: &mut JoinSet<()>,
    shutdown: &shutdown::Shutdown,
    time: Option<Duration>,
) -> Option<shutdown::Shutdown> {
    let time = time?;
    let (shutdown, (trigger, later)) = (shutdown.clone(), shutdown::channel());
    background.spawn(
        async move {
            shutdown.begun().await;
            sleep(time).await;
            trigger.begin();
        }
        .boxed(),
    );
    Some(later)
}

/// Returns the services that read, change and watch objects.
fn object_services(
    store: &Store<Orchestration>,
    cluster: &Cluster,
    engine: Option<PathBuf>,
    shutdown: &shutdown::Shutdown,
) -> (ControlServer<ControlService>, WatchServer<WatchService>) {
    let control = ControlService::in_cluster(store.clone(), cluster.clone(), engine);
    let control = ControlServer::new(control)
        .max_decoding_message_size(REQUEST_BYTES_MAX)
        .max_encoding_message_size(usize::MAX);
    let watch = WatchService::new(store.clone(), shutdown.clone());
    let watch = WatchServer::new(watch)
        .max_decoding_message_size(REQUEST_BYTES_MAX)
        .max_encoding_message_size(usize::MAX);
    (control, watch)
}

/// Returns the services for the readers and the writers of logs.
fn log_services(
    store: &Store<Orchestration>,
    cluster: &Cluster,
    shutdown: &shutdown::Shutdown,
) -> (LogsServer<LogsService>, LogBrokerServer<LogBrokerService>) {
    let broker = Broker::default();
    let logs = LogsService::new(
        store.clone(),
        broker.clone(),
        cluster.clone(),
        shutdown.clone(),
    );
    let logs = LogsServer::new(logs)
        .max_decoding_message_size(SMALL_BYTES_MAX)
        .max_encoding_message_size(usize::MAX);
    let broker = LogBrokerServer::new(LogBrokerService::new(broker, shutdown.clone()));
    (logs, broker.max_decoding_message_size(LOG_BYTES_MAX))
}

/// Starts to apply the autolock setting, and returns the service that reports on it.
fn lock_service(
    background: &mut JoinSet<()>,
    store: &Store<Orchestration>,
    manager: &Manager,
) -> LockServer<LockService> {
    if let Some(autolock) = manager.autolock.clone() {
        background.spawn(autolock.reconcile().boxed());
    }
    let (store, manager) = (store.clone(), manager.clone());
    LockServer::new(LockService { store, manager }).max_decoding_message_size(NAME_BYTES_MAX)
}

/// Sets the health of all services.
async fn report(health: &HealthReporter, status: ServingStatus) {
    for name in HEALTH_NAMES.into_iter().chain(SERVICES) {
        health.set_service_status(name, status).await;
    }
}

/// Returns the service that describes all others.
fn reflection() -> io::Result<ServerReflectionServer<impl ServerReflection>> {
    let all = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(wire::FILE_DESCRIPTOR_SET)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET);
    SERVICES
        .into_iter()
        .fold(all, tonic_reflection::server::Builder::with_service_name)
        .build_v1()
        .map_err(io::Error::other)
}
