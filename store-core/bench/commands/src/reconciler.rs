//! Measures what a run costs while many other keys wait for their retry.

use std::cell::Cell;
use std::future::ready;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use proposer::Loopback;
use store_core::{Query, Store};
use store_service::{Next, Reconciler};
use tokio::sync::Notify;

use crate::ours::{Row, Tables};

/// Number of further keys, which are always due.
const DUE: u32 = 100;
const RUNS: u32 = 500_000;
const HOUR: Duration = Duration::from_secs(3_600);

pub async fn measure() -> Result<()> {
    println!("| failing keys | first pass | one run of a due key |\n|---|---|---|");
    for failing in [1_000, 100_000, 1_000_000] {
        let store = Store::<Tables>::new(Loopback::new())?;
        for key in 0..DUE + failing {
            store.update(|tx| {
                tx.create(Row {
                    key,
                    ..Row::default()
                })
            })?;
        }
        let (began, runs, pass, done) = (
            Instant::now(),
            Cell::new(0_u32),
            Cell::new(Duration::ZERO),
            Notify::new(),
        );
        let reconciler = Reconciler::new(&store, Query::<Row>::all()).backoff(HOUR, HOUR);
        let running = reconciler.run(|item| {
            runs.set(runs.get() + 1);
            match runs.get().checked_sub(DUE + failing) {
                Some(0) => pass.set(began.elapsed()),
                Some(RUNS) => done.notify_one(),
                _ => {}
            }
            ready(if item.object.key < DUE {
                Ok(Next::After(Duration::ZERO))
            } else {
                Err("failing".into())
            })
        });
        tokio::pin!(running);
        tokio::select! {
            end = &mut running => bail!(end),
            () = done.notified() => {}
        }
        println!(
            "| {failing} | {:.1?} | {:.1?} |",
            pass.get(),
            (began.elapsed() - pass.get()) / RUNS
        );
    }
    Ok(())
}
