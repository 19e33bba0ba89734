//! Measures everyday queries, and durable writes to other people's schemas, beside `SQLite` and `PostgreSQL`.
//!
//! The systems run one after the other, because each has work in the background.

mod clients;
mod life;
mod log;
mod orders;
mod pods;
mod postgresql;
mod queries;

use std::env;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::{Context as _, Result, bail};
use proposer_journal::{Journal, JournalOptions};
use rusqlite::Connection;
use store_core::{Schema, Store};

use self::clients::{Loaded, rate};
pub(crate) use self::life::member::serve as serve_life;
use self::postgresql::Server;
use crate::table::{print_columns, print_row};
use crate::worker::{self, Worker, median};

const ROUNDS: usize = 3;
const WRITERS: [usize; 3] = [1, 8, 64];
const ROWS: [&str; 7] = [
    "transactions a second, one writer",
    "the same, 8 writers",
    "the same, 64 writers",
    "reads of a whole typed object a second, one reader",
    "memory after the load, MiB",
    "peak memory, MiB",
    "a start after a kill, s",
];
/// The systems whose start is measured. The peers do not load their data at a start.
const STARTED_AGAIN: [(&str, &str); 3] =
    [("pods", "checked"), ("pods", "exact"), ("pods", "stowed")];
const POSTGRESQL: &str = "PostgreSQL";
/// The peers with a column for the status, which is the layout of `stowed`.
const SQLITE_STATUS: &str = "SQLite, status";
const POSTGRESQL_STATUS: &str = "PostgreSQL, status";

/// Runs the named workloads, or all of them.
pub(crate) fn compare(names: &[&str]) -> Result<()> {
    // The last one takes twenty minutes, so it runs only by its name.
    let all = [
        "queries",
        "pods",
        "orders",
        "life",
        "log",
        "log-commands",
        "log-pods",
        "log-vacuum",
    ];
    if let Some(name) = names.iter().find(|name| !all.contains(name)) {
        bail!("`{name}` is none of {}", all.join(", "));
    }
    println!("SQLite {}", rusqlite::version());
    for name in if names.is_empty() {
        &all[..all.len() - 1]
    } else {
        names
    } {
        match *name {
            "queries" => queries::compare()?,
            "life" => life::measure()?,
            "log" => log::with_server(log::measure)?,
            "log-commands" => log::with_server(log::measure_commands)?,
            "log-pods" => log::with_server(log::pods::measure)?,
            "log-vacuum" => log::with_server(log::vacuum::measure)?,
            "pods" => compare_writes(
                name,
                &[
                    "checked",
                    "exact",
                    "SQLite",
                    POSTGRESQL,
                    "stowed",
                    SQLITE_STATUS,
                    POSTGRESQL_STATUS,
                ],
            )?,
            _ => compare_writes(name, &["checked", "SQLite", POSTGRESQL])?,
        }
    }
    Ok(())
}

fn compare_writes(workload: &str, systems: &[&'static str]) -> Result<()> {
    let mut systems = systems.to_vec();
    match postgresql::version() {
        Ok(version) => println!("{version}"),
        Err(error) => {
            eprintln!("skipping {POSTGRESQL}: {error:#}");
            systems.retain(|system| !needs_server(system));
        }
    }
    let mut columns = vec![Vec::new(); systems.len()];
    for round in 1..=ROUNDS {
        for (system, runs) in systems.iter().zip(&mut columns) {
            let figures = run(workload, system);
            let figures = figures.with_context(|| format!("failed to measure {system}"))?;
            eprintln!("round {round} of {ROUNDS}, {system}: {figures:.2?}");
            runs.push(figures);
        }
    }
    print_columns(workload, &systems);
    for (row, label) in ROWS.iter().enumerate() {
        let of = |runs: &Vec<Vec<f64>>| median(runs.iter().map(|run| run[row]).collect());
        print_row(label, &columns.iter().map(of).collect::<Vec<_>>());
    }
    Ok(())
}

fn needs_server(system: &str) -> bool {
    [POSTGRESQL, POSTGRESQL_STATUS].contains(&system)
}

/// Returns a figure for each of the [`ROWS`].
fn run(workload: &str, system: &'static str) -> Result<Vec<f64>> {
    let dir = tempfile::tempdir()?;
    let server = needs_server(system).then(|| Server::start(dir.path()));
    let server = server.transpose()?;
    let mut command = Command::new(env::current_exe()?);
    command.args(["workloads-worker", workload, system]);
    command.arg(dir.path());
    let mut worker = Worker::spawn(&mut command, system)?;
    let loaded = worker.ask("memory", 0)?;
    let rates = WRITERS.map(|writers| worker.ask("write", writers));
    let mut figures = rates.into_iter().collect::<Result<Vec<_>>>()?;
    figures.push(worker.ask("read", 1)?);
    let peak = worker.figure("status", "VmHWM:")? / 1_024.0;
    // The worker is only a client of that server.
    figures.extend(server.as_ref().map_or([loaded, peak], |_| [f64::NAN; 2]));
    drop(worker);
    let began = Instant::now();
    if STARTED_AGAIN.contains(&(workload, system)) {
        let mut worker = Worker::spawn(&mut command, system)?;
        worker.ask("memory", 0)?;
        figures.push(began.elapsed().as_secs_f64());
    }
    figures.resize(ROWS.len(), f64::NAN);
    Ok(figures)
}

/// Loads a system, and answers requests.
pub(crate) fn serve(workload: &str, system: &str, dir: &Path) -> Result<()> {
    let (writers, readers): (Loaded, Option<Loaded>) = match (workload, system) {
        ("pods", "checked") => pods::whole::checked(dir)?,
        ("pods", "exact") => pods::whole::exact(dir)?,
        ("pods", "stowed") => pods::stowed::clients(dir)?,
        ("pods", "SQLite") => pods::sql::sqlite(dir, &pods::sql::WHOLE)?,
        ("pods", SQLITE_STATUS) => pods::sql::sqlite(dir, &pods::sql::STATUS)?,
        ("pods", POSTGRESQL) => pods::sql::postgresql(dir, &pods::sql::WHOLE)?,
        ("pods", POSTGRESQL_STATUS) => pods::sql::postgresql(dir, &pods::sql::STATUS)?,
        ("orders", "checked") => (orders::ours::load(dir)?, None),
        ("orders", "SQLite") => (orders::sql::sqlite(dir)?, None),
        ("orders", POSTGRESQL) => (orders::sql::postgresql(dir)?, None),
        _ => bail!("`{workload}` has no system `{system}`"),
    };
    worker::serve(|request, clients| match request {
        "memory" => Ok(worker::resident_bytes()? / f64::from(1 << 20)),
        "write" => rate(&writers, clients),
        "read" => (readers.as_ref()).map_or(Ok(f64::NAN), |readers| rate(readers, clients)),
        _ => bail!("unknown measurement `{request}`"),
    })
}

/// Opens a store on a journal, with default options.
fn open_store<S: Schema>(dir: &Path) -> Result<Store<S>> {
    Ok(Store::new(Journal::open_or_create(
        dir,
        JournalOptions::default(),
    )?)?)
}

/// Opens a database that flushes each commit, and whose cache holds all of it.
fn open_sqlite(dir: &Path) -> Result<Connection> {
    let db = Connection::open(dir.join("db"))?;
    db.execute_batch(
        "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA cache_size = -2000000",
    )?;
    db.set_prepared_statement_cache_capacity(64);
    Ok(db)
}
