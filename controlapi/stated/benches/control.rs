//! Measures the cost of requests through a real socket with a durable log. `controlapi` measures the handlers alone.
//!
//! `create/socket` creates a service with two labels and an image; its parameter is the number of concurrent clients. The figures are
//! what a client sees: one connection, HTTP/2, and a response only after the change is flushed to disk.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use controlapi_rpc::control_client::ControlClient;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use proposer_journal::{Journal, JournalOptions};
use stated::server::{self, Limits};
use store_core::Store;
use store_objects::Orchestration;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Annotations, ContainerSpec, CreateServiceRequest, GetServiceRequest, ListServicesRequest,
    ReplicatedService, ServiceSpec, TaskSpec,
};
use tokio::runtime::Runtime as Tokio;
use tonic::transport::{Channel, Endpoint};

type Client = ControlClient<Channel>;

const CLIENTS: [u64; 3] = [1, 16, 64];
const LISTED: u64 = 1_000;

fn create(number: u64) -> CreateServiceRequest {
    let labels = [("tier", "front"), ("env", "prod")]
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
    let annotations = Annotations {
        name: format!("service-{number}"),
        labels,
        ..Annotations::default()
    };
    let container = ContainerSpec {
        image: "nginx:1.25".to_owned(),
        ..ContainerSpec::default()
    };
    let task = TaskSpec {
        runtime: Some(Runtime::Container(container)),
        ..TaskSpec::default()
    };
    CreateServiceRequest {
        spec: Some(ServiceSpec {
            annotations: Some(annotations),
            task: Some(task.into()),
            mode: Some(Mode::Replicated(ReplicatedService { replicas: 0 })),
            ..ServiceSpec::default()
        }),
    }
}

/// Creates a service, and returns its id.
async fn add(target: &mut Client, number: u64) -> String {
    let made = target.create_service(create(number)).await;
    let made = made.expect("the name is new").into_inner();
    made.service.expect("it holds the service").id
}

async fn get(target: &mut Client, service_id: String) {
    let request = GetServiceRequest {
        service_id,
        insert_defaults: false,
    };
    target.get_service(request).await.expect("it is there");
}

async fn list(target: &mut Client) -> u64 {
    let listed = target.list_services(ListServicesRequest::default()).await;
    listed.expect("it lists").into_inner().services.len() as u64
}

/// Sends `total` requests from this many concurrent clients, and returns the elapsed time.
async fn at_once<F>(
    target: &Client,
    clients: u64,
    total: u64,
    request: impl Fn(Client, u64) -> F,
) -> Duration
where
    F: Future<Output = ()> + Send + 'static,
{
    let begun = Instant::now();
    let clients: Vec<_> = (0..clients)
        .map(|client| {
            tokio::spawn(request(
                target.clone(),
                total / clients + u64::from(client < total % clients),
            ))
        })
        .collect();
    for client in clients {
        client.await.expect("a client does not panic");
    }
    begun.elapsed()
}

/// Measures creating and reading a service, then listing a thousand.
fn measure(c: &mut Criterion, tokio: &Tokio, fresh: impl Fn() -> Client) {
    let next = Arc::new(AtomicU64::new(0));
    let create_some = |target: Client, count| {
        let next = Arc::clone(&next);
        async move {
            let mut target = target;
            for _ in 0..count {
                add(&mut target, next.fetch_add(1, Ordering::Relaxed)).await;
            }
        }
    };
    let target = fresh();
    let mut group = c.benchmark_group("create");
    group.throughput(Throughput::Elements(1));
    for clients in CLIENTS {
        group.bench_function(BenchmarkId::new("socket", clients), |bencher| {
            bencher
                .iter_custom(|total| tokio.block_on(at_once(&target, clients, total, create_some)));
        });
    }
    group.finish();

    let mut target = fresh();
    let id = tokio.block_on(async {
        for number in 1..LISTED {
            add(&mut target, number).await;
        }
        add(&mut target, 0).await
    });
    let mut group = c.benchmark_group("get");
    group.throughput(Throughput::Elements(1));
    for clients in CLIENTS {
        let get_some = |mut target: Client, count| {
            let id = id.clone();
            async move {
                for _ in 0..count {
                    get(&mut target, id.clone()).await;
                }
            }
        };
        group.bench_function(BenchmarkId::new("socket", clients), |bencher| {
            bencher.iter_custom(|total| tokio.block_on(at_once(&target, clients, total, get_some)));
        });
    }
    group.finish();

    let mut group = c.benchmark_group("list");
    group.throughput(Throughput::Elements(LISTED));
    group.bench_function(BenchmarkId::new("socket", LISTED), |bencher| {
        bencher.iter(|| assert_eq!(tokio.block_on(list(&mut target)), LISTED));
    });
    group.finish();
}

fn socket(c: &mut Criterion) {
    let tokio = Tokio::new().expect("a runtime starts");
    let directory = tempfile::tempdir().expect("there is room for temporary files");
    let served = AtomicU64::new(0);
    measure(c, &tokio, || {
        let directory = directory
            .path()
            .join(served.fetch_add(1, Ordering::Relaxed).to_string());
        tokio.block_on(serve(&directory))
    });
}

/// Starts a server in a directory, and connects to it.
async fn serve(directory: &Path) -> Client {
    let journal = Journal::open_or_create(directory.join("state"), JournalOptions::default())
        .expect("the directory is new");
    let store = Store::<Orchestration>::new(journal).expect("there is nothing to read");
    let socket = directory.join("socket");
    let (listener, file) = server::bind(&socket).expect("the path is free");
    tokio::spawn(async move {
        let never = std::future::pending();
        server::serve(store, listener, never, Limits::default())
            .await
            .expect("it serves");
        drop(file);
    });
    let address = format!("unix://{}", socket.display());
    let channel = Endpoint::from_shared(address)
        .expect("it is an address")
        .connect()
        .await
        .expect("it listens");
    ControlClient::new(channel).max_decoding_message_size(usize::MAX)
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(10)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = socket
}
criterion_main!(benches);
