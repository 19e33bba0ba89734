//! Helpers for the tests of the journal.

use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{SystemTime, UNIX_EPOCH};

use proposer::testing::{Blob, End, Recorder};
use proposer::{AbortReason, Key, ProposalId, Proposer, Replica, StartError, Version};
use proposer_journal::{Journal, JournalOptions};

pub(crate) use crate::hooked::{Hooked, PATIENCE};

/// Size of a test payload in bytes.
pub(crate) const PAYLOAD: usize = 40;

/// Size of its record in the log in bytes: header, payload and mark.
pub(crate) const RECORD: u64 = 56 + PAYLOAD as u64 + 1;

thread_local! {
    /// The key with which this test opens its logs.
    pub(crate) static KEY: RefCell<Option<Key>> = const { RefCell::new(None) };
}

/// Encrypts the logs that this test opens from now on.
pub(crate) fn encrypt() {
    KEY.set(Some([7; 32].into()));
}

fn open(dir: &Path, options: JournalOptions) -> Result<Journal, StartError> {
    KEY.with_borrow(|key| match key {
        Some(key) => Journal::open_or_create_encrypted(dir, options, key),
        None => Journal::open_or_create(dir, options),
    })
}

/// Opens a journal and starts it with a fresh recorder.
pub(crate) fn start(
    dir: &Path,
    options: &JournalOptions,
) -> Result<(Journal, Arc<Recorder>), StartError> {
    let recorder = Arc::new(Recorder::new());
    let journal = open(dir, options.clone())?;
    journal.start(Arc::clone(&recorder) as Arc<dyn Replica>)?;
    Ok((journal, recorder))
}

/// Commits payloads one after the other, so that each has its own flush.
pub(crate) fn commit(journal: &Journal, recorder: &Recorder, seeds: std::ops::Range<u64>) {
    for seed in seeds {
        let id = recorder
            .submit(journal, Blob::new(seed, PAYLOAD))
            .expect("accepted");
        assert_eq!(recorder.wait(id), End::Applied);
    }
}

/// Returns the payloads for these seeds.
pub(crate) fn payloads(seeds: std::ops::Range<u64>) -> Vec<Blob> {
    seeds.map(|seed| Blob::new(seed, PAYLOAD)).collect()
}

/// Copies a directory and its current content.
pub(crate) fn copy(from: &Path, to: &Path) {
    if to.exists() {
        fs::remove_dir_all(to).unwrap();
    }
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let target = to.join(path.file_name().unwrap());
        if path.is_dir() {
            copy(&path, &target);
        } else {
            fs::copy(&path, &target).unwrap();
        }
    }
}

/// Makes a copy of a directory look as if the node had crashed before the journal noted the end of its log. Only then can a crash
/// have interrupted the last writes.
pub(crate) fn forget_end(dir: &Path) {
    fs::remove_file(dir.join("log-end")).unwrap();
}

/// Returns `SEED` from the environment, or a new seed. Prints it.
pub(crate) fn seed() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    let seed =
        std::env::var("SEED").map_or(now.subsec_nanos().into(), |seed| seed.parse().unwrap());
    println!("SEED={seed}");
    u64::max(seed, 1)
}

/// Returns the log files, oldest first.
pub(crate) fn log_files(dir: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(dir.join("log"))
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "wal"))
        .collect();
    files.sort();
    files
}

/// Returns the checkpoints, oldest first.
pub(crate) fn checkpoints(dir: &Path) -> Vec<PathBuf> {
    let mut files: Vec<_> = fs::read_dir(dir)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| {
            path.file_name()
                .unwrap()
                .to_str()
                .unwrap()
                .starts_with("state-")
        })
        .collect();
    files.sort();
    files
}

/// A paused journal: submitted proposals queue up until it resumes.
pub(crate) struct Paused {
    pub(crate) journal: Journal,
    pub(crate) recorder: Arc<Recorder>,
    gate: Sender<()>,
}

impl Paused {
    /// Commits `entries` with one flush each, and pauses while the last one is being applied.
    pub(crate) fn after(dir: &Path, options: JournalOptions, entries: &[Blob]) -> Self {
        let recorder = Arc::new(Recorder::new());
        let (gate, opened) = channel::<()>();
        let opened = Mutex::new(opened);
        let mut replica = Hooked::new(&recorder);
        let pause_at = Version::new(entries.len() as u64);
        replica.on_apply = Box::new(move |id| {
            if id.version == pause_at {
                opened.lock().unwrap().recv().unwrap();
            }
            None
        });
        let journal = open(dir, options).unwrap();
        journal.start(Arc::new(replica)).unwrap();
        let paused = Self {
            journal,
            recorder,
            gate,
        };
        for (flushes, entry) in (1..).zip(entries) {
            paused.submit(entry).unwrap();
            while paused.journal.stats().flushes < flushes {
                thread::yield_now();
            }
        }
        paused
    }

    pub(crate) fn submit(&self, payload: &Blob) -> Result<ProposalId, AbortReason> {
        self.recorder.submit(&self.journal, payload.clone())
    }

    pub(crate) fn resume(&self) {
        self.gate.send(()).unwrap();
    }
}
