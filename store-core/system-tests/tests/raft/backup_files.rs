//! Backups and linearizable reads of a store without a cluster. These tests are here because they need encryption.

use std::assert_matches;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt as _;
use std::sync::mpsc;

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{AbortReason, Key, RestoreError};
use store_core::{BackupError, Read as _, Store, check_backup};

use crate::support::*;

fn key(number: u8) -> Key {
    Key::from([number; 32])
}

fn with_jobs(ids: impl IntoIterator<Item = String>) -> Store<Jobs> {
    let store = Store::new(Loopback::new()).unwrap();
    let jobs = Vec::from_iter(ids.into_iter().map(Job::new));
    store
        .update(|tx| {
            jobs.iter()
                .try_for_each(|job| tx.create(job.clone()).map(drop))
        })
        .unwrap();
    store
}

fn encrypted(store: &Store<Jobs>) -> Vec<u8> {
    store
        .backup()
        .key(&key(1))
        .to_writer(Vec::new())
        .wait()
        .unwrap()
        .0
}

fn refusal(backup: &[u8]) -> String {
    let error = check_backup::<Jobs>(backup, Some(&key(1))).unwrap_err();
    assert_matches!(error, RestoreError::Damaged { .. });
    error.to_string()
}

#[test]
fn the_backup_of_a_journal_has_its_current_key() {
    let dir = tempfile::tempdir().unwrap();
    let journal = Journal::open_or_create_encrypted(
        dir.path().join("log"),
        JournalOptions::default(),
        &key(1),
    );
    let journal = std::sync::Arc::new(journal.unwrap());
    let (store, file) = (
        Store::<Jobs>::new(journal.clone()).unwrap(),
        dir.path().join("backup"),
    );
    store.update(|tx| tx.create(Job::new("saved"))).unwrap();
    let check = |key| check_backup::<Jobs>(File::open(&file).unwrap(), key);
    let (first, second) = (key(1), key(2));

    let saved = store.backup().to_file(&file).wait().unwrap();
    let view = store.view_latest().wait().unwrap();
    assert_eq!(
        saved.to_string(),
        format!("version 1, encrypted, digest {}, job: 1", view.digest())
    );
    assert_eq!(check(Some(&first)).unwrap(), saved);
    assert_matches!(check(None), Err(RestoreError::MissingKey));
    assert_matches!(check(Some(&second)), Err(RestoreError::WrongKey));
    assert_eq!(file.metadata().unwrap().permissions().mode() & 0o077, 0);

    store.update(|tx| tx.create(Job::new("later"))).unwrap();
    store.restore(File::open(&file).unwrap()).unwrap();
    assert_eq!(store.view().digest(), saved.digest);
    journal.set_key(None).unwrap();
    store.restore(File::open(&file).unwrap()).unwrap_err();
    store
        .restore_encrypted(File::open(&file).unwrap(), &first)
        .unwrap();
    store.backup().to_file(&file).wait().unwrap();
    assert!(!check(Some(&first)).unwrap().is_encrypted);

    store.close();
    assert_eq!(
        store.view_latest().wait().unwrap_err().reason,
        AbortReason::Stopped
    );
    assert_matches!(
        store.backup().to_file(&file).wait(),
        Err(BackupError::View(_))
    );
    assert_eq!(
        check(None).unwrap().digest,
        saved.digest,
        "a failure keeps the previous backup"
    );
    for path in [dir.path().to_owned(), dir.path().join("missing/backup")] {
        let error = store
            .backup()
            .allow_stale()
            .to_file(&path)
            .wait()
            .unwrap_err();
        assert!(
            error.to_string().contains(path.to_str().unwrap()),
            "{error}"
        );
    }
    // The log, the backup, and the backup with the former key.
    assert_eq!(fs::read_dir(&dir).unwrap().count(), 3);
}

/// A restore accepted any bytes after the end, such as a second backup.
#[test]
fn every_damage_is_named_and_never_taken_for_a_wrong_key() {
    let store = with_jobs(["job".to_owned()]);
    let mut plain = Vec::new();
    store.save(&mut plain).unwrap();
    for backup in [plain, encrypted(&store)] {
        for at in 0..backup.len() {
            assert!(refusal(&backup[..at]).contains("cut off"), "{at}");
            let mut changed = backup.clone();
            changed[at] ^= 1;
            refusal(&changed);
        }
        let longer = [&backup[..], &[0]].concat();
        let expected = format!("at byte {}: further bytes follow", backup.len());
        assert!(refusal(&longer).contains(&expected));
        let error = store.restore_encrypted(&*longer, &key(1)).unwrap_err();
        assert!(error.to_string().contains(&expected), "{error}");
    }
}

#[test]
fn encrypted_parts_cannot_be_left_out() {
    const BEGIN: usize = 60;
    const PART: usize = 12 + (256 << 10) + 28;
    let store = with_jobs((0..800).map(|number| format!("{number:01000}")));
    let backup = encrypted(&store);
    assert_eq!(
        check_backup::<Jobs>(&*backup, Some(&key(1)))
            .unwrap()
            .objects(),
        800
    );
    let shorter = [&backup[..BEGIN + PART], &backup[BEGIN + 2 * PART..]].concat();
    assert!(refusal(&shorter).contains("authentication fails"));
}

#[test]
fn an_encrypted_backup_keeps_its_format() {
    let store = with_jobs([]);
    let recorded: &[u8] = include_bytes!("../fixtures/backup-1");
    store.restore_encrypted(recorded, &key(1)).unwrap();
    assert!(store.view().get::<Job>("recorded").is_some());
}

/// A stream that takes nothing until the sender is dropped.
struct Stalled(mpsc::Receiver<()>);

impl Write for Stalled {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let _ = self.0.recv();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[tokio::test]
async fn a_slow_stream_holds_up_neither_the_runtime_nor_commits() {
    let (store, (release, released)) = (with_jobs(["before".to_owned()]), mpsc::channel());
    let write = async {
        store
            .update_async(|tx| tx.create(Job::new("during")))
            .await
            .unwrap();
        assert_eq!(store.view_latest().await.unwrap().len::<Job>(), 2);
        drop(release);
    };
    let (saved, ()) = tokio::join!(biased; store.backup().to_writer(Stalled(released)), write);
    assert!(saved.is_ok_and(|(_, report)| report.objects() >= 1));
}
