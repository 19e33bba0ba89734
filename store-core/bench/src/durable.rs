//! Measures the store on a log on disk: beside other durable stores, and beside itself at another size.
//!
//! The systems run one after the other, because each has work in the background.

mod measure;
mod programs;
mod systems;

use std::path::Path;
use std::{env, fs, process};

use anyhow::{Context as _, Result, bail};

use self::programs::Program;
use crate::clock::float;
use crate::table::{print_columns, print_row};
use crate::transactions::VALID;
use crate::worker::median;

pub(crate) use measure::serve;

/// `tasks` is the journal with tokio tasks as writers.
const SYSTEMS: [&str; 7] = [
    "journal",
    "RocksDB",
    "tasks",
    "Tarantool",
    "SQLite",
    "redb",
    "fjall",
];
const PEERS_OBJECTS: usize = 1_000_000;
const PEERS_ROUNDS: usize = 3;
const SIZES: [usize; 2] = [200_000, 2_000_000];

const ROWS: [&str; 9] = [
    "load, 1 000 in a transaction, us an object",
    "updates a second, one writer",
    "updates a second, 64 writers",
    "their 99.9th percentile, ms",
    "the slowest of them, ms",
    "bytes written for each",
    "peak memory, bytes an object",
    "disk, bytes an object",
    "start after a kill, ms",
];

/// The figures of one run of one system.
type Figures = [f64; ROWS.len()];

/// Runs the mode that the arguments select.
pub(crate) fn compare(arguments: &[&str]) -> Result<()> {
    match arguments {
        [] | ["peers"] => peers(&SYSTEMS),
        ["peers", names @ ..] => peers(names),
        ["growth", sizes @ ..] => growth("journal", sizes),
        ["raft", sizes @ ..] => growth("members", sizes),
        _ => bail!(
            "usage: cargo xtask bench durable [peers [SYSTEM...] | growth [SMALL LARGE] | raft [SMALL LARGE]]"
        ),
    }
}

fn peers(names: &[&str]) -> Result<()> {
    let mut programs = Vec::new();
    for name in names {
        let system = SYSTEMS
            .into_iter()
            .find(|system| system.eq_ignore_ascii_case(name));
        let system =
            system.with_context(|| format!("`{name}` is none of {}", SYSTEMS.join(", ")))?;
        match Program::of(system) {
            Ok(program) => programs.push(program),
            Err(error) => eprintln!("skipping {system}: {error:#}"),
        }
    }
    let mut columns = vec![Vec::new(); programs.len()];
    for round in 1..=PEERS_ROUNDS {
        for (program, runs) in programs.iter().zip(&mut columns) {
            let figures = run(program, PEERS_OBJECTS)?;
            eprintln!(
                "round {round} of {PEERS_ROUNDS}, {}: {figures:.0?}",
                program.system
            );
            runs.push(figures);
        }
    }
    let heads: Vec<_> = programs.iter().map(|program| program.system).collect();
    print("a million objects", &heads, &columns);
    Ok(())
}

fn growth(system: &'static str, sizes: &[&str]) -> Result<()> {
    let size = |text: &str| {
        let size = text.parse().ok().filter(|size| *size > 0);
        size.with_context(|| format!("`{text}` is not a positive number of objects"))
    };
    let sizes = match sizes {
        [] => SIZES,
        [small, large] => [size(small)?, size(large)?],
        _ => bail!("give two numbers of objects, or none"),
    };
    let program = Program::of(system)?;
    let columns = [
        vec![run(&program, sizes[0])?],
        vec![run(&program, sizes[1])?],
    ];
    let heads = sizes.map(|size| format!("{size} objects"));
    print(system, &[&heads[0], &heads[1]], &columns);
    Ok(())
}

fn run(program: &Program, objects: usize) -> Result<Figures> {
    let dir = env::temp_dir().join(format!("store-bench-{}", process::id()));
    fs::create_dir(&dir).with_context(|| format!("failed to create {}", dir.display()))?;
    let figures = run_in(&dir, program, objects);
    fs::remove_dir_all(&dir)?;
    figures.with_context(|| format!("failed to measure {}", program.system))
}

fn run_in(dir: &Path, program: &Program, objects: usize) -> Result<Figures> {
    let mut worker = program.start(dir)?;
    let (load, one) = (worker.ask("load", objects)?, worker.ask("one", objects)?);
    let before = worker.figure("io", "wchar:")?;
    let many = worker.ask("many", objects)?;
    let written = (worker.figure("io", "wchar:")? - before) / worker.ask("updates", objects)?;
    let (tail, slowest) = (
        worker.ask("tail", objects)?,
        worker.ask("slowest", objects)?,
    );
    let memory = worker.figure("status", "VmHWM:")? * 1_024.0 / float(objects);
    // Kills it.
    drop(worker);
    let disk = float(size(dir)) / float(objects);
    let start = program.start(dir)?.ask("start", objects)?;
    Ok([load, one, many, tail, slowest, written, memory, disk, start])
}

/// Prints the medians of each column's runs.
fn print(title: &str, heads: &[&str], columns: &[Vec<Figures>]) {
    print_columns(title, heads);
    for (row, label) in ROWS.iter().enumerate() {
        let of = |runs: &Vec<Figures>| median(runs.iter().map(|run| run[row]).collect());
        print_row(label, &columns.iter().map(of).collect::<Vec<_>>());
    }
}

/// Returns the size of a file or directory in bytes.
fn size(path: &Path) -> usize {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().map(|entry| size(&entry.path())).sum(),
        Err(_) => path
            .metadata()
            .map_or(0, |file| file.len().try_into().expect(VALID)),
    }
}
