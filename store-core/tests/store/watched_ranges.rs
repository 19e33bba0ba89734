//! Watches of keys, prefixes and ranges: a commit finds exactly those that match, and visits no others.

use std::ops::{Bound, RangeBounds as _};
use std::sync::Arc;

use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use serde::{Deserialize, Serialize};
use store_core::DynObject;
use store_core::{
    Event, Meta, Object, Query, Read as _, Store, Subscription, Watch, WriteError, schema,
};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[index(tenant, due)]
struct Task {
    #[key]
    id: String,
    meta: Meta,
    #[index]
    tenant: String,
    #[index]
    due: u8,
    #[index]
    tags: Vec<String>,
}

/// Its keys and its first index look like those of a task.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Quota {
    #[key]
    id: String,
    meta: Meta,
    #[index]
    tenant: String,
}

schema! { struct Base { Quota } }
schema! { struct Tables: Base { Task } }

type Test<T> = Arc<dyn Fn(&T) -> bool + Send + Sync>;

/// Returns one of few words, many of which are prefixes of others.
fn word(random: &mut Random) -> String {
    (0..random.below(4))
        .map(|_| random.pick(&['\0', 'a', 'b']).unwrap())
        .collect()
}

fn number(random: &mut Random) -> u8 {
    random.pick(&[0, 1, 2, 3, 4, 254, 255]).unwrap()
}

fn bounds<T>(random: &mut Random, key: fn(&mut Random) -> T) -> (Bound<T>, Bound<T>) {
    let mut bound = || match random.below(5) {
        0 => Bound::Unbounded,
        1 | 2 => Bound::Included(key(random)),
        _ => Bound::Excluded(key(random)),
    };
    (bound(), bound())
}

/// Returns a query, and the same condition without any index.
fn query(random: &mut Random, depth: usize) -> (Query<Task>, Test<Task>) {
    let (text, words, dues) = (word(random), bounds(random, word), bounds(random, number));
    let word_range = (
        words.0.as_ref().map(String::as_str),
        words.1.as_ref().map(String::as_str),
    );
    let due_range = (dues.0.as_ref(), dues.1.as_ref());
    match random.below(if depth == 0 { 10 } else { 18 }) {
        0 => (Query::key(&*text), Arc::new(move |task| task.id == text)),
        1 => (
            Query::key_prefix(&*text),
            Arc::new(move |task| task.id.starts_with(&text)),
        ),
        2 => (
            Query::key_range(word_range),
            Arc::new(move |task| words.contains(&task.id)),
        ),
        3 => (
            Task::BY_TENANT.eq(&text),
            Arc::new(move |task| task.tenant == text),
        ),
        4 => (
            Task::BY_DUE.range(due_range),
            Arc::new(move |task| dues.contains(&task.due)),
        ),
        5 => (
            Task::BY_TAGS.eq(&text),
            Arc::new(move |task| task.tags.contains(&text)),
        ),
        6 => (
            Task::BY_TAGS.prefix(&text),
            Arc::new(move |task| task.tags.iter().any(|tag| tag.starts_with(&text))),
        ),
        7 => (
            Task::BY_TENANT_AND_DUE.with(&text).all(),
            Arc::new(move |task| task.tenant == text),
        ),
        8 => (
            Task::BY_TENANT_AND_DUE.with(&text).range(due_range),
            Arc::new(move |task| task.tenant == text && dues.contains(&task.due)),
        ),
        9 => (
            Query::all().filter(|task: &Task| task.due < 3),
            Arc::new(|task| task.due < 3),
        ),
        10 => {
            let ((one, is_one), (other, is_other)) =
                (query(random, depth - 1), query(random, depth - 1));
            (
                one.and_not(other),
                Arc::new(move |task| is_one(task) && !is_other(task)),
            )
        }
        11..=14 => {
            let (queries, tests) = operands(random, depth - 1, 2);
            let all = queries.into_iter().fold(Query::all(), Query::and);
            (
                all,
                Arc::new(move |task| tests.iter().all(|test| test(task))),
            )
        }
        _ => {
            let (queries, tests) = operands(random, depth - 1, 6);
            (
                Query::any_of(queries),
                Arc::new(move |task| tests.iter().any(|test| test(task))),
            )
        }
    }
}

fn operands(
    random: &mut Random,
    depth: usize,
    usual: usize,
) -> (Vec<Query<Task>>, Vec<Test<Task>>) {
    let most = if random.one_in(8) { 10 } else { usual + 1 };
    (0..random.below(most + 1))
        .map(|_| query(random, depth))
        .unzip()
}

/// Returns a watch, and a test of whether it matches an event.
fn watch(random: &mut Random) -> (Watch<Tables>, Test<Event>) {
    fn either<O: store_core::Kind<Tables>>(test: Test<O>) -> Test<Event> {
        Arc::new(move |event| {
            let objects = event.old().into_iter().chain([event.object()]);
            objects
                .filter_map(DynObject::of::<O>)
                .any(|object| test(object))
        })
    }
    match random.below(8) {
        0 => {
            let ((one, is_one), (other, is_other)) = (watch(random), watch(random));
            (
                Watch::any_of([one, other]),
                Arc::new(move |event| is_one(event) || is_other(event)),
            )
        }
        1 => {
            let prefix = word(random);
            let watch = Watch::query(Quota::BY_TENANT.prefix(&prefix));
            (
                watch,
                either::<Quota>(Arc::new(move |quota| quota.tenant.starts_with(&prefix))),
            )
        }
        _ => {
            let depth = random.below(3);
            let (query, test) = query(random, depth);
            (Watch::query(query), either(test))
        }
    }
}

/// Commits a few random changes, and returns them.
fn change(store: &Store<Tables>, random: &mut Random) -> Vec<Event> {
    let done = store.update_mut(|tx| {
        for _ in 0..=random.below(4) {
            let id = word(random);
            let mut task = tx
                .get::<Task>(&id)
                .map_or_else(Task::default, |task| (**task).clone());
            match random.below(6) {
                0 => {
                    let (meta, tenant) = (Meta::default(), word(random));
                    tx.upsert(Quota { id, meta, tenant })?;
                    continue;
                }
                1 if tx.get::<Task>(&id).is_some() => {
                    tx.delete::<Task>(&id)?;
                    continue;
                }
                2 => task.tenant = word(random),
                3 => task.due = number(random),
                4 => task.tags = (0..random.below(4)).map(|_| word(random)).collect(),
                _ => (task.tenant, task.due) = (word(random), number(random)),
            }
            tx.upsert(Task { id, ..task })?;
        }
        Ok::<_, WriteError>(tx.changes().to_vec())
    });
    done.unwrap().value
}

#[test]
fn deliveries_are_those_of_testing_every_watch_against_every_change() {
    for_each_seed(
        "cargo test --workspace --test store watched_ranges",
        8,
        |seed| {
            let random = &mut Random::new(seed);
            let store = Store::<Tables>::new(Loopback::new()).unwrap();
            let all = |events: &[&Event]| format!("{events:?}");
            let mut open: Vec<(Subscription<Tables>, Test<Event>)> = Vec::new();
            let mut delivered = 0;
            for _ in 0..60 {
                open.retain(|_| !random.one_in(12));
                while open.len() < 60 {
                    let (watch, test) = watch(random);
                    if random.one_in(4) {
                        open.push((store.watch(watch.clone()), Arc::clone(&test)));
                    }
                    open.push((store.watch(watch), test));
                }
                let changes = change(&store, random);
                for (subscription, test) in &mut open {
                    let expected: Vec<_> = changes.iter().filter(|event| test(event)).collect();
                    let batch = subscription.try_recv().ok();
                    assert_eq!(batch.is_some(), !expected.is_empty(), "{changes:?}");
                    assert_eq!(
                        all(&batch.iter().flatten().collect::<Vec<_>>()),
                        all(&expected)
                    );
                    assert!(
                        subscription.try_recv().is_err(),
                        "one batch for a transaction"
                    );
                    delivered += expected.len();
                }
            }
            assert!(delivered > 500, "only {delivered} events have matched");
        },
    );
}

fn tenant(number: usize) -> String {
    format!("tenant-{number:04}/")
}

type OfTenant = fn(String) -> Query<Task>;

/// Ways to watch the tasks of one tenant, and the most bytes that such a watch may take.
const OF_TENANT: [(OfTenant, usize); 11] = [
    (|name| Query::key_prefix(&*name), 1_000),
    (|name| Task::BY_TENANT.eq(&name), 1_000),
    (|name| Task::BY_TENANT.prefix(&name), 1_000),
    (|name| Task::BY_TENANT.range(&*name..=&*name), 1_000),
    (|name| Task::BY_TAGS.prefix(&name), 1_000),
    (|name| Task::BY_TENANT_AND_DUE.with(name).all(), 1_000),
    (
        |name| Task::BY_TENANT.prefix(&name).filter(|task| task.due == 0),
        1_100,
    ),
    (
        |name| Task::BY_TENANT.prefix(&name).and(Task::BY_DUE.eq(&0)),
        1_100,
    ),
    (
        |name| Task::BY_DUE.range(..&9).and(Query::key_prefix(&*name)),
        1_200,
    ),
    (
        |name| Task::BY_TAGS.prefix(&name).or(Query::key_prefix(&*name)),
        1_400,
    ),
    (
        |name| {
            Task::BY_DUE
                .any_of(&[0, 1])
                .and(Task::BY_TENANT.prefix(&name))
        },
        1_500,
    ),
];

/// Regression: a commit visited every watch of a prefix or a range. With 10 000 of them, a write took 500 times as long.
#[test]
fn a_commit_visits_only_the_watches_that_match() {
    for (way, (query, _)) in OF_TENANT.into_iter().enumerate() {
        let store = Store::<Tables>::new(Loopback::new()).unwrap();
        // The predicate makes a visit without a delivery count as a miss.
        let watch = |number| Watch::query(query(tenant(number))).filter(|_| true);
        let mut watches: Vec<_> = (0..500).map(|number| store.watch(watch(number))).collect();
        let task = Task {
            id: tenant(123) + "task",
            tenant: tenant(123),
            tags: vec![tenant(123) + "a", tenant(123) + "b"],
            ..Task::default()
        };
        store.update(|tx| tx.create(task.clone())).unwrap();
        let reached = (0..500).filter(|number| watches[*number].try_recv().is_ok());
        assert!(reached.eq([123]), "way {way}");
        assert_eq!(store.stats().watch_misses, 0, "way {way}");
    }
}

#[test]
fn only_a_predicate_makes_a_commit_visit_a_watch_in_vain() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let queries = [
        Query::all(),
        Task::BY_DUE.range(..&9),
        Task::BY_DUE.range(&9..),
    ];
    let _watches = queries.map(|query| store.watch(Watch::query(query.filter(|_| false))));
    store.update(|tx| tx.create(Quota::default())).unwrap();
    assert_eq!(store.stats().watch_misses, 0);
    store.update(|tx| tx.create(Task::default())).unwrap();
    assert_eq!(store.stats().watch_misses, 2);
}

#[test]
fn an_idle_watch_is_small_and_leaves_nothing_behind() {
    const WATCHES: usize = 200;
    for (way, (query, bytes_max)) in OF_TENANT.into_iter().enumerate() {
        let store = Store::<Tables>::new(Loopback::new()).unwrap();
        let watch = |number| Watch::query(query(tenant(number))).filter(|_| true);
        let mut watches = Vec::new();
        let open = || {
            watches = (0..WATCHES)
                .map(|number| store.watch(watch(number)))
                .collect();
        };
        let taken = allocation_counter::measure(open).bytes_current;
        let left = taken + allocation_counter::measure(|| drop(watches)).bytes_current;
        let each = usize::try_from(taken).unwrap() / WATCHES;
        assert!(each <= bytes_max, "way {way}: {each} bytes");
        assert!(left < 2_000, "way {way}: {left} bytes are left");
    }
}
