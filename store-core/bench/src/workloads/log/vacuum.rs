//! Twenty minutes of writes while another client holds a snapshot, so that vacuum can remove nothing.

use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use proposer_testing::PostgresServer;
use store_service::Commands;
use tokio::runtime::Runtime;

use super::{Run, any_job, connect, create, open, timed, update};
use crate::table::{print_columns, print_row};
use crate::transactions::VALID;
use crate::worker::median;

const MINUTES: usize = 20;
const TABLES: [&str; 5] = ["head", "log", "checkpoint", "instance", "mail"];
/// The intervals of the updates on the leader, and of the commands through a follower.
const UPDATE_EVERY: Duration = Duration::from_millis(2);
const COMMAND_EVERY: Duration = Duration::from_millis(20);

pub(in crate::workloads) fn measure(server: &PostgresServer) -> Result<()> {
    let (port, runtime) = (server.port(), Runtime::new()?);
    create(port)?;
    let stores = [open(port)?, open(port)?, open(port)?];
    let commands = runtime.block_on(async { stores.each_ref().map(Commands::<Run>::new) });
    let print = |label: &str, times: [f64; 2]| {
        let size = |table| {
            server.sql(&format!(
                "select pg_total_relation_size('jobs.statehouse_{table}') / 1e6"
            ))
        };
        let sizes = TABLES.map(|table| size(table).parse().expect(VALID));
        print_row(label, &[&sizes[..], &times].concat());
    };
    let minute = || {
        thread::scope(|scope| {
            let updates =
                scope.spawn(|| for_a_minute(UPDATE_EVERY, || update(&stores[0]).map(drop)));
            let send = || {
                Ok(runtime
                    .block_on(commands[1].send_without_id(&Run(any_job())))
                    .map(drop)?)
            };
            let command = for_a_minute(COMMAND_EVERY, send)?;
            anyhow::Ok([updates.join().expect(VALID)?, command])
        })
    };

    print_columns(
        "MB of each table",
        &[&TABLES[..], &["an update, ms", "a command, ms"]].concat(),
    );
    let mut other = connect(port)?;
    other.batch_execute("begin isolation level repeatable read; select 1")?;
    for count in 1..=MINUTES {
        let times = minute()?;
        if [1, MINUTES / 2, MINUTES].contains(&count) {
            print(&format!("after minute {count} of the snapshot"), times);
        }
    }
    other.batch_execute("commit")?;
    other.batch_execute("vacuum")?;
    print("a minute after a vacuum", minute()?);
    Ok(())
}

/// Returns the median time of the calls.
fn for_a_minute(interval: Duration, call: impl Fn() -> Result<()>) -> Result<f64> {
    let (mut times, mut next) = (Vec::new(), Instant::now());
    let end = next + Duration::from_mins(1);
    while Instant::now() < end {
        times.push(timed(&call)?);
        next += interval;
        thread::sleep(next.saturating_duration_since(Instant::now()));
    }
    Ok(median(times))
}
