//! Checks that references decide like the foreign keys of `SQLite`, and compares their costs with those of plain indexes.

mod foreign_keys;
mod measure;

use anyhow::{Result, bail};

use crate::clock::Clock;
use crate::table::{print_head, print_row};
use crate::worker::{Worker, medians};

const SYSTEMS: [&str; 4] = ["index", "reference", "index, exact", "reference, exact"];
const TURNS: usize = 9;
/// The label, the measurement and its number.
const ROWS: [(&str, &str, usize); 8] = [
    ("create, 1 000 in a transaction", "create", 1_000),
    ("create, one in a transaction", "create", 1),
    ("cascade to 1 000", "cascade", 1_000),
    ("cascade to 10 000", "cascade", 10_000),
    ("cascade to 100 000", "cascade", 100_000),
    ("chain of 1 000", "chain", 1_000),
    ("chain of 10 000", "chain", 10_000),
    ("chain of 100 000", "chain", 100_000),
];

/// Compares the decisions, then measures all systems and prints a table.
pub(crate) fn compare(clock: Clock) -> Result<()> {
    foreign_keys::compare()?;
    let workers = &mut Worker::start_rust("references", &SYSTEMS, clock)?;
    print_head("for each object", workers);
    for (label, measurement, number) in ROWS {
        print_row(label, &medians(workers, TURNS, measurement, number)?);
    }
    Ok(())
}

/// Runs the worker of a system.
pub(crate) fn serve(system: &str, clock: Clock) -> Result<()> {
    match system {
        "index" => measure::index::serve(clock),
        "reference" => measure::reference::serve(clock),
        "index, exact" => measure::exact_index::serve(clock),
        "reference, exact" => measure::exact_reference::serve(clock),
        _ => bail!(
            "unknown system `{system}`; there are `{}`",
            SYSTEMS.join("`, `")
        ),
    }
}
