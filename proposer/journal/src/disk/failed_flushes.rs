//! Both logs on a simulated disk whose flushes fail, like those of a full thin-provisioned volume.

use std::assert_matches;
use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use crate::disk::stored_file::{NewFile, PORTION};
use crate::disk::{files, torn};
use crate::internal::{Entry, EntryId, EntryKind, RaftLog, Vault};
use crate::{Journal, JournalOptions};
use proposer::internal::lock;
use proposer::testing::{Blob, End, Recorder};
use proposer::{Proposer as _, StartError, Term};

const FIRST_FILE: &str = "log/00000000000000000001.wal";

static FAULTS: Mutex<Vec<Fault>> = Mutex::new(Vec::new());

struct Fault {
    path: PathBuf,
    /// Number of flushes that still fail.
    failures: usize,
    /// Nothing after this offset reaches the disk, until the file is cut there.
    lost_from: Option<u64>,
}

/// Directories whose next check after a write reports a full disk.
static FAILING_CHECKS: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

pub(super) fn before_check(dir: &Path, version: proposer::Version) -> io::Result<()> {
    let fails = |failing: &mut PathBuf| failing == dir && version.get() > 0;
    match lock(&FAILING_CHECKS).pop_if(fails) {
        Some(_) => Err(io::ErrorKind::StorageFull.into()),
        None => Ok(()),
    }
}

fn before_flush(file: &File) -> io::Result<()> {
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

fn fail_flushes(path: PathBuf, failures: usize) {
    proposer::internal::files::BEFORE_FLUSH.get_or_init(|| before_flush);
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

fn start(dir: &Path) -> Result<(Journal, Arc<Recorder>), StartError> {
    let journal = Journal::open_or_create(dir, JournalOptions::default())?;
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
    // The log writes a large payload without copying it into its group.
    let large = Entry {
        payload: vec![1; 9 << 20].into(),
        ..entry.clone()
    };
    for (failures, is_vote, entry) in [
        (1, false, &entry),
        (1, true, &entry),
        (2, false, &entry),
        (2, true, &entry),
        (1, false, &large),
        (2, false, &large),
    ] {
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
        let is_kept = *log.vote().unwrap() == *b"new" || log.read(0..1, 1).unwrap().contains(entry);
        assert_eq!(is_kept, written.is_ok());
    }
}

#[test]
fn a_start_fails_if_the_disk_cannot_flush_the_parent_of_an_existing_directory() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("state");
    fs::create_dir(&dir).unwrap();
    fail_flushes(parent.path().to_owned(), 1);
    assert_matches!(start(&dir), Err(StartError::Io { .. }));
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

/// A start repeated the flush of the last log file, and trusted the name of a checkpoint without any flush.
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

/// The journal wrote the group a second time, and then did not start again.
#[test]
fn an_error_after_a_successful_flush_does_not_repeat_the_group() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder) = start(dir.path()).unwrap();
    lock(&FAILING_CHECKS).push(dir.path().to_owned());
    recorder.wait(recorder.submit(&journal, Blob::new(1, 100)).unwrap());
    assert_eq!(journal.stats().entries, 1);
    drop(journal);
    assert_eq!(start(dir.path()).unwrap().1.payloads(), [Blob::new(1, 100)]);
}
