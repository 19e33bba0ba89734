//! Measures one update inside a larger program: beside tables, threads, snapshots and watches that it does not concern, and with a large
//! object. Compare each case with `alone`, and the large objects with `copy_in_a_map`.
//!
//! A case builds its surroundings only if it is selected. Without `--bench`, criterion runs each case once as a test, and all counts are
//! a hundredth.

use std::collections::{BTreeMap, HashMap};
use std::hint::black_box;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Barrier, LazyLock};
use std::{env, thread};

use criterion::{Bencher, Criterion};
use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Kind, Meta, Object, Query, Read as _, Schema, Store, Version, Watch, schema};

use crate::id;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
#[index(tenant, due)]
struct Task {
    #[key]
    id: String,
    meta: Meta,
    #[unique]
    path: String,
    #[index]
    node: String,
    tenant: String,
    #[index]
    due: u32,
    beats: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Container {
    image: String,
    args: Vec<String>,
    env: BTreeMap<String, String>,
}

/// Declares a table whose objects have about 2 kB, like a pod of Kubernetes.
macro_rules! pods {
    ($($(#[$option:meta])* $pod:ident),+) => {$(
        #[derive(Clone, Debug, Serialize, Deserialize, Object)]
        $(#[$option])*
        struct $pod {
            #[key]
            id: String,
            meta: Meta,
            #[index]
            tags: Vec<String>,
            labels: BTreeMap<String, String>,
            containers: Vec<Container>,
            beats: u64,
        }

        impl $pod {
            fn new(number: u32) -> Self {
                let container = Container {
                    image: "example.org/team/app:1.2.3".to_owned(),
                    args: (0..6).map(|at| format!("--flag-{at}=value")).collect(),
                    env: labels(15),
                };
                Self {
                    id: id(number),
                    meta: Meta::default(),
                    tags: (0..8).map(|at| format!("tag{at}={}", number % 50)).collect(),
                    labels: labels(12),
                    containers: vec![container; 2],
                    beats: 0,
                }
            }
        }
    )+};
}

/// Declares `Wide`, which has these tables besides `Task`.
macro_rules! wide {
    ($($table:ident)+) => {
        $(#[derive(Debug, Serialize, Deserialize, Object)] struct $table { #[key] id: u64, meta: Meta })+
        schema! { struct Wide { Task, $($table),+ } }
    };
}

pods! { CheckedPod, #[object(exact)] ExactPod }
wide!(A0 A1 A2 A3 A4 A5 A6 A7 A8 A9 B0 B1 B2 B3 B4 B5 B6 B7 B8 B9 C0 C1 C2 C3 C4 C5 C6 C7 C8 C9 D0 D1 D2 D3 D4 D5 D6 D7 D8);
schema! { struct Narrow { Task, CheckedPod, ExactPod } }

type Local = Store<Narrow>;
type Numbered = fn(u32) -> Query<Task>;

/// Returns how many of something a case has.
fn scaled(count: u32) -> u32 {
    static IS_MEASURED: LazyLock<bool> = LazyLock::new(|| env::args().any(|arg| arg == "--bench"));
    if *IS_MEASURED { count } else { count / 100 }
}

fn objects() -> std::ops::Range<u32> {
    0..scaled(10_000)
}

fn labels(count: usize) -> BTreeMap<String, String> {
    let label = |at| {
        (
            format!("example.org/key-{at}"),
            format!("the value number {at}"),
        )
    };
    (0..count).map(label).collect()
}

fn task(number: u32) -> Task {
    Task {
        id: id(number),
        meta: Meta::default(),
        path: format!("t{}/{number}", number % 100),
        node: format!("n{}", number % 499),
        tenant: format!("t{}", number % 100),
        due: 2 * number,
        beats: 0,
    }
}

fn filled<S: Schema, O: Kind<S>>(object: fn(u32) -> O) -> Store<S> {
    let store = Store::new(Loopback::new()).expect("a loopback starts");
    for number in objects() {
        let created = store.update(|tx| tx.create(object(number)));
        created.expect("the object is new");
    }
    store
}

/// Returns a function that changes the object with an ID, in a transaction of its own.
fn updater<S: Schema, O>(store: Store<S>, change: fn(&mut O)) -> impl FnMut(&String)
where
    O: Kind<S> + Object<Key = str> + Clone,
{
    move |id| {
        let updated = store.update(|tx| tx.modify::<O>(id, change).map(drop));
        updated.expect("the object exists");
    }
}

fn beat(task: &mut Task) {
    task.beats += 1;
}

/// Updates all objects in turn, in an order that is unrelated to that of their creation.
fn measure(bencher: &mut Bencher<'_>, update: &mut impl FnMut(&String)) {
    static IDS: LazyLock<Vec<String>> =
        LazyLock::new(|| objects().map(|at| id(at * 7_919 % objects().end)).collect());
    let mut ids = IDS.iter().cycle();
    bencher.iter(|| update(ids.next().expect("a cycle has no end")));
}

/// Adds a case. `prepare` runs at most once, and returns the update.
fn case<U: FnMut(&String)>(criterion: &mut Criterion, name: &str, prepare: impl Fn() -> U) {
    let mut update = None;
    criterion.bench_function(&format!("surroundings/{name}"), |bencher| {
        measure(bencher, update.get_or_insert_with(&prepare));
    });
}

/// Adds a case that updates tasks while some values exist.
fn beside<T>(criterion: &mut Criterion, name: &str, count: u32, value: impl Fn(&Local, u32) -> T) {
    case(criterion, name, || {
        let store = filled(task);
        let values: Vec<_> = (0..scaled(count)).map(|at| value(&store, at)).collect();
        let mut update = updater(store, beat);
        move |id: &String| {
            black_box(&values);
            update(id);
        }
    });
}

/// Adds a case that updates tasks while threads run `work` again and again, until the store is closed.
fn beside_threads(criterion: &mut Criterion, name: &str, count: u32, work: fn(&Local)) {
    let (mut store, is_over) = (None, AtomicBool::new(false));
    let started = Barrier::new(count as usize + 1);
    thread::scope(|scope| {
        let mut threads = Vec::new();
        criterion.bench_function(&format!("surroundings/{name}"), |bencher| {
            let store = store.get_or_insert_with(|| {
                let store: Local = filled(task);
                for _ in 0..count {
                    let (store, started, is_over) = (store.clone(), &started, &is_over);
                    threads.push(scope.spawn(move || {
                        drop(store.view());
                        started.wait();
                        while !is_over.load(Ordering::Relaxed) {
                            work(&store);
                        }
                    }));
                }
                started.wait();
                store
            });
            measure(bencher, &mut updater(store.clone(), beat));
        });
        is_over.store(true, Ordering::Relaxed);
        store.iter().for_each(Store::close);
        for idle in threads {
            idle.thread().unpark();
        }
    });
}

/// No update matches any of these watches, but their keys lie between those of the tasks.
fn watches(criterion: &mut Criterion) {
    fn other(number: u32) -> String {
        format!("t{}-{number}", number % 100)
    }
    let queries: [(_, _, Numbered); 5] = [
        ("key", 10_000, |at| Task::BY_NODE.eq(&other(at))),
        ("prefix", 10_000, |at| Task::BY_PATH.prefix(&other(at))),
        ("prefix", 100_000, |at| Task::BY_PATH.prefix(&other(at))),
        ("range", 10_000, |at| {
            Task::BY_DUE.range(&(2 * at + 1)..&(2 * at + 2))
        }),
        ("compound", 10_000, |at| {
            Task::BY_TENANT_AND_DUE.with(other(at)).all()
        }),
    ];
    for (kind, count, query) in queries {
        let name = format!("watches/{kind}/{count}");
        beside(criterion, &name, count, |store, at| {
            store.watch(Watch::query(query(at)))
        });
    }
    beside(criterion, "watches/bookmarks/10000", 10_000, |store, at| {
        store.watch(Watch::query(Task::BY_NODE.eq(&other(at))).with_bookmarks())
    });
}

pub(crate) fn surroundings(criterion: &mut Criterion) {
    beside(criterion, "alone", 0, |_, _| ());
    case(criterion, "tables/40", || {
        updater(filled::<Wide, _>(task), beat)
    });
    beside(criterion, "snapshots/1000", 1_000, |store, at| {
        updater(store.clone(), beat)(&id(at));
        store.view()
    });
    beside(criterion, "waiters/10000", 10_000, |store, at| {
        store.wait_for(Version::new(u64::MAX / 2 + u64::from(at)))
    });
    watches(criterion);
    beside_threads(criterion, "idle_threads/512", scaled(512), |_| {
        thread::park();
    });
    beside_threads(criterion, "busy_reader", 1, |store| {
        for id in objects().map(id) {
            black_box(store.view().get::<Task>(&id));
        }
    });
    beside_threads(criterion, "watching_thread", 1, |store| {
        let mut events = store.watch(Watch::table::<Task>());
        while events.recv().is_ok() {}
    });
    case(criterion, "2_kB/copy_in_a_map", || {
        let pods = objects().map(|number| (id(number), Box::new(CheckedPod::new(number))));
        let mut pods: HashMap<_, _> = pods.collect();
        move |id: &String| {
            let pod = pods.get_mut(id).expect("the pod exists");
            *pod = black_box(pod.clone());
            pod.beats += 1;
        }
    });
    case(criterion, "2_kB/exact", || {
        updater(filled::<Narrow, _>(ExactPod::new), |pod: &mut ExactPod| {
            pod.beats += 1;
        })
    });
    case(criterion, "2_kB/checked", || {
        updater(
            filled::<Narrow, _>(CheckedPod::new),
            |pod: &mut CheckedPod| pod.beats += 1,
        )
    });
}
