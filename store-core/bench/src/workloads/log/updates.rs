//! Durable updates on the log, beside updates of a plain table in the same server; and the times that a follower adds.

use std::thread;
use std::time::Duration;

use anyhow::Result;
use proposer_postgres::PostgresOptions;
use proposer_testing::{Flow, PostgresServer, Proxy};
use store_core::Store;
use store_service::Commands;
use tokio::runtime::Runtime;

use super::{JOBS, Run, Tables, any_job, connect, create, open, open_with, timed, update};
use crate::table::{print_columns, print_row};
use crate::worker::median;
use crate::workloads::ROUNDS;
use crate::workloads::clients::{Loaded, rate, sharing};

const SYSTEMS: [&str; 5] = [
    "`UPDATE`",
    "transaction",
    "the log",
    "the log, with a follower",
    "the same, with the repair",
];
const TIMES: [&str; 6] = [
    "a round trip to the server",
    "a linearizable read",
    "its lag behind an acknowledgement",
    "a command",
    "the pause after the leader closes",
    "the pause after the leader is lost, with a lease of 5 s",
];
const SAMPLES: usize = 200;

pub(in crate::workloads) fn measure(server: &PostgresServer) -> Result<()> {
    create(server.port())?;
    server.sql(&format!(
        "create table job (id int8 primary key, worker text, note text, runs int8) with (fillfactor = 90);
        insert into job select n, 'worker-' || n % 1000, repeat('x', 64), 0 from generate_series(0, {JOBS} - 1) n;
        create index on job (worker)"
    ));
    server.sql("vacuum analyze job");
    let delayed = Proxy::new(server.port(), Duration::from_millis(2));
    let ports = [
        ("loopback", server.port()),
        ("a round trip of 2 ms", delayed.port()),
    ];

    print_columns("durable updates a second", &SYSTEMS);
    for (network, port) in ports {
        let rounds = (0..ROUNDS).map(|_| {
            (0..SYSTEMS.len())
                .map(|system| rates(system, port))
                .collect()
        });
        let rounds: Vec<Vec<_>> = rounds.collect::<Result<_>>()?;
        for (at, writers) in ["one writer", "64 writers"].into_iter().enumerate() {
            let of = |system: usize| median(rounds.iter().map(|round| round[system][at]).collect());
            print_row(&format!("{network}, {writers}"), &[0, 1, 2, 3, 4].map(of));
        }
    }

    let mut columns = Vec::new();
    for (_, port) in ports {
        columns.push(
            (0..ROUNDS)
                .map(|_| follower_times(port))
                .collect::<Result<Vec<_>>>()?,
        );
    }
    print_columns("ms, on a follower", &ports.map(|(network, _)| network));
    for (row, label) in TIMES.iter().enumerate() {
        let of = |rounds: &Vec<[f64; 6]>| median(rounds.iter().map(|round| round[row]).collect());
        print_row(label, &columns.iter().map(of).collect::<Vec<_>>());
    }
    Ok(())
}

/// Returns the rates of one writer and of 64.
fn rates(system: usize, port: u16) -> Result<[f64; 2]> {
    let mut options = PostgresOptions::default();
    options.repair_window = (system == 4).then_some(Duration::from_mins(1));
    let stores = (1..system.min(3))
        .map(|_| open_with(port, options.clone()))
        .collect::<Result<Vec<_>>>()?;
    let clients: Loaded = match stores.first().cloned() {
        Some(leader) => sharing(move || update(&leader).map(drop)),
        None if system == 0 => blind_updates(port),
        None => transactions(port),
    };
    Ok([rate(&clients, 1)?, rate(&clients, 64)?])
}

fn blind_updates(port: u16) -> Loaded {
    Box::new(move || {
        let mut db = connect(port)?;
        let update = db.prepare("update job set runs = runs + 1 where id = $1")?;
        Ok(Box::new(move || {
            Ok(db.execute(&update, &[&any_job()]).map(drop)?)
        }))
    })
}

/// A program needs these if its own code decides.
fn transactions(port: u16) -> Loaded {
    Box::new(move || {
        let mut db = connect(port)?;
        let select = db.prepare("select runs from job where id = $1 for update")?;
        let update = db.prepare("update job set runs = $2 where id = $1")?;
        Ok(Box::new(move || {
            let (id, mut tx) = (any_job(), db.transaction()?);
            let runs: i64 = tx.query_one(&select, &[&id])?.get(0);
            tx.execute(&update, &[&id, &(runs + 1)])?;
            Ok(tx.commit()?)
        }))
    })
}

/// Returns a figure for each of the [`TIMES`].
fn follower_times(port: u16) -> Result<[f64; 6]> {
    let sample = |time: &mut dyn FnMut() -> Result<f64>| {
        (0..SAMPLES)
            .map(|_| time())
            .collect::<Result<_>>()
            .map(median)
    };
    let (mut db, runtime, leader, follower) =
        (connect(port)?, Runtime::new()?, open(port)?, open(port)?);
    let commands = runtime.block_on(async { [&leader, &follower].map(Commands::<Run>::new) });
    while leader
        .cluster()
        .is_some_and(|it| it.stats().members.len() < 2)
    {
        thread::sleep(Duration::from_millis(10));
    }
    let round_trip = sample(&mut || Ok(timed(|| db.batch_execute(""))?))?;
    let read = sample(&mut || Ok(timed(|| follower.view_latest().wait())?))?;
    let lag = sample(&mut || {
        let version = update(&leader)?;
        Ok(timed(|| follower.wait_for(version).wait())?)
    })?;
    let command = sample(&mut || {
        Ok(timed(|| {
            runtime.block_on(commands[1].send_without_id(&Run(any_job())))
        })?)
    })?;
    let first_write = |store: &Store<Tables>| {
        runtime
            .block_on(store.wait_for_other_term(None))
            .map_err(Into::into)
            .and_then(|_| update(store))
    };
    let closed = timed(|| {
        leader.close();
        first_write(&follower)
    })?;
    follower.close();

    // To the server, a process that is killed looks like this.
    let proxy = Proxy::new(port, Duration::ZERO);
    let (_lost, heir) = (open(proxy.port())?, open(port)?);
    let lost = timed(|| {
        proxy.set(Flow::Refused);
        proxy.cut();
        first_write(&heir)
    })?;
    Ok([round_trip, read, lag, command, closed, lost])
}
