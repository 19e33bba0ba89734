//! Measures a release that has added a field, beside the release that has written the objects.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::time::Instant;
use std::{env, fs};

use anyhow::{Context as _, Result, bail};
use proposer::testing::Random;
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{Kind, Meta, Object, Schema, Store, schema};

use crate::clock::float;
use crate::table::{print_columns, print_row};
use crate::worker::{self, Worker, median};

const OBJECTS: usize = 1_000_000;
const UPDATES: usize = 200_000;
const ROUNDS: usize = 7;
const RELEASES: [&str; 2] = ["unchanged", "with a new field"];

/// The request and the label of each row.
const ROWS: [(&str, &str); 3] = [
    ("start", "start from a checkpoint, ms"),
    ("memory", "memory, bytes an object"),
    ("update", "the first update of an object, us"),
];

macro_rules! release {
    ($tables:ident: $job:ident { $($added:tt)* }) => {
        #[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
        #[object(table = "job")]
        struct $job {
            #[key]
            id: String,
            meta: Meta,
            #[index]
            worker: String,
            note: String,
            attempts: u32,
            $($added)*
        }
        schema! { struct $tables { $job } }
    };
}

release!(Earlier: Job {});
release!(Later: OwnedJob { priority: Option<u32> });

fn id(number: usize) -> String {
    format!("job-{number:021}")
}

pub(crate) fn compare() -> Result<()> {
    let (original, mut figures) = (tempfile::tempdir()?, [const { Vec::new() }; 2]);
    fill(original.path())?;
    for _ in 0..ROUNDS {
        for (release, rounds) in RELEASES.into_iter().zip(&mut figures) {
            let dir = tempfile::tempdir()?;
            copy(original.path(), dir.path())?;
            let mut command = Command::new(env::current_exe()?);
            command.args(["releases", release]).arg(dir.path());
            let mut worker = Worker::spawn(&mut command, release)?;
            let round = ROWS.iter().map(|(request, _)| worker.ask(request, UPDATES));
            rounds.push(round.collect::<Result<Vec<_>>>()?);
        }
    }
    print_columns("a million objects", &RELEASES);
    for (row, (_, label)) in ROWS.into_iter().enumerate() {
        let of = |rounds: &Vec<Vec<f64>>| median(rounds.iter().map(|it| it[row]).collect());
        print_row(label, &figures.each_ref().map(of));
    }
    Ok(())
}

fn fill(dir: &Path) -> Result<()> {
    let journal = Arc::new(Journal::open_or_create(dir, JournalOptions::default())?);
    let store = Store::<Earlier>::new(Arc::clone(&journal))?;
    let job = |number| Job {
        id: id(number),
        worker: format!("worker-{}", number % 1_000),
        note: "n".repeat(100),
        ..Job::default()
    };
    for first in (0..OBJECTS).step_by(1_000) {
        store
            .update(|tx| (first..first + 1_000).try_for_each(|at| tx.create(job(at)).map(drop)))?;
    }
    journal.compact_now()?;
    Ok(())
}

fn copy(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in from.read_dir()? {
        let entry = entry?;
        let to = to.join(entry.file_name());
        if entry.file_type()?.is_dir() {
            copy(&entry.path(), &to)?;
        } else {
            fs::copy(entry.path(), &to)?;
            // Otherwise the start would compete with the writing of this copy.
            #[expect(clippy::disallowed_methods, reason = "a failure ends the benchmark")]
            fs::File::open(to)?.sync_all()?;
        }
    }
    Ok(())
}

pub(crate) fn serve(release: &str, dir: &Path) -> Result<()> {
    if release == RELEASES[0] {
        measure::<Earlier, Job>(dir, |job| job.attempts += 1)
    } else {
        measure::<Later, OwnedJob>(dir, |job| job.attempts += 1)
    }
}

fn measure<S: Schema, O: Kind<S, Key = str> + Clone>(dir: &Path, edit: fn(&mut O)) -> Result<()> {
    let mut store = None;
    worker::serve(|request, updates| {
        let (start, mut random) = (Instant::now(), Random::new(0));
        match request {
            "start" => {
                store = Some(Store::<S>::new(Journal::open(
                    dir,
                    JournalOptions::default(),
                )?)?);
                Ok(start.elapsed().as_secs_f64() * 1e3)
            }
            "memory" => Ok(worker::resident_bytes()? / float(OBJECTS)),
            "update" => {
                let store = store.as_ref().context("the store has not started")?;
                // Without waiting for each flush, which would hide the store's own work.
                let submit =
                    |_| store.submit(|tx| tx.modify::<O>(&id(random.below(OBJECTS)), edit));
                let last = (0..updates).map(submit).last();
                last.context("there are no updates")?.wait()?;
                Ok(start.elapsed().as_secs_f64() * 1e6 / float(updates))
            }
            other => bail!("there is no measurement `{other}`"),
        }
    })
}
