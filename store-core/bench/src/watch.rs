//! Compares the queue that delivers events to watches with other queues. `go/events.go` does the same work with go-events.

mod broadcast;
mod measure;
mod ours;
mod tasks;

use std::sync::Arc;

use anyhow::{Result, bail};

use crate::clock::Clock;
use crate::table::{print_head, print_row};
use crate::worker::{Worker, medians};

const SYSTEMS: [&str; 2] = ["watch-queue", "broadcast"];
const SIZES: [(&str, usize); 2] = [("10 watchers", 10), ("10 000 watchers", 10_000)];
const ROWS: [(&str, &str); 4] = [
    ("publish to one of", "one"),
    ("publish to all of", "all"),
    ("publish to the tasks of", "tasks"),
    ("subscribe and leave, beside", "subscribe"),
];
const TURNS: usize = 5;

/// An ID that can be watched.
type Id = u64;

/// An event: a change of one object, which all watchers share.
#[derive(Clone)]
struct Changed {
    id: Id,
    object: Arc<str>,
}

/// A queue whose watchers want the events of one ID.
trait Peer: Sync {
    type Watcher: Send + 'static;

    /// Whether a watcher has to skip the events of other IDs itself.
    const SKIMS: bool;

    fn new() -> Self;

    /// Publishes one event. When this returns, the watchers can receive it without further work by the publisher.
    fn publish(&self, event: Changed);

    fn watch(&self, id: Id) -> Self::Watcher;

    /// Receives the next event for the watcher's ID, if there is one, and returns the length of its object.
    fn take(watcher: &mut Self::Watcher) -> Option<usize>;

    /// Runs a watcher as a task: calls `took` for every event of its ID, until the queue is closed.
    fn task(
        watcher: Self::Watcher,
        took: impl Fn() + Send + 'static,
    ) -> impl Future<Output = ()> + Send + 'static;
}

/// Measures all systems, and prints a table.
pub(crate) fn compare(clock: Clock) -> Result<()> {
    let workers = &mut Worker::start_all("watch", &SYSTEMS, "go-events", clock)?;
    print_head("watches", workers);
    // First, because later the watchers would reuse freed memory.
    let memory = medians(workers, 1, "memory", 100_000)?;
    for (label, measurement) in ROWS {
        for (size, watchers) in SIZES {
            let figures = medians(workers, TURNS, measurement, watchers)?;
            print_row(&format!("{label} {size}"), &figures);
        }
    }
    print_row("bytes for each idle watcher", &memory);
    Ok(())
}

/// Runs the worker of a system.
pub(crate) fn serve(system: &str, clock: Clock) -> Result<()> {
    match system {
        "watch-queue" => measure::serve::<ours::Ours>(clock),
        "broadcast" => measure::serve::<broadcast::Broadcast>(clock),
        _ => bail!(
            "unknown system `{system}`; there are {}",
            SYSTEMS.join(", ")
        ),
    }
}
