//! Measures writes, reads and watches of a store on `Loopback`. The table has 10 000 objects, and four indexes besides the primary key.
//!
//! `cargo xtask bench store-core`

mod surroundings;

use std::sync::Arc;
use std::time::Duration;

use criterion::{BatchSize, BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Read as _, Schema, Store, Table, Watch, schema};

const JOBS: u32 = 10_000;
const WORKERS: u32 = 500;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    id: String,
    meta: Meta,
    #[unique]
    name: String,
    #[index]
    worker: String,
    #[index]
    priority: u32,
    #[index]
    tags: Vec<String>,
    attempts: u64,
}

#[derive(Debug)]
struct Jobs;

schema! { enum AnyObject for Jobs { Job } }

impl Schema for Jobs {
    type Any = AnyObject;
}

/// Returns an ID. The IDs are spread over the key space, as random ones are.
fn id(number: u32) -> String {
    format!("{:08x}{number:05}", number.wrapping_mul(0x9e37_79b9))
}

fn job(number: u32) -> Job {
    Job {
        id: id(number),
        meta: Meta::default(),
        name: format!("job-{number}"),
        worker: format!("worker-{:03}", number % WORKERS),
        priority: number % 10,
        tags: vec!["batch".to_owned()],
        attempts: 0,
    }
}

fn empty() -> Store<Jobs> {
    Store::new(Loopback::new()).expect("a loopback starts")
}

fn fill(store: &Store<Jobs>) {
    let done = store.update(|tx| (0..JOBS).try_for_each(|number| tx.create(job(number)).map(drop)));
    done.expect("the jobs are new");
}

/// Changes a field without an index in each of these jobs, in one transaction.
fn update(store: &Store<Jobs>, ids: &[String]) {
    let done = store.update(|tx| {
        ids.iter()
            .try_for_each(|id| tx.modify::<Job>(id, |job| job.attempts += 1).map(drop))
    });
    done.expect("the jobs exist");
}

fn writes(criterion: &mut Criterion, store: &Store<Jobs>, ids: &[String]) {
    let mut group = criterion.benchmark_group("write");
    for count in [1, 100] {
        let mut portions = ids.chunks(count).cycle();
        group.throughput(Throughput::Elements(count as u64));
        group.bench_function(BenchmarkId::new("update", count), |bencher| {
            bencher.iter(|| update(store, portions.next().expect("a cycle has no end")));
        });
    }
    let new = job(JOBS);
    group.throughput(Throughput::Elements(2));
    group.bench_function("create_then_delete", |bencher| {
        bencher.iter(|| {
            let created = store.update(|tx| tx.create(new.clone()));
            created.expect("the job is new");
            let deleted = store.update(|tx| tx.delete::<Job>(&new.id));
            deleted.expect("the job exists");
        });
    });
    group.throughput(Throughput::Elements(JOBS.into()));
    group.bench_function(BenchmarkId::new("create", JOBS), |bencher| {
        bencher.iter_batched_ref(empty, |store| fill(store), BatchSize::PerIteration);
    });
}

fn reads(criterion: &mut Criterion, store: &Store<Jobs>, ids: &[String]) {
    let mut group = criterion.benchmark_group("read");
    group.bench_function("view", |bencher| bencher.iter(|| store.view()));
    let view = store.view();
    let mut ids = ids.iter().cycle();
    group.bench_function("get", |bencher| {
        bencher.iter(|| {
            let id = ids.next().expect("a cycle has no end");
            view.get::<Job>(id).expect("the job exists").priority
        });
    });
    let sum = |query| {
        view.find(query)
            .map(|job: &Arc<Job>| job.priority)
            .sum::<u32>()
    };
    group.throughput(Throughput::Elements((JOBS / WORKERS).into()));
    group.bench_function(BenchmarkId::new("find", JOBS / WORKERS), |bencher| {
        bencher.iter(|| sum(Job::BY_WORKER.eq("worker-007")));
    });
    group.throughput(Throughput::Elements(JOBS.into()));
    group.bench_function(BenchmarkId::new("scan", JOBS), |bencher| {
        bencher.iter(|| sum(Query::all()));
    });
    // Each finds the jobs of one worker. All jobs have the tag.
    group.throughput(Throughput::Elements((JOBS / WORKERS).into()));
    let (tagged, worker) = (Job::BY_TAGS.eq("batch"), Job::BY_WORKER.eq("worker-007"));
    for (name, first, other) in [
        ("smaller_first", &worker, &tagged),
        ("larger_first", &tagged, &worker),
        ("range_first", &Job::BY_NAME.all(), &worker),
    ] {
        group.bench_function(BenchmarkId::new("and", name), |bencher| {
            bencher.iter(|| sum(first.clone().and(other.clone())));
        });
    }
}

fn watches(criterion: &mut Criterion, store: &Store<Jobs>, ids: &[String]) {
    let mut group = criterion.benchmark_group("watch");
    for watchers in [0, 1_000, 10_000] {
        let _others: Vec<_> = (1..=watchers)
            .map(|number| store.watch(Watch::object::<Job>(&id(number))))
            .collect();
        let name = BenchmarkId::new("update_past_others", watchers);
        group.bench_function(name, |bencher| bencher.iter(|| update(store, &ids[..1])));
    }
    group.bench_function("begin_and_end", |bencher| {
        bencher.iter(|| store.view_and_watch(Watch::object::<Job>(&ids[0])));
    });
}

fn store(criterion: &mut Criterion) {
    let store = empty();
    fill(&store);
    let ids: Vec<_> = (0..JOBS).map(id).collect();
    writes(criterion, &store, &ids);
    reads(criterion, &store, &ids);
    watches(criterion, &store, &ids);
}

/// Fills a table without a store.
fn table(criterion: &mut Criterion) {
    let jobs: Vec<_> = (0..JOBS).map(job).map(Arc::new).collect();
    let mut group = criterion.benchmark_group("table");
    group.throughput(Throughput::Elements(JOBS.into()));
    group.bench_function("one_by_one", |bencher| {
        let fill = |table: &mut Table<Job>| {
            for job in &jobs {
                table.create(Arc::clone(job)).expect("the job is new");
            }
        };
        bencher.iter_batched_ref(Table::new, fill, BatchSize::PerIteration);
    });
    group.bench_function("at_once", |bencher| {
        let load = |jobs| Table::from_objects(jobs).expect("the jobs are new");
        bencher.iter_batched(|| jobs.iter().cloned(), load, BatchSize::PerIteration);
    });
}

criterion_group! {
    name = benches;
    config = Criterion::default()
        .sample_size(20)
        .warm_up_time(Duration::from_millis(500))
        .measurement_time(Duration::from_secs(2));
    targets = store, table, surroundings::surroundings
}
criterion_main!(benches);
