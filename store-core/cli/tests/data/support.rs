//! Tables, and a directory in which commands run.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Parser as _;
use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_cli::DataCommand;
use store_core::{Meta, Object, Schema, Store, schema};
use tempfile::TempDir;

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Worker {
    #[key]
    name: String,
    meta: Meta,
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
pub(crate) struct Job {
    #[key]
    id: u64,
    pub(crate) meta: Meta,
    #[references(Worker, cascade)]
    pub(crate) worker: String,
    #[unique]
    port: u64,
}

schema! { pub(crate) struct Tables { Worker, Job } }

pub(crate) fn add(store: &Store<Tables>, id: u64, worker: &str) {
    let meta = Meta::default();
    let write = store.update(|tx| {
        tx.upsert(Worker {
            name: worker.into(),
            meta,
        })?;
        tx.upsert(Job {
            id,
            meta,
            worker: worker.into(),
            port: 80 + id,
        })
    });
    write.unwrap();
}

/// Commits three versions, each with a worker and its job.
pub(crate) fn fill(store: &Store<Tables>) {
    for (id, worker) in (1..).zip(["ant", "bee", "cat"]) {
        add(store, id, worker);
    }
}

pub(crate) struct Site(TempDir);

impl Site {
    pub(crate) fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    pub(crate) fn journal<S: Schema>(&self) -> Store<S> {
        Store::new(Journal::open_or_create(self.path("data"), JournalOptions::default()).unwrap())
            .unwrap()
    }

    /// Runs a command, whose paths are relative to the site. Returns its output or its error.
    pub(crate) fn run<S: Schema>(&self, line: &str) -> Result<String, String> {
        let (mut command, mut out) = (
            DataCommand::try_parse_from(["jobs"].into_iter().chain(line.split(' '))).unwrap(),
            Vec::new(),
        );
        let paths = match &mut command {
            DataCommand::Check {
                source, key_file, ..
            } => [Some(source), None, key_file.as_mut()],
            DataCommand::Export {
                source,
                output,
                key_file,
                ..
            } => [Some(source), output.as_mut(), key_file.as_mut()],
            DataCommand::Import {
                file,
                backup,
                key_file,
                ..
            } => [Some(file), Some(backup), key_file.as_mut()],
            _ => unreachable!(),
        };
        for path in paths.into_iter().flatten() {
            *path = self.0.path().join(&path);
        }
        command
            .run::<S>(&mut out)
            .map_err(|error| error.to_string())?;
        Ok(String::from_utf8(out).unwrap())
    }

    /// Imports a text as `new.backup`.
    pub(crate) fn import<S: Schema>(&self, text: impl AsRef<[u8]>) -> Result<String, String> {
        _ = fs::remove_file(self.path("new.backup"));
        fs::write(self.path("in.jsonl"), text).unwrap();
        let imported = self.run::<S>("import in.jsonl new.backup");
        assert_eq!(self.path("new.backup").exists(), imported.is_ok());
        imported
    }

    /// Exports a backup of a store.
    pub(crate) fn export<S: Schema>(&self, store: &Store<S>) -> Result<String, String> {
        store
            .save(fs::File::create(self.path("saved")).unwrap())
            .unwrap();
        self.run::<S>("export saved")
    }

    pub(crate) fn restored<S: Schema>(&self, backup: &str) -> Store<S> {
        let store = Store::new(Loopback::new()).unwrap();
        store
            .restore(&*fs::read(self.path(backup)).unwrap())
            .unwrap();
        store
    }
}

/// Removes the list of builds from the header of an export, because it differs between executables.
pub(crate) fn without_builds(export: &str) -> String {
    let (before, rest) = export.split_once(r#","builds":""#).expect(export);
    format!("{before}{}", rest.split_once('"').unwrap().1)
}

/// Returns all files below a directory.
pub(crate) fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .flat_map(|entry| files(&entry.unwrap().path()))
            .collect(),
        Err(_) => [(path.to_owned(), fs::read(path).unwrap())].into(),
    }
}

#[track_caller]
pub(crate) fn assert_has(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is not in: {text}");
}

pub(crate) fn wait_until(is_so: impl Fn() -> bool) {
    let began = Instant::now();
    while !is_so() {
        assert!(began.elapsed() < Duration::from_mins(1), "it never happens");
        std::thread::sleep(Duration::from_millis(10));
    }
}
