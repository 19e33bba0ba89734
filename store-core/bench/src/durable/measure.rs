//! The measurements: the same work with each durable store.

use std::os::unix::process::parent_id;
use std::path::Path;
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};
use std::{fs, iter, thread};

use anyhow::{Context as _, Result, bail};

use super::directory;
use super::systems::{Durable, open};
use crate::clock::float;
use crate::transactions::measure::{INSERTS_IN_A_TRANSACTION, id, object};
use crate::transactions::{Fields, VALID};
use crate::worker::{self, own_figure};

/// Our stores make at least this many updates, and one for each object, so that they save their state meanwhile.
const UPDATES_MIN: usize = 1_000_000;
/// A prime. Successive updates are this many objects apart.
const STRIDE: usize = 7_919;

/// The result of a series of updates.
#[derive(Default)]
struct Updates {
    rate: f64,
    /// The duration of each in milliseconds, in ascending order.
    times: Vec<f64>,
    bytes_each: f64,
}

/// Answers requests, each of which has the number of objects.
pub(crate) fn serve(system: &str) -> Result<()> {
    let dir = directory(parent_id());
    let store = LazyLock::new(|| open(system, &dir).expect("the store opens"));
    let is_ours = ["journal", "members"].contains(&system);
    let mut many = Updates::default();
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
            "one" => update(store, objects, 1, Duration::from_secs(3))?.rate,
            "many" => {
                many = update(
                    store,
                    objects,
                    64,
                    Duration::from_secs(if is_ours { 600 } else { 8 }),
                )?;
                many.rate
            }
            "tail" => many.times[many.times.len() * 999 / 1_000],
            "slowest" => *many.times.last().context("nothing was updated")?,
            "written" => many.bytes_each,
            "memory" => own_figure("status", "VmHWM:")? * 1_024.0 / float(objects),
            "disk" => float(size(&dir)) / float(objects),
            "start" => {
                assert_eq!(store.note_len(&id(objects - 1)), note(0).len());
                start.elapsed().as_secs_f64() * 1e3
            }
            _ => bail!("unknown measurement `{request}`"),
        })
    })
}

fn update(store: &dyn Durable, objects: usize, writers: usize, limit: Duration) -> Result<Updates> {
    let (next, start, written) = (
        AtomicUsize::new(0),
        Instant::now(),
        own_figure("io", "wchar:")?,
    );
    let update = || {
        let number = next.fetch_add(1, Ordering::Relaxed);
        (number < objects.max(UPDATES_MIN) && start.elapsed() < limit).then(|| {
            let (id, note) = (
                id(number * STRIDE % objects),
                note(number + objects + writers),
            );
            let start = Instant::now();
            store.set_note(&id, note);
            start.elapsed().as_secs_f64() * 1e3
        })
    };
    let mut times: Vec<f64> = thread::scope(|scope| {
        let spawn = |_| scope.spawn(|| iter::from_fn(update).collect::<Vec<_>>());
        let threads: Vec<_> = (0..writers).map(spawn).collect();
        threads
            .into_iter()
            .flat_map(|thread| thread.join().expect(VALID))
            .collect()
    });
    let rate = float(times.len()) / start.elapsed().as_secs_f64();
    let bytes_each = (own_figure("io", "wchar:")? - written) / float(times.len());
    times.sort_by(f64::total_cmp);
    Ok(Updates {
        rate,
        times,
        bytes_each,
    })
}

/// Returns 75 characters that look random. Our object then takes about 240 bytes in a saved state.
fn note(number: usize) -> String {
    (0..3).map(|part| id(number * 3 + part)).collect()
}

/// Returns the size of a file or directory in bytes. The store may remove files meanwhile.
fn size(path: &Path) -> usize {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path
            .metadata()
            .map_or(0, |file| file.len().try_into().expect(VALID)),
    }
}
