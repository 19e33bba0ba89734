//! Durable updates on the log, beside updates of a plain table in the same server; and the times that a follower adds.

use std::time::Duration;

use anyhow::{Result, ensure};
use proposer_postgres::{Database, PostgresOptions};
use proposer_testing::{Flow, Proxy};
use store_core::Store;
use store_service::Commands;
use tokio::runtime::Runtime;

use super::{
    Networks, Run, Tables, any_job, await_each_other, connect, open, open_with, timed, update, url,
};
use crate::table::{print_columns, print_row};
use crate::worker::median;
use crate::workloads::ROUNDS;
use crate::workloads::clients::{Loaded, rate, sharing};

const SYSTEMS: [&str; 5] = [
    "`UPDATE`",
    "transaction",
    "the log",
    "the log, with a follower",
    "the same, without the repair",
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
const ROW_BYTES: usize = 220;

pub(super) fn measure(ports: Networks) -> Result<()> {
    print_columns("durable updates a second", &SYSTEMS);
    let mut bare = Vec::new();
    for (network, port) in ports {
        let mut rounds = Vec::new();
        let mut appends = Vec::new();
        for _ in 0..ROUNDS {
            let round = (0..SYSTEMS.len()).map(|system| rates(system, port));
            rounds.push(round.collect::<Result<Vec<_>>>()?);
            appends.push(rate(&bare_appends(port), 1)?);
        }
        let of =
            |system: usize, at: usize| median(rounds.iter().map(|it| it[system][at]).collect());
        for (at, writers) in ["one writer", "64 writers"].into_iter().enumerate() {
            print_row(
                &format!("{network}, {writers}"),
                &[0, 1, 2, 3, 4].map(|it| of(it, at)),
            );
        }
        bare.push((network, median(appends), of(2, 0)));
    }
    print_columns(
        "one writer, a second",
        &["the bare statement", "the log", "its ratio"],
    );
    for (network, statement, log) in bare {
        print_row(network, &[statement, log, log / statement]);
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
    options.repair_window.take_if(|_| system == 4);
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

/// The log's own statement, with a row of the same size, is the most that one writer can reach.
fn bare_appends(port: u16) -> Loaded {
    Box::new(move || {
        let mut db = connect(port)?;
        db.batch_execute("drop schema if exists bare cascade")?;
        Store::<Tables>::new(Database::new(&url(port), "bare")?.create())?.close();
        let last = db.query_one(
            "select term, seq, stamp from bare.statehouse_head, bare.statehouse_log order by seq desc limit 1",
            &[],
        )?;
        let (term, mut seq, stamp): (i64, i64, i64) = (last.get(0), last.get(1), last.get(2));
        let append = db.prepare(
            "select bare.statehouse_append('bare', true, $1, $2, $3, $2, $3, $3, 0, true, $4)",
        )?;
        let data = vec![7_u8; ROW_BYTES];
        Ok(Box::new(move || {
            seq += 1;
            let is_appended: bool = db.query_one(&append, &[&term, &stamp, &seq, &data])?.get(0);
            ensure!(is_appended, "the log refuses a row");
            Ok(())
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
    await_each_other(&leader);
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
