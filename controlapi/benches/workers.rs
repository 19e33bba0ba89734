//! Measures a manager whose simulated workers stay connected while services are scaled up and down.
//!
//! Prints how long it takes until all tasks run, and what the manager needs: memory for each worker and task, and processor time while
//! nothing changes. Fails if a worker loses its session.
//!
//! `cargo bench -p controlapi --bench workers [-- WORKERS]` (default: 1 000)

#[path = "../tests/server/support/mod.rs"]
mod support;
#[path = "../examples/workers/worker.rs"]
mod worker;

use std::env;
use std::time::{Duration, Instant};

use control_rpc::control_client::ControlClient;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use store_objects::wire::{ListServiceStatusesRequest, Service, ServiceSpec, UpdateServiceRequest};
use support::managers::{Host, Manager, tokens};
use support::{create, replicated};
use tokio::time::sleep;
use tonic::transport::Channel;

const WORKERS: usize = 1_000;
const SERVICES: usize = 10;
/// Tasks of each service.
const REPLICAS: u64 = 1_000;
/// How long services are scaled up and down.
const SCALED: Duration = Duration::from_mins(1);
/// How long nothing changes before and after joining.
const IDLE: Duration = Duration::from_secs(10);

/// Changes the number of replicas of all services. Returns how long it takes until exactly these run.
async fn scale(
    control: &mut ControlClient<Channel>,
    services: &mut [Service],
    replicas: u64,
) -> Duration {
    let began = Instant::now();
    for service in &mut *services {
        let mut spec = ServiceSpec::clone(service.spec.as_ref().unwrap());
        spec.mode = Some(replicated(replicas));
        let request = UpdateServiceRequest {
            service_id: service.id.clone(),
            service_version: service.meta.unwrap().version,
            spec: Some(spec),
            ..UpdateServiceRequest::default()
        };
        let updated = control.update_service(request).await.unwrap();
        *service = updated.into_inner().service.unwrap();
    }
    let request = ListServiceStatusesRequest {
        services: services.iter().map(|service| service.id.clone()).collect(),
    };
    loop {
        let statuses = control.list_service_statuses(request.clone()).await;
        let mut statuses = statuses.unwrap().into_inner().statuses.into_iter();
        if statuses.all(|status| status.running_tasks == replicas) {
            return began.elapsed();
        }
        sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::main]
async fn main() {
    let mut arguments = env::args().skip(1).filter(|argument| argument != "--bench");
    let workers = arguments.next().map(|workers| workers.parse().unwrap());
    let workers = workers.unwrap_or(WORKERS);
    // Each worker has a connection, and many systems allow 1024 open files by default.
    let maximum = getrlimit(Resource::Nofile).maximum;
    let files = Rlimit {
        current: maximum,
        maximum,
    };
    setrlimit(Resource::Nofile, files).unwrap();

    let manager = Manager::start(Host::Here, None);
    let token = tokens(&manager).await.worker;
    let server = &manager.server;
    let memory = |what: &str| {
        let kib = server.memory_now() / 1024;
        println!("memory {what}: {} MiB", kib / 1024);
        kib
    };
    sleep(IDLE).await;
    let alone = memory("without workers");
    let began = Instant::now();
    let mut running = worker::start_all(server.remote(), &token, workers).await;
    let running = running.as_mut().unwrap();
    println!(
        "{workers} workers have joined after {:.1?}",
        began.elapsed()
    );

    sleep(IDLE).await;
    let before = server.processor_time();
    sleep(IDLE).await;
    let used = server.processor_time().saturating_sub(before);
    let percent = used.as_secs_f64() / IDLE.as_secs_f64() * 100.0;
    let connected = memory("with idle workers");
    let each = connected.saturating_sub(alone) / workers;
    println!("that is {each} KiB for each worker; they use {percent:.1} % of a processor");

    let mut control = server.control().await;
    let mut services = Vec::new();
    for number in 0..SERVICES {
        let created = control.create_service(create(&format!("s{number}"))).await;
        services.push(created.unwrap().into_inner().service.unwrap());
    }
    scale(&mut control, &mut services, 0).await;
    let (began, mut times) = (Instant::now(), Vec::new());
    while began.elapsed() < SCALED {
        times.push(scale(&mut control, &mut services, REPLICAS).await);
        if times.len() == 1 {
            memory("with the first 10 000 tasks");
        }
        scale(&mut control, &mut services, 0).await;
    }
    times.sort_unstable();
    let tasks = REPLICAS * SERVICES as u64;
    let (median, longest) = (times[times.len() / 2], times[times.len() - 1]);
    let rounds = times.len();
    println!("{tasks} tasks run after {median:.2?} (median of {rounds}), {longest:.2?} (maximum)");
    memory("at the end");
    let mut lost = 0;
    while let Some(end) = running.try_join_next() {
        println!("a session has ended: {}", end.unwrap());
        lost += 1;
    }
    assert_eq!(lost, 0, "sessions were lost");
}
