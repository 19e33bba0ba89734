//! Measures the cost of requests in the handlers alone, with a log in memory: no transport, no disk.
//!
//! `create/memory` creates a service with two labels and an image. Its parameter is the number of concurrent clients, each on a thread of
//! its own. `cargo xtask bench controlapi`

use std::hint::black_box;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use controlapi::Control;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use pollster::block_on;
use proposer::Loopback;
use store_core::Store;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    Annotations, ContainerSpec, CreateServiceRequest, GetServiceRequest, ListServicesRequest,
    ReplicatedService, ServiceSpec, TaskSpec,
};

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

fn fresh() -> Control {
    Control::new(Store::new(Loopback::new()).expect("a loopback begins"))
}

/// Creates a service, and returns its id.
fn add(control: &Control, number: u64) -> String {
    let made = block_on(control.create_service(create(number))).expect("the name is new");
    made.service.expect("it holds the service").id
}

/// Sends `total` requests from this many concurrent clients, and returns the elapsed time.
fn at_once(clients: u64, total: u64, request: &(dyn Fn() + Sync)) -> Duration {
    let begun = Instant::now();
    thread::scope(|scope| {
        for client in 0..clients {
            let count = total / clients + u64::from(client < total % clients);
            scope.spawn(move || (0..count).for_each(|_| request()));
        }
    });
    begun.elapsed()
}

/// Measures a request with each number of clients.
fn measure(c: &mut Criterion, name: &str, request: &(dyn Fn() + Sync)) {
    let mut group = c.benchmark_group(name);
    group.throughput(Throughput::Elements(1));
    for clients in CLIENTS {
        group.bench_function(BenchmarkId::new("memory", clients), |bencher| {
            bencher.iter_custom(|total| at_once(clients, total, request));
        });
    }
    group.finish();
}

fn write(c: &mut Criterion) {
    let (control, next) = (fresh(), AtomicU64::new(0));
    measure(c, "create", &|| {
        add(&control, next.fetch_add(1, Ordering::Relaxed));
    });
}

/// Measures reading one of a thousand services, then listing them all.
fn read(c: &mut Criterion) {
    let control = fresh();
    for number in 1..LISTED {
        add(&control, number);
    }
    let request = GetServiceRequest {
        service_id: add(&control, 0),
        insert_defaults: false,
    };
    measure(c, "get", &|| {
        black_box(block_on(control.get_service(request.clone())).expect("it is there"));
    });

    let mut group = c.benchmark_group("list");
    group.throughput(Throughput::Elements(LISTED));
    group.bench_function(BenchmarkId::new("memory", LISTED), |bencher| {
        bencher.iter(|| {
            let listed = block_on(control.list_services(ListServicesRequest::default()));
            assert_eq!(listed.expect("it lists").services.len() as u64, LISTED);
        });
    });
    group.finish();
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(10)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = write, read
}
criterion_main!(benches);
