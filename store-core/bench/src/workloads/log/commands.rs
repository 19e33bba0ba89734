//! Commands with an ID through each instance, beside the transaction with which a stateless service does the same.

use std::sync::Arc;

use anyhow::{Result, anyhow};
use proposer_testing::PostgresServer;
use statehouse::client::Client;
use statehouse::inspect::command_route;
use store_service::{Commands, RequestId};
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

use super::{Networks, Run, any_job, await_each_other, connect, open};
use crate::table::{print_columns, print_row};
use crate::worker::median;
use crate::workloads::ROUNDS;
use crate::workloads::clients::{Loaded, rate, sharing};

const CLIENTS: [usize; 3] = [1, 8, 64];

pub(super) fn measure(server: &PostgresServer, networks: Networks) -> Result<()> {
    server.sql("create table request (id text primary key, reply bytea)");
    let columns = [
        "the transaction",
        "at the leader",
        "through a follower",
        "a client with both URLs",
        "its ratio",
    ];
    print_columns("commands with an ID, a second", &columns);
    for (network, port) in networks {
        let rounds = (0..ROUNDS).map(|_| round(port));
        let rounds = rounds.collect::<Result<Vec<_>>>()?;
        for (at, clients) in CLIENTS.into_iter().enumerate() {
            let [plain, leader, follower, client] =
                [0, 1, 2, 3].map(|system| median(rounds.iter().map(|it| it[system][at]).collect()));
            let noun = if clients == 1 { "client" } else { "clients" };
            let figures = [plain, leader, follower, client, client / plain];
            print_row(&format!("{network}, {clients} {noun}"), &figures);
        }
    }
    Ok(())
}

/// Returns the rates of each system for each number of clients.
fn round(port: u16) -> Result<[Vec<f64>; 4]> {
    let rates = |system: Loaded| -> Result<Vec<_>> {
        CLIENTS.iter().map(|it| rate(&system, *it)).collect()
    };
    let plain = rates(transactions(port))?;
    let runtime = Arc::new(Runtime::new()?);
    let stores = [open(port)?, open(port)?];
    await_each_other(&stores[0]);
    let [leader, follower] =
        runtime.block_on(async { stores.each_ref().map(Commands::<Run>::new) });
    let through = |commands: &Commands<Run>| {
        let (runtime, commands) = (Arc::clone(&runtime), commands.clone());
        rates(sharing(move || {
            runtime.block_on(commands.send(&RequestId::random(), &Run(any_job())))?;
            Ok(())
        }))
    };
    let urls = [serve(&runtime, &leader)?, serve(&runtime, &follower)?];
    let (at_leader, at_follower) = (through(&leader)?, through(&follower)?);
    // Each client begins at a random URL.
    let clients = rates(Box::new(move || {
        let (runtime, client) = (Arc::clone(&runtime), Client::new(&urls)?);
        Ok(Box::new(move || {
            runtime
                .block_on(client.send(&RequestId::random(), &Run(any_job())))
                .map_err(|error| anyhow!("{error}"))?;
            Ok(())
        }))
    }))?;
    Ok([plain, at_leader, at_follower, clients])
}

/// Serves the commands of an instance over HTTP, and returns its URL.
fn serve(runtime: &Runtime, commands: &Commands<Run>) -> Result<String> {
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0"))?;
    let (url, routes) = (
        format!("http://{}", listener.local_addr()?),
        command_route(commands.clone()),
    );
    runtime.spawn(async { axum::serve(listener, routes).await });
    Ok(url)
}

/// It takes four round trips. The first statement records the ID, and locks the row.
fn transactions(port: u16) -> Loaded {
    Box::new(move || {
        let mut db = connect(port)?;
        let select = db.prepare(
            "with noted as (insert into request values ($2, '') on conflict do nothing returning 1)
            select runs from job, noted where id = $1 for update of job",
        )?;
        let update = db.prepare("update job set runs = $2 where id = $1")?;
        Ok(Box::new(move || {
            let (id, mut tx) = (any_job(), db.transaction()?);
            let request = RequestId::random();
            let runs: i64 = tx.query_one(&select, &[&id, &request.as_str()])?.get(0);
            tx.execute(&update, &[&id, &(runs + 1)])?;
            Ok(tx.commit()?)
        }))
    })
}
