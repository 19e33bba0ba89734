//! Objects that are gone, and keys that are used again.

use std::collections::{BTreeSet, HashSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::Loopback;
use serde::{Deserialize, Serialize};
use store_core::{Kind, Meta, Object, Query, Read as _, Store, Version, WriteError, schema};
use store_service::{Item, Next, Reconciler};
use tokio::time::{Instant, sleep};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Vm {
    #[key]
    name: String,
    meta: Meta,
    host: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Site {
    #[key]
    name: String,
    meta: Meta,
    disk: u32,
    #[unique]
    port: Option<u16>,
}
schema! { struct Tables { Site, Vm } }

const MINUTE: Duration = Duration::from_mins(1);

fn site(disk: u32) -> Site {
    Site {
        name: "shop".into(),
        disk,
        ..Site::default()
    }
}

fn store() -> Store<Tables> {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    store.update(|tx| tx.create(site(1))).unwrap();
    store
}

const fn seconds(n: u64) -> Duration {
    Duration::from_secs(n)
}

fn vm(name: &str, host: &str) -> Vm {
    Vm {
        name: name.into(),
        host: host.into(),
        ..Vm::default()
    }
}

/// Regression: the new object overwrote the deleted one, whose disk was never freed.
#[tokio::test(start_paused = true)]
async fn a_deleted_object_is_cleaned_up_although_its_name_is_used_again() {
    let (store, disks) = (store(), Arc::new(Mutex::new(BTreeSet::new())));
    let (reconciler, outside) = (Reconciler::new(&store, Query::<Site>::all()), disks.clone());
    let status = reconciler.status();
    tokio::spawn(reconciler.run(move |item| {
        let outside = outside.clone();
        async move {
            sleep(Duration::from_secs(5)).await;
            let mut disks = outside.lock().unwrap();
            if item.is_gone {
                disks.remove(&item.object.disk)
            } else {
                disks.insert(item.object.disk)
            };
            Ok(Next::Done)
        }
    }));
    sleep(Duration::from_secs(1)).await;
    store.update(|tx| tx.delete::<Site>("shop")).unwrap();
    sleep(Duration::from_secs(1)).await;
    let created = store.update(|tx| tx.create(site(2))).unwrap();
    status.wait_for(created.version).await.unwrap();
    sleep(MINUTE).await;
    assert_eq!(*disks.lock().unwrap(), BTreeSet::from([2]));
}

/// Starts a reconciler whose runs take a second, and returns the machines that it keeps running, as (name, host).
fn hypervisor(store: &Store<Tables>) -> Arc<Mutex<HashSet<(String, String)>>> {
    let running = Arc::new(Mutex::new(HashSet::new()));
    let shared = Arc::clone(&running);
    tokio::spawn(Reconciler::new(store, Query::<Vm>::all()).run(move |item| {
        let running = Arc::clone(&shared);
        async move {
            sleep(seconds(1)).await;
            let (mut running, it) = (
                running.lock().unwrap(),
                (item.object.name.clone(), item.object.host.clone()),
            );
            match item.is_gone {
                true if it.1 == "flaky" && item.failures < 8 => {
                    return Err("the host does not answer".into());
                }
                true => running.remove(&it),
                false => running.insert(it),
            };
            Ok(Next::Done)
        }
    }));
    running
}

async fn recreate(host: &str, pause: Option<Duration>) {
    let store = store();
    let running = hypervisor(&store);
    store.update(|tx| tx.create(vm("a", host))).unwrap();
    sleep(seconds(10)).await;
    store.update(|tx| tx.delete::<Vm>("a")).unwrap();
    if let Some(pause) = pause {
        sleep(pause).await;
    }
    store.update(|tx| tx.create(vm("a", "h2"))).unwrap();
    sleep(seconds(600)).await;
    assert_eq!(*running.lock().unwrap(), [("a".into(), "h2".into())].into());
}

/// Regression: the machine ran on both hosts.
#[tokio::test(start_paused = true)]
async fn a_deleted_object_is_cleaned_up_although_its_key_returns() {
    recreate("h1", None).await;
}

#[tokio::test(start_paused = true)]
async fn a_failing_cleanup_is_retried_although_its_key_returns() {
    recreate("flaky", Some(seconds(5))).await;
}

/// The start of a run in seconds, the disk, and whether the object is gone.
type Run = (u64, u32, bool);

/// Reconciles the sites with a disk. The function returns the runs since its last call.
fn start(store: &Store<Tables>, work: fn(&Item<Site>) -> Next) -> impl Fn() -> Vec<Run> + use<> {
    let (began, runs) = (Instant::now(), Arc::new(Mutex::new(Vec::new())));
    let (noted, query) = (
        Arc::clone(&runs),
        Query::<Site>::all().filter(|site| site.disk > 0),
    );
    tokio::spawn(Reconciler::new(store, query).run(move |item| {
        noted
            .lock()
            .unwrap()
            .push((began.elapsed().as_secs(), item.object.disk, item.is_gone));
        std::future::ready(Ok(work(&item)))
    }));
    move || std::mem::take(&mut runs.lock().unwrap())
}

fn replace(store: &Store<Tables>, disk: u32) {
    let replaced = store.update(|tx| {
        tx.delete::<Site>("shop")?;
        Ok::<_, WriteError>(tx.create(site(disk))?)
    });
    replaced.unwrap();
}

/// Released programs poll their cleanups in this way, so the function must end its runs itself.
#[tokio::test(start_paused = true)]
async fn a_periodic_check_ends_when_it_says_so() {
    let store = store();
    let reconciler = Reconciler::new(&store, Query::<Site>::all());
    let status = reconciler.status();
    tokio::spawn(reconciler.run(|item| async move {
        Ok(if item.is_gone && item.unchanged_for >= 60 * MINUTE {
            Next::Done
        } else {
            Next::After(MINUTE)
        })
    }));
    sleep(MINUTE / 2).await;
    let deleted = store.update(|tx| tx.delete::<Site>("shop")).unwrap();
    status.wait_for(deleted.version).await.unwrap();
    sleep(59 * MINUTE).await;
    assert_eq!(status.stats().keys, 1);
    status
        .wait_for_key::<Site>("shop", deleted.version)
        .await
        .unwrap();
    assert_eq!((status.stats().keys, status.stats().runs), (0, 62));
}

#[tokio::test(start_paused = true)]
async fn a_successor_waits_for_a_polling_cleanup_but_not_for_ever() {
    type Case = (fn(&Item<Site>) -> Next, u64);
    let cases: [Case; 5] = [
        (
            |item| {
                if item.is_gone && item.unchanged_for < 5 * MINUTE {
                    Next::After(MINUTE)
                } else {
                    Next::Done
                }
            },
            300,
        ),
        (
            |item| {
                if item.is_gone {
                    Next::After(MINUTE)
                } else {
                    Next::Done
                }
            },
            900,
        ),
        (
            |item| {
                if item.is_gone && item.unchanged_for >= seconds(20) {
                    Next::Done
                } else {
                    Next::After(seconds(5))
                }
            },
            20,
        ),
        (|_| Next::After(seconds(5)), 900),
        (|_| Next::After(10 * MINUTE), 900),
    ];
    for (work, waits) in cases {
        let store = store();
        let runs = start(&store, work);
        sleep(seconds(1)).await;
        replace(&store, 2);
        sleep(20 * MINUTE).await;
        let runs = runs();
        let first = runs.iter().position(|run| run.1 == 2).unwrap();
        assert_eq!(
            runs[first - 1..=first],
            [(1 + waits, 1, true), (1 + waits, 2, false)]
        );
        assert!(runs[first..].iter().all(|run| !run.2));
    }
}

#[tokio::test(start_paused = true)]
async fn only_the_object_with_a_run_is_cleaned_up() {
    let store = store();
    let runs = start(&store, |_| Next::Done);
    sleep(seconds(1)).await;
    (2..100).for_each(|disk| replace(&store, disk));
    sleep(seconds(1)).await;
    assert_eq!(runs(), [(0, 1, false), (1, 1, true), (1, 99, false)]);
}

/// Regression: a state without times counted as older than any other, so a restore caused a cleanup of an imported object.
#[tokio::test(start_paused = true)]
async fn an_object_without_times_gets_no_cleanup_from_a_restore() {
    let (store, mut backup) = (store(), Vec::new());
    store.save(&mut backup).unwrap();
    let imported = Kind::<Tables>::wrap(Arc::new(site(2)));
    store.restore_objects(Version::ZERO, [imported]).unwrap();
    let runs = start(&store, |_| Next::Done);
    sleep(seconds(1)).await;
    store.restore(&backup[..]).unwrap();
    sleep(seconds(1)).await;
    assert_eq!(runs(), [(0, 2, false), (1, 1, false)]);
}

/// Regression: the restore raised the term, and the reconciler began anew without knowing the removed objects.
#[tokio::test(start_paused = true)]
async fn an_object_that_a_restore_of_another_history_removes_is_cleaned_up() {
    let (store, cleaned) = (store(), Arc::new(Mutex::new(Vec::new())));
    let noted = Arc::clone(&cleaned);
    tokio::spawn(
        Reconciler::new(&store, Query::<Site>::all()).run(move |item| {
            noted
                .lock()
                .unwrap()
                .extend(item.is_gone.then_some(item.term));
            async {
                sleep(seconds(5)).await;
                Ok(Next::Done)
            }
        }),
    );
    sleep(seconds(1)).await;
    let first_term = store.leading_term();
    store.restore_objects(Version::ZERO, []).unwrap();
    sleep(MINUTE).await;
    assert!(store.leading_term() > first_term);
    assert_eq!(*cleaned.lock().unwrap(), [store.leading_term()]);
}

#[tokio::test(start_paused = true)]
async fn an_object_that_is_still_there_gets_no_cleanup() {
    let store = store();
    let modify = |change: fn(&mut Site)| {
        store
            .update(|tx| tx.modify::<Site>("shop", change))
            .unwrap()
    };
    modify(|site| site.port = Some(80));
    let mut backup = Vec::new();
    store.save(&mut backup).unwrap();
    let runs = start(&store, |_| Next::Done);
    sleep(seconds(1)).await;

    modify(|site| site.disk = 0);
    modify(|site| site.disk = 2);
    sleep(seconds(1)).await;

    // Another object has the port, so the restore reports a deletion and a creation.
    modify(|site| site.port = None);
    store
        .update(|tx| {
            tx.create(Site {
                name: "blog".into(),
                port: Some(80),
                ..site(0)
            })
        })
        .unwrap();
    store.restore(&backup[..]).unwrap();
    sleep(seconds(1)).await;

    // Only the history tells this from a new object.
    for _ in 0..1_100 {
        modify(|_| {});
    }
    let corrected = store.update(|tx| {
        let site = Site::clone(tx.get::<Site>("shop").unwrap());
        tx.update_created_at(site, tx.now())
    });
    corrected.unwrap();
    sleep(seconds(1)).await;
    assert_eq!(
        runs(),
        [(0, 1, false), (1, 2, false), (2, 1, false), (3, 1, false)]
    );
}
