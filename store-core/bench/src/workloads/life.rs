//! Measures the memory of stowed pods at each event of a store's life. Each journal and each member is a [process](member).

pub(super) mod member;

use std::env;
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use anyhow::Result;
use proposer_raft::Authority;

use super::ROUNDS;
use super::pods::PODS;
use crate::clock::float;
use crate::table::{print_columns, print_row};
use crate::worker::{Worker, median};

pub(super) const JOURNAL: &str = "journal";
/// An instance on the database whose URL is in the file of this name.
pub(super) const INSTANCE: &str = "instance";
const MEMBERS: [&str; 3] = ["1", "2", "3"];
/// What the guide "Memory" allows for 1 GiB and a factor of 1.15.
const QUOTA_MIB: usize = 165;
const STALLED_WATCHERS: usize = 100;

pub(super) fn measure() -> Result<()> {
    let sizes = [PODS, 10 * PODS];
    let columns = sizes.into_iter().map(journal).collect::<Result<Vec<_>>>()?;
    let titles = sizes.map(|pods| format!("{pods} pods"));
    print_columns("a journal", &titles.each_ref().map(String::as_str));
    for (row, label) in ["loaded, MiB", "a start, s", "its peak, MiB"]
        .iter()
        .enumerate()
    {
        let figures: Vec<_> = columns.iter().map(|it| it[row]).collect();
        print_row(label, &figures);
    }
    members(tempfile::tempdir()?.path())
}

/// Starts a process with the recommended setting of glibc, and waits for its store.
pub(super) fn start(dir: &Path, role: &'static str) -> Result<Worker> {
    let mut command = Command::new(env::current_exe()?);
    command.args(["life-worker", role]).current_dir(dir);
    let mut worker = Worker::spawn(command.env("MALLOC_ARENA_MAX", "2"), role)?;
    worker.ask("size", 0)?;
    Ok(worker)
}

fn journal(pods: usize) -> Result<[f64; 3]> {
    let dir = tempfile::tempdir()?;
    let mut store = start(dir.path(), JOURNAL)?;
    store.ask("load", pods)?;
    let loaded = store.ask("memory", 0)?;
    // So that both sizes start from a checkpoint alone.
    store.ask("compact", 0)?;
    drop(store);
    let (mut times, mut peaks) = (Vec::new(), Vec::new());
    for _ in 0..ROUNDS {
        let began = Instant::now();
        let mut store = start(dir.path(), JOURNAL)?;
        times.push(began.elapsed().as_secs_f64());
        peaks.push(store.ask("peak", 0)?);
    }
    Ok([loaded, median(times), median(peaks)])
}

fn members(dir: &Path) -> Result<()> {
    let authority = Authority::open(dir.join("authority.key"))?;
    for id in MEMBERS {
        authority.certify(dir.join(id))?;
    }
    let start = |id| -> Result<Worker> {
        let mut member = start(dir, id)?;
        member.ask("quota", QUOTA_MIB)?;
        Ok(member)
    };
    let mut all = MEMBERS.map(start).into_iter().collect::<Result<Vec<_>>>()?;
    while all[0].ask("leads", 0)? == 0.0 {
        all.rotate_left(1);
    }
    let stall = |all: &mut [Worker]| {
        let mut members = all.iter_mut();
        members.try_for_each(|member| member.ask("stall", STALLED_WATCHERS).map(drop))
    };

    let pods = all[0].ask("load", 2 * PODS)?;
    let title = format!(
        "peak MiB, with {pods} pods of {:.0} MiB",
        all[0].ask("size", 0)?
    );
    print_columns(&title, &["leader", "follower", "other follower"]);
    print_peaks("the load", &mut all)?;
    all[0].ask("backup", 0)?;

    let away = all.remove(2).system;
    stall(&mut all)?;
    all[0].ask("update", 2 * PODS)?;
    print_peaks("updates, with stalled watchers", &mut all)?;

    all[0].ask("compact", 0)?;
    all.push(start(away)?);
    all[2].ask("leads", 0)?;
    let restarted = all.remove(1).system;
    all.insert(1, start(restarted)?);
    print_peaks("a restart, and a catch-up", &mut all)?;

    stall(&mut all)?;
    all[0].ask("update", PODS / 2)?;
    all[0].ask("restore", 0)?;
    print_peaks("a restore that changes each pod", &mut all)?;

    all[0].ask("replace", 0)?;
    stall(&mut all)?;
    all[0].ask("update", PODS / 2)?;
    all[0].ask("restore", 0)?;
    print_peaks("a restore that replaces each pod by another", &mut all)
}

/// Prints the peak of each member since the last row, once it has caught up.
fn print_peaks(label: &str, members: &mut [Worker]) -> Result<()> {
    let mut peaks = [f64::NAN; 3];
    for (member, peak) in members.iter_mut().zip(&mut peaks) {
        member.ask("leads", 0)?;
        *peak = member.ask("peak", 0)?;
    }
    print_row(label, &peaks);
    Ok(())
}

fn mib(bytes: usize) -> f64 {
    float(bytes) / f64::from(1 << 20)
}
