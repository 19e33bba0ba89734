//! Reconcilers whose writes cause their next runs.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::Loopback;
use proposer::testing::for_each_seed;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use store_core::{Meta, Object, Query, Store, Stowed, schema};
use store_service::{Next, Reconciler, ReconcilerStatus};
use tokio::time::{Instant, sleep};

use crate::reconciler_model::in_virtual_time;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Site {
    #[key]
    name: String,
    meta: Meta,
    disk: u32,
    notes: [String; 3],
    labels: Labels,
    status: Stowed<Status>,
}

/// Each copy has another order.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Labels(HashMap<u32, u32>);

schema! { struct Tables { Site } }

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

/// Starts a reconciler whose run takes 10 ms, and then stores an unchanged status.
fn noting(store: &Store<Tables>) -> ReconcilerStatus {
    let (store, reconciler) = (store.clone(), Reconciler::new(store, Query::<Site>::all()));
    let status = reconciler.status();
    tokio::spawn(reconciler.run(move |_| {
        let store = store.clone();
        async move {
            sleep(Duration::from_millis(10)).await;
            store.update(|tx| tx.modify::<Site>("shop", |_| {}))?;
            Ok(Next::After(10 * MINUTE))
        }
    }));
    status
}

/// Regression: each run's write caused the next run, 5 999 times a minute.
#[tokio::test(start_paused = true)]
async fn storing_an_unchanged_status_does_not_spin() {
    let status = noting(&store());
    sleep(MINUTE).await;
    assert!((10..=11).contains(&status.stats().runs), "{status:?}");
}

/// Serializes the entries as pairs, so that each stowed copy has other bytes.
fn as_pairs<S: Serializer>(map: &HashMap<u32, u32>, out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq(map.iter())
}

fn from_pairs<'de, D: Deserializer<'de>>(from: D) -> Result<HashMap<u32, u32>, D::Error> {
    Ok(Vec::deserialize(from)?.into_iter().collect())
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
struct Status(
    #[serde(serialize_with = "as_pairs", deserialize_with = "from_pairs")] HashMap<u32, u32>,
);

/// Regression: a stowed status counted with its bytes, so each run caused the next one.
#[tokio::test(start_paused = true)]
async fn a_stowed_status_counts_as_changed_only_if_it_is_not_equal() {
    for (step, expected) in [(0, 10..=12), (1, 5_000..=6_000)] {
        let store = store();
        let reconciler = Reconciler::new(&store, Query::<Site>::all());
        let status = reconciler.status();
        let runs = status.clone();
        let task = tokio::spawn(reconciler.run(move |_| {
            // Each status has the same bytes, in another order.
            let first = u32::try_from(runs.stats().runs * step % 12).unwrap();
            let entries = (0..12).map(|key| (key, (first + key) % 12));
            let stowed = Stowed::new(&Status(entries.collect())).unwrap();
            let store = store.clone();
            async move {
                sleep(Duration::from_millis(10)).await;
                store.update(|tx| tx.modify::<Site>("shop", |it| it.status = stowed.clone()))?;
                Ok(Next::Done)
            }
        }));
        sleep(MINUTE).await;
        task.abort();
        assert!(expected.contains(&status.stats().runs), "{status:?}");
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Wiring {
    /// All reconcilers have the same object.
    Shared,
    /// Each writes its own object, and watches the others.
    Watching,
    /// The same, but it ignores its own writes.
    WatchingOnly,
    /// Each writes only the object of the next one.
    Passing,
}

/// However long the runs take, an unchanged status ends at the longest backoff, and errors that differ at one run a second.
#[test]
fn loops_slow_down_and_a_real_change_still_gets_its_run() {
    for_each_seed(
        "cargo test --workspace --test service loops_slow_down",
        12,
        |seed| {
            in_virtual_time(seed, looping(fastrand::Rng::with_seed(seed)));
        },
    );
}

async fn looping(mut random: fastrand::Rng) {
    let (count, fails) = (random.usize(1..=3), random.bool());
    let counts = fails && random.bool();
    let wirings = [
        Wiring::Shared,
        Wiring::Watching,
        Wiring::WatchingOnly,
        Wiring::Passing,
    ];
    let wiring = random.choice(wirings).unwrap();
    let millis_max = random.choice([1, 20, 500, 4_000]).unwrap();
    let name = move |slot: usize| {
        if wiring == Wiring::Shared {
            "0".into()
        } else {
            (slot % count).to_string()
        }
    };
    let (store, starts) = (store(), Arc::new(Mutex::new(Vec::new())));
    for slot in 0..count {
        let labels = Labels((0..8).map(|label| (label, label)).collect());
        let site = Site {
            name: name(slot),
            labels,
            ..site(0)
        };
        store.update(|tx| tx.upsert(site.clone())).unwrap();
        let mut reconciler = Reconciler::new(&store, Query::<Site>::key(&name(slot)));
        if matches!(wiring, Wiring::Watching | Wiring::WatchingOnly) {
            let others = Query::<Site>::all().and_not(Query::key(&*name(slot)));
            reconciler = reconciler.watches(others, move |_, _| [name(slot)]);
        }
        if wiring == Wiring::WatchingOnly {
            reconciler = reconciler.only_if(|old, new| old.disk != new.disk);
        }
        let (store, starts) = (store.clone(), Arc::clone(&starts));
        let duration = Duration::from_millis(random.u64(0..=millis_max));
        tokio::spawn(reconciler.run(move |item| {
            let mut starts = starts.lock().unwrap();
            starts.push((slot, Instant::now(), item.object.disk));
            assert!(starts.len() < 2_000, "it spins");
            let (store, note) = (store.clone(), if counts { starts.len() } else { 0 });
            async move {
                sleep(duration).await;
                let target = name(slot + usize::from(wiring == Wiring::Passing));
                store.update(|tx| {
                    tx.modify::<Site>(&target, |site| site.notes[slot] = note.to_string())
                })?;
                if fails {
                    Err("down".into())
                } else {
                    Ok(Next::Done)
                }
            }
        }));
    }
    let case = format!("{count} {wiring:?}, counts: {counts}, fails: {fails}, {millis_max} ms");
    let (time, runs_max) = if counts {
        (MINUTE, 61)
    } else {
        (10 * MINUTE, 21)
    };
    sleep(time).await;
    starts.lock().unwrap().clear();
    sleep(time).await;
    let late = std::mem::take(&mut *starts.lock().unwrap()).len();
    assert!(late <= runs_max * count, "{late} runs later; {case}");

    store
        .update(|tx| tx.modify::<Site>("0", |site| site.disk = 7))
        .unwrap();
    let changed = Instant::now();
    sleep(MINUTE / 6).await;
    let starts = starts.lock().unwrap();
    let run = starts.iter().find(|run| (run.0, run.2) == (0, 7));
    let delay = run.expect("a run for the change").1 - changed;
    let delay_max = Duration::from_millis(millis_max + 1_000 * u64::from(fails));
    assert!(delay <= delay_max, "{delay:?}; {case}");
}

/// The awaited version is the write of the unchanged status, which would wait for its backoff.
#[tokio::test(start_paused = true)]
async fn a_caller_that_waits_is_not_slowed_down() {
    let store = store();
    let status = noting(&store);
    sleep(10 * MINUTE).await;
    let began = Instant::now();
    for _ in 0..50 {
        status.wait_for(store.view().version()).await.unwrap();
    }
    assert!(began.elapsed() <= 50 * Duration::from_millis(10));
}

#[tokio::test(start_paused = true)]
async fn a_function_that_advances_by_its_own_writes_is_not_slowed_down() {
    let store = store();
    let reconciler = Reconciler::new(&store, Query::<Site>::all());
    let status = reconciler.status();
    tokio::spawn(reconciler.run(move |_| {
        let advance = |site: &mut Site| site.disk = (site.disk + 1).min(100);
        let written = store.update(|tx| tx.modify::<Site>("shop", advance));
        async { Ok(written.map(|_| Next::Done)?) }
    }));
    sleep(Duration::from_millis(1)).await;
    assert!(status.stats().runs >= 99);
}

#[tokio::test(start_paused = true)]
async fn a_run_that_the_function_asks_for_is_not_slowed_down() {
    let store = store();
    let reconciler = Reconciler::new(&store, Query::<Site>::all());
    let status = reconciler.status();
    tokio::spawn(reconciler.run(move |_| {
        let touched = store.update(|tx| tx.modify::<Site>("shop", |_| {}));
        async { Ok(touched.map(|_| Next::After(Duration::from_millis(9)))?) }
    }));
    sleep(Duration::from_secs(1)).await;
    assert!(status.stats().runs >= 99);
}
