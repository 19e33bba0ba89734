//! Measures the log in PostgreSQL. The server listens on a port of the loopback interface, and shares the processors with its clients.

mod commands;
mod idle;
pub(super) mod pods;
mod updates;
pub(super) mod vacuum;

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use postgres::{Client, NoTls};
use proposer_postgres::{Database, PostgresOptions};
use proposer_testing::{PostgresServer, Proxy};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Store, WriteTx, schema};
use store_service::{ExecuteError, Receipt, TypedCommand};

const SETTINGS: &str = "shared_buffers = 2GB\nmax_wal_size = 4GB";
const JOBS: i64 = 100_000;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Job {
    #[key]
    id: i64,
    meta: Meta,
    #[index]
    worker: String,
    note: String,
    runs: i64,
}

schema! { struct Tables { Job, Receipt } }

#[derive(Serialize, Deserialize)]
struct Run(i64);

impl TypedCommand for Run {
    type Schema = Tables;
    type Reply = ();
    type Error = String;

    fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<(), ExecuteError<String>> {
        tx.modify::<Job>(&self.0, |job| job.runs += 1)?;
        Ok(())
    }
}

/// Runs a measurement on a new server, unless the machine lacks its programs.
pub(super) fn with_server(measure: fn(&PostgresServer) -> Result<()>) -> Result<()> {
    PostgresServer::start(SETTINGS).map_or(Ok(()), |server| {
        server.sql("alter role postgres password 'bench'");
        println!("PostgreSQL {}", server.sql("show server_version"));
        measure(&server)
    })
}

/// The names of two networks, and the server's port on each.
type Networks = [(&'static str, u16); 2];

pub(super) fn measure(server: &PostgresServer) -> Result<()> {
    with_jobs(server, updates::measure)?;
    idle::measure(server.port())
}

pub(super) fn measure_commands(server: &PostgresServer) -> Result<()> {
    with_jobs(server, |networks| commands::measure(server, networks))
}

/// Creates all jobs, in the log and in a plain table, and then measures.
fn with_jobs(server: &PostgresServer, measure: impl FnOnce(Networks) -> Result<()>) -> Result<()> {
    create(server.port())?;
    server.sql(&format!(
        "create table job (id int8 primary key, worker text, note text, runs int8) with (fillfactor = 90);
        insert into job select n, 'worker-' || n % 1000, repeat('x', 64), 0 from generate_series(0, {JOBS} - 1) n;
        create index on job (worker)"
    ));
    server.sql("vacuum analyze job");
    let delayed = Proxy::new(server.port(), Duration::from_millis(2));
    let networks = [
        ("loopback", server.port()),
        ("a round trip of 2 ms", delayed.port()),
    ];
    measure(networks)
}

fn url(port: u16) -> String {
    format!("postgres://postgres:bench@127.0.0.1:{port}/postgres")
}

fn connect(port: u16) -> Result<Client> {
    Ok(Client::connect(&url(port), NoTls)?)
}

/// Starts an instance with default options.
fn open(port: u16) -> Result<Store<Tables>> {
    open_with(port, PostgresOptions::default())
}

fn open_with(port: u16, options: PostgresOptions) -> Result<Store<Tables>> {
    let database = Database::new(&url(port), "jobs")?.options(options);
    Ok(Store::new(database.open())?)
}

/// Creates the log, with all jobs.
fn create(port: u16) -> Result<()> {
    let store = Store::<Tables>::new(Database::new(&url(port), "jobs")?.create())?;
    for first in (0..JOBS).step_by(200) {
        store.update(|tx| (first..first + 200).try_for_each(|id| tx.create(job(id)).map(drop)))?;
    }
    Ok(())
}

fn job(id: i64) -> Job {
    Job {
        id,
        meta: Meta::default(),
        worker: format!("worker-{}", id % 1_000),
        note: "x".repeat(64),
        runs: 0,
    }
}

/// A leader sends notifications only once it knows of its follower.
fn await_each_other(leader: &Store<Tables>) {
    while leader
        .cluster()
        .is_some_and(|it| it.stats().members.len() < 2)
    {
        thread::sleep(Duration::from_millis(10));
    }
}

fn any_job() -> i64 {
    fastrand::i64(0..JOBS)
}

fn update(store: &Store<Tables>) -> Result<store_core::Version> {
    let id = any_job();
    Ok(store
        .update(|tx| tx.modify::<Job>(&id, |job| job.runs += 1))?
        .version)
}

/// Returns the time of some work in milliseconds.
fn timed<T, E>(work: impl FnOnce() -> Result<T, E>) -> Result<f64, E> {
    let began = Instant::now();
    work().map(|_| began.elapsed().as_secs_f64() * 1e3)
}
