//! Measures the store on a log on disk: beside other durable stores, and beside itself at another size. Fails if it misses a goal.
//!
//! The systems run one after the other, because each has work in the background.

mod measure;
mod systems;

use std::path::PathBuf;
use std::{env, fs, process};

use anyhow::{Context as _, Result, bail, ensure};

use crate::clock::Clock;
use crate::table::{print_columns, print_row};
use crate::worker::{Worker, medians};

pub(crate) use measure::serve;

const PEERS: [&str; 4] = ["journal", "SQLite", "redb", "fjall"];
const PEERS_OBJECTS: usize = 1_000_000;
const SIZES: [usize; 2] = [200_000, 2_000_000];

/// The label of each row, and its request to a worker. The worker is killed before the last row.
const ROWS: [(&str, &str); 9] = [
    ("load, 1 000 in a transaction, us an object", "load"),
    ("updates a second, one writer", "one"),
    ("updates a second, 64 writers", "many"),
    ("their 99.9th percentile, ms", "tail"),
    ("the slowest of them, ms", "slowest"),
    ("bytes written for each", "written"),
    ("peak memory, bytes an object", "memory"),
    ("disk, bytes an object", "disk"),
    ("start after a kill, ms", "start"),
];

/// The figures of one system at one size, in the order of [`ROWS`].
struct Column(Vec<f64>);

impl Column {
    fn measure(system: &'static str, objects: usize) -> Result<Self> {
        let dir = directory(process::id());
        fs::create_dir(&dir).with_context(|| format!("failed to create {}", dir.display()))?;
        let (before_kill, after_kill) = ROWS.split_at(ROWS.len() - 1);
        let mut figures = Vec::new();
        let measured = [before_kill, after_kill].iter().try_for_each(|rows| {
            let worker = &mut Worker::start_rust("durable-worker", &[system], Clock::Wall)?;
            for (_, request) in *rows {
                figures.extend(medians(worker, 1, request, objects)?);
            }
            anyhow::Ok(())
        });
        fs::remove_dir_all(&dir)?;
        measured.map(|()| Self(figures))
    }

    fn get(&self, request: &str) -> f64 {
        let row = ROWS.iter().position(|(_, name)| *name == request);
        self.0[row.expect("a row because goals name only those")]
    }
}

/// Runs the mode that the arguments select.
pub(crate) fn compare(arguments: &[&str]) -> Result<()> {
    match arguments {
        [] | ["peers"] => peers(),
        ["growth", sizes @ ..] => growth("journal", sizes, 1_000.0),
        ["raft", sizes @ ..] => growth("members", sizes, 3_600.0),
        _ => bail!(
            "usage: cargo xtask bench durable [peers | growth [SMALL LARGE] | raft [SMALL LARGE]]"
        ),
    }
}

fn peers() -> Result<()> {
    let columns = PEERS
        .iter()
        .map(|system| Column::measure(system, PEERS_OBJECTS));
    let columns = columns.collect::<Result<Vec<_>>>()?;
    print("a million objects", &PEERS, &columns);
    let rates = columns[1..].iter().map(|peer| peer.get("many"));
    let (one, many) = (columns[0].get("one"), columns[0].get("many"));
    check(&[
        (
            "one writer, SQLite's rate to ours",
            columns[1].get("one") / one,
            1.0,
        ),
        (
            "64 writers, the best peer's rate to ours",
            rates.fold(0.0, f64::max) / many,
            0.125,
        ),
    ])
}

fn growth(system: &'static str, sizes: &[&str], written_max: f64) -> Result<()> {
    let size = |text: &str| {
        let size = text.parse().ok().filter(|size| *size > 0);
        size.with_context(|| format!("`{text}` is not a positive number of objects"))
    };
    let sizes = match sizes {
        [] => SIZES,
        [small, large] => [size(small)?, size(large)?],
        _ => bail!("give two numbers of objects, or none"),
    };
    let columns = [
        Column::measure(system, sizes[0])?,
        Column::measure(system, sizes[1])?,
    ];
    let heads = sizes.map(|size| format!("{size} objects"));
    print(system, &[&heads[0], &heads[1]], &columns);
    let [small, large] = &columns;
    let worst = |request| small.get(request).max(large.get(request));
    check(&[
        ("bytes written for an update", worst("written"), written_max),
        ("the slowest write, ms", worst("slowest"), 500.0),
        (
            "64 writers, the small store's rate to the large one's",
            small.get("many") / large.get("many"),
            1.25,
        ),
    ])
}

fn print(title: &str, heads: &[&str], columns: &[Column]) {
    print_columns(title, heads);
    for (label, request) in ROWS {
        let figures: Vec<_> = columns.iter().map(|column| column.get(request)).collect();
        print_row(label, &figures);
    }
}

/// Prints each goal, which has a name, a figure and a maximum. Fails if one is missed.
fn check(goals: &[(&str, f64, f64)]) -> Result<()> {
    println!();
    for (name, figure, max) in goals {
        println!("{name}: {figure:.3}; the goal is at most {max}");
    }
    ensure!(
        goals.iter().all(|(_, figure, max)| figure <= max),
        "a goal is missed"
    );
    Ok(())
}

/// Returns the directory for the workers of a process.
fn directory(process: u32) -> PathBuf {
    env::temp_dir().join(format!("store-bench-{process}"))
}
