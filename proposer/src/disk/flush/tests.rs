//! Both logs on a simulated disk whose flushes fail, like those of a full thin-provisioned volume.

use std::cell::RefCell;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use crate::disk::stored_file::{NewFile, PORTION};
use crate::disk::{files, torn};
use crate::log::{Entry, EntryId, EntryKind, RaftLog, Vault};
use crate::sync::lock;
use crate::testing::{Blob, End, Recorder};
use crate::{Journal, JournalOptions, Key, Proposer as _, StartError, Term};

const FIRST_FILE: &str = "log/00000000000000000001.wal";

static FAULTS: Mutex<Vec<Fault>> = Mutex::new(Vec::new());

thread_local! {
    /// A directory, and a copy of it from each flush on this thread.
    static IMAGES: RefCell<Option<(PathBuf, Vec<tempfile::TempDir>)>> = const { RefCell::new(None) };
}

struct Fault {
    path: PathBuf,
    /// Number of flushes that still fail.
    failures: usize,
    /// Nothing after this offset reaches the disk, until the file is cut there.
    lost_from: Option<u64>,
}

pub(super) fn before_flush(file: &File) -> io::Result<()> {
    IMAGES.with_borrow_mut(|observed| {
        if let Some((dir, images)) = observed {
            images.push(image(dir));
        }
    });
    let file = file.metadata()?;
    for fault in lock(&FAULTS).iter_mut() {
        let found = fault.path.metadata();
        if found.is_ok_and(|found| (found.dev(), found.ino()) == (file.dev(), file.ino())) {
            if fault.failures > 0 {
                fault.failures -= 1;
                return Err(io::ErrorKind::StorageFull.into());
            }
            fault.lost_from.take_if(|from| file.len() <= *from);
        }
    }
    Ok(())
}

fn files_in(dir: &Path) -> impl Iterator<Item = PathBuf> {
    let entries = dir
        .read_dir()
        .unwrap()
        .chain(dir.join("log").read_dir().unwrap());
    entries
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.is_file() && !path.ends_with("reserve"))
}

fn image(dir: &Path) -> tempfile::TempDir {
    let image = tempfile::tempdir().unwrap();
    fs::create_dir(image.path().join("log")).unwrap();
    for file in files_in(dir) {
        fs::copy(&file, image.path().join(file.strip_prefix(dir).unwrap())).unwrap();
    }
    image
}

fn fail_flushes(path: PathBuf, failures: usize) {
    let content = fs::read(&path).ok();
    let lost_from = content.map(|content| torn::written(&content) as u64);
    lock(&FAULTS).push(Fault {
        path,
        failures,
        lost_from,
    });
}

fn lose_power(dir: &Path) {
    for fault in lock(&FAULTS).extract_if(.., |fault| fault.path.starts_with(dir)) {
        if let Some(from) = fault.lost_from {
            let file = File::options().write(true).open(fault.path).unwrap();
            files::zero(&file, from, file.metadata().unwrap().len()).unwrap();
        }
    }
}

fn start(dir: &Path) -> Result<(Journal<Blob>, Arc<Recorder>), StartError> {
    let journal = Journal::open(dir, JournalOptions::default())?;
    let recorder = Arc::new(Recorder::new());
    journal.start(recorder.clone())?;
    Ok((journal, recorder))
}

/// The log repeated the flush and acknowledged the write, which a power loss then removed.
#[test]
fn a_member_keeps_what_it_acknowledges_after_a_failed_flush() {
    let entry = Entry {
        id: EntryId {
            term: Term::new(1),
            index: 0,
        },
        kind: EntryKind::Group,
        payload: vec![1; 10_000].into(),
    };
    for (failures, is_vote) in [(1, false), (1, true), (2, false), (2, true)] {
        let dir = tempfile::tempdir().unwrap();
        let open = || RaftLog::open(dir.path(), &JournalOptions::default()).unwrap();
        let log = open();
        log.save_vote(b"old").unwrap();
        fail_flushes(dir.path().join(FIRST_FILE), failures);
        let written = if is_vote {
            log.save_vote(b"new")
        } else {
            log.append_and_flush(vec![entry.clone()], drop)
        };
        assert_eq!(written.is_ok(), failures == 1);
        assert_eq!(log.save_cluster(1).is_ok(), written.is_ok());
        let len = dir.path().join(FIRST_FILE).metadata().unwrap().len();
        assert!(
            written.is_ok() || len < 1_000,
            "a kill would leave lost blocks"
        );
        drop(log);
        lose_power(dir.path());
        let log = open();
        let is_kept =
            *log.vote().unwrap() == *b"new" || log.read(0..1, 1).unwrap().contains(&entry);
        assert_eq!(is_kept, written.is_ok());
    }
}

#[test]
fn a_journal_keeps_what_it_acknowledges_after_a_failed_flush() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder) = start(dir.path()).unwrap();
    fail_flushes(dir.path().join(FIRST_FILE), 1);
    let id = recorder.submit(&journal, Blob::new(1, 10_000)).unwrap();
    assert_eq!(recorder.wait(id), End::Applied);
    drop(journal);
    lose_power(dir.path());
    assert_eq!(start(dir.path()).unwrap().1.payloads(), recorder.payloads());
}

/// A start repeated the flush of the last log file, and trusted the name of a saved state without any flush.
#[test]
fn a_start_fails_if_it_cannot_flush_what_it_finds() {
    for name in [FIRST_FILE, "log", ""] {
        let dir = tempfile::tempdir().unwrap();
        drop(start(dir.path()).unwrap());
        fail_flushes(dir.path().join(name), 1);
        assert!(start(dir.path()).is_err(), "{name:?}");
        start(dir.path()).unwrap();
    }
}

/// The log continued in the old file, although a power loss could bring back the new one and prevent the next start.
#[test]
fn a_log_stops_if_it_can_neither_create_nor_remove_its_next_file() {
    for failures in [1, 2] {
        let dir = tempfile::tempdir().unwrap();
        let (journal, _) = start(dir.path()).unwrap();
        fail_flushes(dir.path().join("log"), failures);
        assert_eq!(journal.compact_now().is_ok(), failures == 1);
    }
}

#[test]
fn a_crash_at_any_flush_of_a_conversion_or_a_key_change_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Key::from([1; 32]), Key::from([2; 32]));
    let (journal, written) = start(dir.path()).unwrap();
    for _ in 0..2 {
        journal.compact_now().unwrap();
        let id = written
            .submit(&journal, Blob::from(&b"a secret"[..]))
            .unwrap();
        assert_eq!(written.wait(id), End::Applied);
    }
    drop(journal);
    let open = |dir: &Path| {
        let with = |key| Journal::open_encrypted(dir, JournalOptions::default(), key);
        let (journal, found) = (
            with(&old).or_else(|_| with(&new)).unwrap(),
            Arc::new(Recorder::new()),
        );
        journal.start(found.clone()).unwrap();
        assert_eq!(found.payloads(), written.payloads());
        journal
    };
    IMAGES.set(Some((dir.path().to_owned(), Vec::new())));
    let journal = open(dir.path());
    journal.set_key(Some(&new)).unwrap();
    journal.set_key(None).unwrap();
    let (_, images) = IMAGES.take().unwrap();
    assert!(images.len() > 30, "{}", images.len());
    for image in images {
        drop(open(image.path()));
        for file in files_in(image.path()) {
            assert!(
                !fs::read(&file)
                    .unwrap()
                    .windows(8)
                    .any(|part| part == b"a secret"),
                "{}",
                file.display()
            );
        }
    }
}

#[test]
fn a_crash_at_any_flush_of_a_members_conversion_loses_nothing() {
    let dir = tempfile::tempdir().unwrap();
    let (old, new) = (Key::from([1; 32]), Key::from([2; 32]));
    let entry = Entry {
        id: EntryId {
            term: Term::new(1),
            index: 0,
        },
        kind: EntryKind::Group,
        payload: b"a secret"[..].into(),
    };
    let log = RaftLog::open(dir.path(), &JournalOptions::default()).unwrap();
    log.append_and_flush(vec![entry.clone()], drop).unwrap();
    log.save_vote(b"vote").unwrap();
    drop(log);
    let open = |dir: &Path| {
        let with = |key| Vault::open(dir, Some(key), &[]);
        let vault = with(&old).or_else(|_| with(&new)).unwrap();
        let log = RaftLog::in_vault(&vault, &JournalOptions::default()).unwrap();
        log.set_key(vault.key().as_ref(), || Ok(())).unwrap();
        assert_eq!(log.read(0..1, 1).unwrap(), std::slice::from_ref(&entry));
        assert_eq!(*log.vote().unwrap(), *b"vote");
        log
    };
    IMAGES.set(Some((dir.path().to_owned(), Vec::new())));
    let log = open(dir.path());
    log.set_key(Some(&new), || Ok(())).unwrap();
    log.set_key(None, || Ok(())).unwrap();
    let (_, images) = IMAGES.take().unwrap();
    assert!(images.len() > 15, "{}", images.len());
    for image in images {
        drop(open(image.path()));
        for file in files_in(image.path()) {
            let content = fs::read(&file).unwrap();
            assert!(
                !content.windows(8).any(|part| part == b"a secret"),
                "{}",
                file.display()
            );
        }
    }
}

#[test]
fn a_large_file_is_flushed_while_it_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("large");
    let mode = Vault::open(dir.path(), None, &[]).unwrap().mode();
    let mut file = NewFile::begin(File::create(&path).unwrap(), &mode, "test").unwrap();
    let portion = vec![1; usize::try_from(PORTION).unwrap()];
    file.write_all(&portion).unwrap();
    fail_flushes(path, 1);
    file.write_all(&portion[1..]).unwrap();
    let error = file.write_all(&[1]).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
}
