//! Compares whole transactions with those of other databases in memory. `go/memdb.go` does the same work with go-memdb.

#![expect(
    clippy::assigning_clones,
    reason = "an update brings a new value, with memory of its own"
)]

mod maps;
pub(crate) mod measure;
mod mvcc_core;
pub(crate) mod ours;
pub(crate) mod sqlite;
mod surrealmx;

use anyhow::{Result, bail};

use crate::clock::{Clock, float};
use crate::table::{print_head, print_row};
use crate::worker::{Worker, in_turns, medians};

const SIZES: [(&str, usize); 2] = [("10 000 objects", 10_000), ("a million objects", 1_000_000)];
const SYSTEMS: [&str; 6] = [
    "exact",
    "checked",
    "mvcc-core",
    "surrealmx",
    "SQLite",
    "maps",
];
const TURNS: usize = 5;
const WRITERS: [usize; 3] = [2, 8, 64];
const INSERT_TURNS: usize = 10;
/// Turns of updates that do not count. They fill the history of `store-core`, so that each further update also frees an earlier one.
const WARM_UP_TURNS: usize = 3;

/// Why no operation fails.
pub(crate) const VALID: &str = "a result because the measurements request only valid operations";

/// The fields of an object. `name` has a unique index, `group` and `node` have an index.
#[derive(Clone)]
pub(crate) struct Fields {
    pub(crate) id: String,
    pub(crate) name: String,
    pub(crate) group: String,
    pub(crate) node: String,
    pub(crate) note: String,
}

/// A field that an update sets.
pub(crate) enum Field {
    Note(String),
    Node(String),
}

/// One table. Each method is a transaction of its own.
#[expect(clippy::ptr_arg, reason = "`mvcc-core` takes its keys as `&String`")]
pub(crate) trait Database: Sync {
    fn new() -> Self;
    fn insert(&self, objects: Vec<Fields>);
    /// Returns the length of an object's note.
    fn get(&self, id: &String) -> usize;
    fn update(&self, id: &String, field: &Field);
    /// Returns the number of objects in a group that have a note.
    fn scan(&self, group: &String) -> usize;
}

/// Measures all systems, and prints a table for each size.
pub(crate) fn compare(clock: Clock) -> Result<()> {
    for (title, objects) in SIZES {
        let workers = &mut Worker::start_all("transactions", &SYSTEMS, "go-memdb", clock)?;
        print_head(title, workers);
        let empty = medians(workers, 1, "memory", 0)?;
        let inserts = in_turns(workers, INSERT_TURNS, "insert", objects / INSERT_TURNS)?;
        let mean = |turns: &Vec<f64>| turns.iter().sum::<f64>() / float(INSERT_TURNS);
        let inserts: Vec<_> = inserts.iter().map(mean).collect();
        let full = medians(workers, 1, "memory", 0)?;
        print_row("insert, 1 000 in a transaction", &inserts);
        print_row("get", &medians(workers, TURNS, "get", 1)?);
        print_row("get, two threads", &medians(workers, TURNS, "get", 2)?);
        print_row(
            "scan of an index, a row",
            &medians(workers, TURNS, "scan", 0)?,
        );
        in_turns(workers, WARM_UP_TURNS, "update", 1)?;
        for (label, measurement) in [("update", "update"), ("99.9th percentile", "tail")] {
            print_row(label, &medians(workers, TURNS, measurement, 1)?);
            for writers in WRITERS {
                let figures = medians(workers, TURNS, measurement, writers)?;
                print_row(&format!("{label}, {writers} writers"), &figures);
            }
        }
        print_row(
            "update of an index key",
            &medians(workers, TURNS, "move", 1)?,
        );
        let each = |(full, empty): (&f64, f64)| (full - empty) / float(objects);
        let memory: Vec<_> = full.iter().zip(empty).map(each).collect();
        print_row("bytes for each object", &memory);
    }
    Ok(())
}

/// Runs the worker of a system.
pub(crate) fn serve(system: &str, clock: Clock) -> Result<()> {
    match system {
        "exact" => measure::serve::<ours::exact::Ours>(clock),
        "checked" => measure::serve::<ours::checked::Ours>(clock),
        "mvcc-core" => measure::serve::<mvcc_core::MvccCore>(clock),
        "surrealmx" => measure::serve::<surrealmx::Surrealmx>(clock),
        "SQLite" => measure::serve::<sqlite::Sqlite>(clock),
        "maps" => measure::serve::<maps::Maps>(clock),
        _ => bail!(
            "unknown system `{system}`; there are {}",
            SYSTEMS.join(", ")
        ),
    }
}
