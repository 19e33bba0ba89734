//! Measures SwarmKit's operations on nodes, services and tasks, its store actions, and its checkpoint, in a store on `Loopback`.
//!
//! The store has 1 000 nodes, 100 services and 5 000 tasks. `cargo xtask bench store-objects`

use std::io;
use std::time::Duration;

use criterion::measurement::WallTime;
use criterion::{
    BatchSize, BenchmarkGroup, Criterion, Throughput, criterion_group, criterion_main,
};
use proposer::Loopback;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use store_core::{Event, Kind, Query, Read as _, Schema as _, Store};
use store_objects::wire::{Node, Service, Task, TaskState};
use store_objects::{FoldedName, Id, Orchestration, node, service, task};

const NODES: u32 = 1_000;
const SERVICES: u32 = 100;
const TASKS: u32 = 5_000;
/// The number of changes in one of SwarmKit's batches.
const ACTIONS: u32 = 200;

/// Returns an ID of SwarmKit's length. The IDs are spread over the key space, as random ones are.
fn id(number: u32) -> String {
    format!("{:08x}{number:017}", number.wrapping_mul(0x9e37_79b9))
}

fn message<M: DeserializeOwned>(json: Value) -> M {
    serde_json::from_value(json).expect("the JSON fits the message")
}

fn new_node(number: u32) -> Node {
    message(json!({
        "id": id(number),
        "spec": {"annotations": {"labels": {"zone": "a"}}, "membership": "ACCEPTED"},
        "description": {
            "hostname": format!("node-{number}"),
            "platform": {"os": "linux", "architecture": "x86_64"},
        },
        "status": {"state": "READY", "addr": "192.0.2.1"},
    }))
}

fn new_service(number: u32) -> Service {
    message(json!({
        "id": id(number),
        "spec": {
            "annotations": {"name": format!("service-{number}"), "labels": {"tier": "front"}},
            "task": {"container": {"image": "nginx:1.25", "env": [format!("SHARD={number}")]}},
            "replicated": {"replicas": TASKS / SERVICES},
        },
    }))
}

/// Returns a task that shares the spec of its service, as the orchestrator's tasks do.
fn new_task(number: u32, services: &[Service]) -> Task {
    let service = &services[(number % SERVICES) as usize];
    Task {
        id: id(number),
        service_id: service.id.clone(),
        node_id: id(number % NODES),
        slot: (number / SERVICES + 1).into(),
        spec: service.spec.as_ref().and_then(|spec| spec.task.clone()),
        desired_state: TaskState::Running.into(),
        ..Task::default()
    }
}

fn empty() -> Store<Orchestration> {
    Store::new(Loopback::new()).expect("a loopback starts")
}

/// Creates `objects`, and measures the operations that all kinds have. `new` is another object, and `change` is the update.
fn measure_kind<O: Kind<Orchestration> + Clone>(
    group: &mut BenchmarkGroup<'_, WallTime>,
    store: &Store<Orchestration>,
    objects: &[O],
    new: &O,
    change: fn(&mut O),
    query: &Query<O>,
) {
    let created = store.update(|tx| {
        let mut objects = objects.iter().cloned();
        objects.try_for_each(|object| tx.create(object).map(drop))
    });
    created.expect("the objects are new");
    let mut keys = objects.iter().map(O::key).cycle();
    let mut next_key = || keys.next().expect("a cycle has no end");
    group.bench_function("update", |bencher| {
        bencher.iter(|| {
            let key = next_key();
            let updated = store.update(|tx| tx.modify::<O>(key, change));
            updated.expect("the object exists")
        });
    });
    group.bench_function("create_then_delete", |bencher| {
        bencher.iter(|| {
            let created = store.update(|tx| tx.create(new.clone()));
            created.expect("the object is new");
            let deleted = store.update(|tx| tx.delete::<O>(new.key()));
            deleted.expect("the object exists");
        });
    });
    let view = store.view();
    group.bench_function("get", |bencher| {
        bencher.iter(|| view.get::<O>(next_key()).expect("the object exists").meta());
    });
    assert!(view.count(query.clone()) > 0, "the query finds objects");
    group.bench_function("find", |bencher| {
        bencher.iter(|| view.find(query.clone()).collect::<Vec<_>>());
    });
}

/// Measures the encoding of a transaction for the log, and the decoding on a follower.
fn store_actions(criterion: &mut Criterion, store: &Store<Orchestration>) {
    let view = store.view();
    let tasks = view.find(Query::<Task>::all()).take(ACTIONS as usize);
    let changes: Vec<_> = tasks
        .map(|task| Event::Created(StoreObject::Task(task.clone()).into()))
        .collect();
    let encode = || {
        let mut bytes = Vec::new();
        Orchestration::def().encode_changes(&changes, &mut bytes);
        bytes
    };
    let mut group = criterion.benchmark_group("store_actions");
    group.throughput(Throughput::Elements(ACTIONS.into()));
    group.bench_function("encode", |bencher| bencher.iter(encode));
    let bytes = encode();
    group.bench_function("decode", |bencher| {
        bencher.iter(|| {
            Orchestration::def()
                .decode_changes(&bytes)
                .expect("the bytes are intact")
        });
    });
}

fn checkpoint(criterion: &mut Criterion, store: &Store<Orchestration>) {
    let mut group = criterion.benchmark_group("checkpoint");
    group.throughput(Throughput::Elements((NODES + SERVICES + TASKS).into()));
    group.bench_function("save", |bencher| {
        bencher.iter(|| store.save(io::sink()).expect("a sink takes everything"));
    });
    let mut saved = Vec::new();
    store.save(&mut saved).expect("a vector takes everything");
    group.bench_function("restore", |bencher| {
        bencher.iter_batched_ref(
            empty,
            |store| store.restore(&*saved).expect("the state is intact"),
            BatchSize::PerIteration,
        );
    });
}

fn cluster(criterion: &mut Criterion) {
    let store = empty();
    measure_kind(
        &mut criterion.benchmark_group("node"),
        &store,
        &(0..NODES).map(new_node).collect::<Vec<_>>(),
        &new_node(NODES),
        |node| node.vxlanudp_port ^= 1,
        &node::BY_NAME.eq(FoldedName::new("node-7")),
    );
    let services: Vec<_> = (0..SERVICES).map(new_service).collect();
    measure_kind(
        &mut criterion.benchmark_group("service"),
        &store,
        &services,
        &new_service(SERVICES),
        |service| service.spec_version.get_or_insert_default().index += 1,
        &service::BY_NAME.eq(FoldedName::new("service-7")),
    );
    let tasks = (0..TASKS).map(|number| new_task(number, &services));
    measure_kind(
        &mut criterion.benchmark_group("task"),
        &store,
        &tasks.collect::<Vec<_>>(),
        &new_task(TASKS, &services),
        advance,
        &task::BY_SERVICE.eq(Id::new(&id(7))),
    );
    store_actions(criterion, &store);
    checkpoint(criterion, &store);
}

/// Changes the state of a task, as a worker's report does. The state has an index.
fn advance(task: &mut Task) {
    let status = task.status.get_or_insert_default();
    status.set_state(match status.state() {
        TaskState::Starting => TaskState::Running,
        _ => TaskState::Starting,
    });
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = cluster
}
criterion_main!(benches);
