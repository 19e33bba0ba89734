//! The start with stowed pods, beside a journal, and a restore that replaces all pods. Each store is a process of its own.

use std::fs;
use std::path::Path;

use anyhow::Result;
use proposer_postgres::Database;
use proposer_testing::PostgresServer;
use store_core::Store;

use super::{timed, url};
use crate::table::{print_columns, print_row};
use crate::worker::median;
use crate::workloads::ROUNDS;
use crate::workloads::life::{INSTANCE, JOURNAL, start};
use crate::workloads::pods::PODS;
use crate::workloads::pods::stowed::StowedPods;

const LOGS: [&str; 2] = [JOURNAL, INSTANCE];
/// With these, a backup has 200 MB.
const MORE_PODS: usize = 55_000;

pub(in crate::workloads) fn measure(server: &PostgresServer) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let (dir, url) = (dir.path(), url(server.port()));
    let create = || Store::<StowedPods>::new(Database::new(&url, "pods")?.create()).map(drop);
    create()?;
    fs::write(dir.join(INSTANCE), &url)?;

    print_columns(
        &format!("a start with {PODS} pods"),
        &["a journal", "PostgreSQL"],
    );
    for log in LOGS {
        start(dir, log)?.ask("load", PODS)?;
    }
    print_starts("after a load and a kill", dir)?;
    for log in LOGS {
        // Otherwise the new instance would wait for the lease of those that were killed.
        server.sql("truncate pods.statehouse_instance");
        start(dir, log)?.ask("compact", 0)?;
    }
    print_starts("from a checkpoint alone", dir)?;

    server.sql("drop schema pods cascade");
    create()?;
    restore(dir)
}

fn print_starts(label: &str, dir: &Path) -> Result<()> {
    let mut figures = [[vec![], vec![]], [vec![], vec![]]];
    for _ in 0..ROUNDS {
        for (at, log) in LOGS.into_iter().enumerate() {
            let mut store = None;
            figures[0][at].push(timed(|| start(dir, log).map(|it| store = Some(it)))? / 1e3);
            figures[1][at].extend(store.map(|mut it| it.ask("peak", 0)).transpose()?);
        }
    }
    for (unit, figures) in ["s", "peak MiB"].into_iter().zip(figures) {
        print_row(&format!("{label}, {unit}"), &figures.map(median));
    }
    Ok(())
}

fn restore(dir: &Path) -> Result<()> {
    let mut both = [start(dir, INSTANCE)?, start(dir, INSTANCE)?];
    both[0].ask("load", MORE_PODS)?;
    both[0].ask("backup", 0)?;
    both[0].ask("replace", 0)?;
    for store in &mut both {
        store.ask("leads", 0)?;
        store.ask("peak", 0)?;
    }
    let megabytes = dir.join("backup").metadata()?.len() / 1_000_000;
    print_columns(
        &format!("a restore of {megabytes} MB that replaces each pod"),
        &["leader", "follower"],
    );
    let leader = timed(|| both[0].ask("restore", 0))? / 1e3;
    let follower = leader + timed(|| both[1].ask("leads", 0))? / 1e3;
    print_row("until it shows the state, s", &[leader, follower]);
    print_row(
        "peak MiB",
        &[both[0].ask("peak", 0)?, both[1].ask("peak", 0)?],
    );
    Ok(())
}
