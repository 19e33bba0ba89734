//! Many submitters and one disk: group commit, compared with one flush per transaction on the same disk.
//!
//! The submitters are first threads, then tasks, because waiting costs them differently.

use std::fs::{self, File};
use std::io::Write as _;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result};
use proposer::{Journal, JournalOptions};
use serde::Serialize;

use crate::effort::{float, median, nanoseconds_each, percentile};
use crate::pipeline::cluster::{Cluster, Payload};
use crate::pipeline::submitters::{self, SUBMITTERS};

/// Size of a separately measured flush, in bytes: one page, about as much as a transaction.
const PAGE: usize = 4_096;

/// Number of turns. The measurements take turns, so that other load on the disk affects all of them.
const TURNS: usize = 3;

/// Times are in nanoseconds.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Group {
    /// Time to append a page to a file and flush it.
    pub(crate) flush_p50: f64,
    pub(crate) flush_p99: f64,
    pub(crate) flush_mean: f64,
    /// Transactions per second of one submitter, with one flush for each.
    pub(crate) alone_a_second: f64,
    pub(crate) threads: Many,
    pub(crate) tasks: Many,
}

/// Results of many submitters together.
#[derive(Clone, Copy, Debug, Serialize)]
pub(crate) struct Many {
    /// Transactions per second.
    pub(crate) a_second: f64,
    /// Average number of transactions per flush.
    pub(crate) a_flush: f64,
    pub(crate) p50: f64,
    pub(crate) p99: f64,
    /// Average time between two flushes of the journal.
    pub(crate) flush: f64,
}

pub(super) fn measure(disk: &Path, seconds: f64) -> Result<Group> {
    let turn = Duration::from_secs_f64(seconds / float(TURNS));
    let dir = fs::create_dir_all(disk)
        .and_then(|()| tempfile::tempdir_in(disk))
        .with_context(|| format!("failed to create a directory in {}", disk.display()))?;
    let journal = Journal::open(dir.path().join("log"), JournalOptions::default())
        .context("failed to open the journal")?;
    let journal = Arc::new(journal);
    let cluster = Arc::new(Cluster::open(Arc::clone(&journal))?);
    let (mut flushes, mut alone) = (Vec::new(), Vec::new());
    let (mut of_threads, mut of_tasks) = (Turns::default(), Turns::default());
    for _ in 0..TURNS {
        flushes.extend(flush(&dir.path().join("page"), turn / 4)?);
        let one = submitters::threads(&cluster, 1, turn);
        alone.push(float(one.len()) / turn.as_secs_f64());
        of_threads.add(&journal, turn, || {
            Ok(submitters::threads(&cluster, SUBMITTERS, turn))
        })?;
        of_tasks.add(&journal, turn, || {
            submitters::tasks(&cluster, SUBMITTERS, turn)
        })?;
    }
    flushes.sort_unstable();
    let sum: Duration = flushes.iter().sum();
    Ok(Group {
        flush_p50: nanoseconds_each(percentile(&flushes, 500), 1),
        flush_p99: nanoseconds_each(percentile(&flushes, 990), 1),
        flush_mean: nanoseconds_each(sum, flushes.len()),
        alone_a_second: median(alone),
        threads: of_threads.end(),
        tasks: of_tasks.end(),
    })
}

/// Results of one kind of submitters, by turn.
#[derive(Default)]
struct Turns {
    a_second: Vec<f64>,
    a_flush: Vec<f64>,
    flush: Vec<f64>,
    latencies: Vec<Duration>,
}

impl Turns {
    /// Measures another turn. `submit` returns how long each transaction took.
    fn add(
        &mut self,
        journal: &Journal<Payload>,
        turn: Duration,
        submit: impl FnOnce() -> Result<Vec<Duration>>,
    ) -> Result<()> {
        let before = journal.stats().flushes;
        let took = submit()?;
        let flushes = float(usize::try_from(journal.stats().flushes - before)?);
        self.a_second.push(float(took.len()) / turn.as_secs_f64());
        self.a_flush.push(float(took.len()) / flushes);
        self.flush.push(turn.as_secs_f64() * 1e9 / flushes);
        self.latencies.extend(took);
        Ok(())
    }

    fn end(mut self) -> Many {
        self.latencies.sort_unstable();
        Many {
            a_second: median(self.a_second),
            a_flush: median(self.a_flush),
            p50: nanoseconds_each(percentile(&self.latencies, 500), 1),
            p99: nanoseconds_each(percentile(&self.latencies, 990), 1),
            flush: median(self.flush),
        }
    }
}

/// Flushes repeatedly for this long, and returns how long each flush took.
#[expect(clippy::disallowed_methods, reason = "measures the bare flush")]
fn flush(path: &Path, length: Duration) -> Result<Vec<Duration>> {
    let shown = || format!("failed to write {}", path.display());
    let mut file = File::create(path).with_context(shown)?;
    let page = [7; PAGE];
    let (begin, mut took) = (Instant::now(), Vec::new());
    while begin.elapsed() < length || took.is_empty() {
        let one = Instant::now();
        file.write_all(&page).with_context(shown)?;
        file.sync_data().with_context(shown)?;
        took.push(one.elapsed());
    }
    Ok(took)
}
