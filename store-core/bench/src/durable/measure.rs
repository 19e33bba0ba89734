//! The measurements: the same work with each durable store.

use std::path::Path;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, LazyLock};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use store_core::Store;
use tokio::runtime::Runtime;
use tokio::task::JoinSet;

use super::systems::{Durable, open};
use crate::clock::float;
use crate::transactions::measure::{INSERTS_IN_A_TRANSACTION, id, object};
use crate::transactions::ours::checked::{Thing, Things};
use crate::transactions::{Fields, VALID};
use crate::worker;

/// Stores that share flushes make at least this many updates, and one for each object, so that ours save their state meanwhile.
const UPDATES_MIN: usize = 1_000_000;
/// A prime. Successive updates are this many objects apart.
const STRIDE: usize = 7_919;

/// A series of updates, each an ID and a note. Clones share them.
#[derive(Clone)]
struct Updates {
    objects: usize,
    writers: usize,
    end: Instant,
    next: Arc<AtomicUsize>,
}

/// Answers requests, each of which has the number of objects.
pub(crate) fn serve(system: &str, dir: &Path) -> Result<()> {
    let store = LazyLock::new(|| open(system, dir).expect("the store opens"));
    let shares_flushes = ["journal", "tasks", "members"].contains(&system);
    let seconds_of_many = if shares_flushes { 600 } else { 8 };
    // The duration of each of the last updates in milliseconds, in ascending order.
    let mut times = Vec::new();
    worker::serve(|request, objects| {
        let start = Instant::now();
        let store = &**store;
        Ok(match request {
            "load" => {
                for first in (0..objects).step_by(INSERTS_IN_A_TRANSACTION) {
                    let numbers = first..objects.min(first + INSERTS_IN_A_TRANSACTION);
                    store.load(
                        numbers
                            .map(|n| Fields {
                                note: note(n),
                                ..object(n)
                            })
                            .collect(),
                    );
                }
                start.elapsed().as_secs_f64() * 1e6 / float(objects)
            }
            "one" | "many" => {
                let (writers, seconds) = if request == "one" {
                    (1, 3)
                } else {
                    (64, seconds_of_many)
                };
                let updates = Updates {
                    objects,
                    writers,
                    end: start + Duration::from_secs(seconds),
                    next: Arc::default(),
                };
                times = match store.for_tasks() {
                    Some(store) => updates.in_tasks(store)?,
                    None => updates.in_threads(store),
                };
                let rate = float(times.len()) / start.elapsed().as_secs_f64();
                times.sort_by(f64::total_cmp);
                rate
            }
            "updates" => float(times.len()),
            "tail" => times[times.len() * 999 / 1_000],
            "slowest" => *times.last().context("nothing was updated")?,
            "start" => {
                assert_eq!(store.note_len(&id(objects - 1)), note(0).len());
                start.elapsed().as_secs_f64() * 1e3
            }
            _ => bail!("unknown measurement `{request}`"),
        })
    })
}

impl Iterator for Updates {
    type Item = (String, String);

    fn next(&mut self) -> Option<Self::Item> {
        let (number, objects) = (self.next.fetch_add(1, Ordering::Relaxed), self.objects);
        (number < objects.max(UPDATES_MIN) && Instant::now() < self.end).then(|| {
            (
                id(number * STRIDE % objects),
                note(number + objects + self.writers),
            )
        })
    }
}

impl Updates {
    /// Returns the duration of each update in milliseconds.
    fn in_threads(&self, store: &dyn Durable) -> Vec<f64> {
        let update = |(id, note)| {
            let start = Instant::now();
            store.set_note(&id, note);
            start.elapsed().as_secs_f64() * 1e3
        };
        thread::scope(|scope| {
            let spawn = |_| scope.spawn(|| self.clone().map(update).collect::<Vec<_>>());
            let threads: Vec<_> = (0..self.writers).map(spawn).collect();
            threads
                .into_iter()
                .flat_map(|thread| thread.join().expect(VALID))
                .collect()
        })
    }

    fn in_tasks(&self, store: &Store<Things>) -> Result<Vec<f64>> {
        let write = |updates: Self, store: Store<Things>| async move {
            let mut times = Vec::new();
            for (id, note) in updates {
                let start = Instant::now();
                let update = store.update_async(|tx| {
                    tx.modify::<Thing>(&id, |thing| thing.note.clone_from(&note))
                });
                update.await.expect(VALID);
                times.push(start.elapsed().as_secs_f64() * 1e3);
            }
            times
        };
        let tasks = (0..self.writers).map(|_| write(self.clone(), store.clone()));
        Ok(Runtime::new()?
            .block_on(async { tasks.collect::<JoinSet<_>>().join_all().await.concat() }))
    }
}

/// Returns 75 characters that look random. Our object then takes about 240 bytes in a checkpoint.
fn note(number: usize) -> String {
    (0..3).map(|part| id(number * 3 + part)).collect()
}
