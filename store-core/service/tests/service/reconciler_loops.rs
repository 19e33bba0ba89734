//! Reconcilers whose writes cause their next runs, and writers that only look like that.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::Loopback;
use proposer::testing::for_each_seed;
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Query, Store, schema};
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

/// Starts a reconciler whose run takes `millis`, and then stores a note. It fails, or asks for the next run in ten minutes.
fn noting(store: &Store<Tables>, slot: usize, millis: u64, fails: bool) -> ReconcilerStatus {
    let (store, reconciler) = (store.clone(), Reconciler::new(store, Query::<Site>::all()));
    let status = reconciler.status();
    tokio::spawn(reconciler.run(move |item| {
        let store = store.clone();
        async move {
            sleep(Duration::from_millis(millis)).await;
            let note = if fails {
                format!("attempt {} failed", item.failures)
            } else {
                "healthy".into()
            };
            store
                .update_async(|tx| {
                    tx.modify::<Site>("shop", |site| site.notes[slot].clone_from(&note))
                })
                .await?;
            if fails {
                Err("the other system is down".into())
            } else {
                Ok(Next::After(10 * MINUTE))
            }
        }
    }));
    status
}

/// Regression: each run's write caused the next run, 5 999 times a minute.
#[tokio::test(start_paused = true)]
async fn storing_an_unchanged_status_does_not_spin() {
    let status = noting(&store(), 0, 10, false);
    sleep(MINUTE).await;
    assert!(
        status.stats().runs <= 20,
        "{} runs in a minute",
        status.stats().runs
    );
}

/// Regression: the error that each reconciler stored ended the delay of the other.
#[tokio::test(start_paused = true)]
async fn two_reconcilers_that_store_their_errors_back_off() {
    let alone = noting(&store(), 0, 10, true);
    let shared = store();
    let (first, _second) = (noting(&shared, 0, 10, true), noting(&shared, 1, 15, true));
    sleep(MINUTE).await;
    let (alone, first) = (alone.stats().runs, first.stats().runs);
    assert!(
        first <= 5 * alone,
        "{first} runs in a minute beside another reconciler, {alone} alone"
    );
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

/// However long the runs take, an unchanged status comes to rest, and a loop of failures slows to a few runs a minute.
#[test]
fn loops_slow_down_and_a_real_change_still_gets_its_run() {
    for_each_seed("cargo test -p store-service loops_slow_down", 24, |seed| {
        in_virtual_time(seed, looping(fastrand::Rng::with_seed(seed)));
    });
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
    // A success without a change of its own key is suspect only if the reaction is quick.
    let millis_max = match wiring {
        Wiring::WatchingOnly | Wiring::Passing if !fails => 100,
        _ => random.choice([1, 20, 500, 4_000]).unwrap(),
    };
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
    sleep(10 * MINUTE).await;
    let early = std::mem::take(&mut *starts.lock().unwrap()).len();
    assert!(early <= 100 * count, "{early} runs at first; {case}");
    sleep(10 * MINUTE + Duration::from_millis(random.u64(..30_000))).await;
    let late = std::mem::take(&mut *starts.lock().unwrap()).len();
    // With its skips, a slowed key has up to six runs a minute. One of three may stay free, and answer both others.
    let late_max = if fails { 85 * count } else { 0 };
    assert!(late <= late_max, "{late} runs later; {case}");

    store
        .update(|tx| tx.modify::<Site>("0", |site| site.disk = 7))
        .unwrap();
    let changed = Instant::now();
    sleep(2 * MINUTE).await;
    let starts = starts.lock().unwrap();
    let run = starts.iter().find(|run| (run.0, run.2) == (0, 7));
    let delay = run.expect("a run for the change").1 - changed;
    assert!(late > 0 || delay.is_zero(), "{delay:?}; {case}");
}

#[tokio::test(start_paused = true)]
async fn a_change_or_a_touch_gets_a_prompt_run_beside_a_loop() {
    fastrand::seed(0);
    for (reconcilers, fails) in [(1, false), (2, false), (1, true), (2, true), (3, true)] {
        let store = store();
        let statuses = (0..reconcilers)
            .zip([10, 15, 40])
            .map(|(slot, millis)| noting(&store, slot, millis, fails));
        let statuses: Vec<_> = statuses.collect();
        // A repeated value is a touch. It gets no run soon after another run, and those of a failing key go on.
        for disk in if fails { [2, 3, 4] } else { [2, 2, 3] } {
            sleep(3 * MINUTE).await;
            let before = statuses[0].stats().runs;
            store
                .update(|tx| tx.modify::<Site>("shop", |site| site.disk = disk))
                .unwrap();
            sleep(Duration::from_millis(11)).await;
            assert_eq!(
                statuses[0].stats().runs,
                before + 1,
                "{reconcilers}, {fails}"
            );
        }
    }
}

/// Every run of the slow function sees a change, as in a loop.
#[tokio::test(start_paused = true)]
async fn a_stream_of_changes_or_touches_is_hardly_delayed() {
    for (step, run_millis, delay_max_millis) in
        [(1, 0, 0), (0, 0, 0), (1, 1_000, 1_000), (0, 1_000, 3_000)]
    {
        let (store, starts) = (store(), Arc::new(Mutex::new(Vec::new())));
        let noted = Arc::clone(&starts);
        tokio::spawn(
            Reconciler::new(&store, Query::<Site>::all()).run(move |item| {
                noted
                    .lock()
                    .unwrap()
                    .push((item.object.meta.version, Instant::now()));
                async move {
                    sleep(Duration::from_millis(run_millis)).await;
                    Ok(Next::Done)
                }
            }),
        );
        let mut writes = Vec::new();
        for _ in 0..300 {
            let written = store.update(|tx| tx.modify::<Site>("shop", |site| site.disk += step));
            writes.push((written.unwrap().version, Instant::now()));
            sleep(Duration::from_millis(100)).await;
        }
        sleep(MINUTE).await;
        let starts = starts.lock().unwrap();
        for (version, time) in writes {
            let delay = starts.iter().find(|run| run.0 >= version).unwrap().1 - time;
            assert!(delay.as_millis() <= delay_max_millis, "{delay:?}");
        }
    }
}

/// A client that changes the object as soon as it is reconciled looks like another reconciler.
#[tokio::test(start_paused = true)]
async fn a_caller_that_waits_is_not_slowed_down() {
    let (store, began) = (store(), Instant::now());
    let status = noting(&store, 0, 10, false);
    for disk in 2..52 {
        let changed = store.update(|tx| tx.modify::<Site>("shop", |site| site.disk = disk));
        status.wait_for(changed.unwrap().version).await.unwrap();
    }
    assert!(began.elapsed() <= 50 * Duration::from_millis(20));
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
    sleep(10 * MINUTE).await;
    assert_eq!(status.stats().scheduled, 0, "it rests after the last step");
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
