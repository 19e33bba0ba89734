//! Encrypted directories: keys, tampering, nonces and conversion. `torn.rs` and `raft_log.rs` have the crashes.

use std::assert_matches;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Read as _;
use std::path::{Path, PathBuf};

use proposer::{Proposer as _, StartError, Version};
use proposer_journal::JournalOptions;
use tempfile::TempDir;

use crate::common::{
    KEY, PAYLOAD, checkpoints, commit, copy, encrypt, forget_end, log_files, payloads, start,
};

/// Size of a record: header, payload, tag, nonce, mark.
const SEALED: usize = 56 + PAYLOAD + 16 + 12 + 1;

fn options() -> JournalOptions {
    JournalOptions {
        history_entries_kept: 0,
        memory_entries_max: 1,
        file_entries_max: 5,
        ..JournalOptions::default()
    }
}

/// Returns a copy of a recorded directory, with two entries in its checkpoint and two in its log.
fn recorded() -> TempDir {
    encrypt();
    let dir = tempfile::tempdir().unwrap();
    copy(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/encrypted-1"),
        dir.path(),
    );
    dir
}

fn contents(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = [log_files(dir), checkpoints(dir), vec![dir.join("data-key")]].concat();
    files
        .into_iter()
        .filter_map(|path| Some((path.clone(), fs::read(path).ok()?)))
        .collect()
}

fn refused(dir: &Path) -> StartError {
    let before = contents(dir);
    let error = start(dir, &options()).unwrap_err();
    assert!(contents(dir) == before, "a failed start changes no file");
    error
}

#[test]
fn a_missing_key_a_wrong_key_and_a_torn_end_are_told_apart() {
    let dir = recorded();
    let dir = dir.path();
    forget_end(dir);
    let file = &log_files(dir)[0];
    let bytes = fs::read(file).unwrap();
    fs::write(file, &bytes[..bytes.len() - 9]).unwrap();
    KEY.set(None);
    assert_matches!(refused(dir), StartError::MissingKey { .. });
    KEY.set(Some([8; 32].into()));
    assert_matches!(refused(dir), StartError::WrongKey { .. });
    assert!(!dir.join("lock").exists());
    encrypt();
    let (journal, recorder) = start(dir, &options()).unwrap();
    assert!(journal.stats().torn_bytes > 0);
    assert_eq!(recorder.payloads(), payloads(0..3));
    drop(journal);
    fs::remove_file(dir.join("data-key")).unwrap();
    assert!(refused(dir).to_string().contains("`data-key` is missing"));
}

#[test]
fn a_flipped_bit_in_any_byte_is_neither_a_torn_end_nor_a_wrong_key() {
    let dir = recorded();
    forget_end(dir.path());
    for (file, mut bytes) in contents(dir.path()) {
        for at in 0..bytes.len() {
            bytes[at] ^= 1 << (at % 8);
            fs::write(&file, &bytes).unwrap();
            let error = refused(dir.path()).to_string();
            assert!(error.starts_with(file.to_str().unwrap()), "{at}: {error}");
            bytes[at] ^= 1 << (at % 8);
        }
        fs::write(file, bytes).unwrap();
    }
    assert_eq!(
        start(dir.path(), &options()).unwrap().1.payloads(),
        payloads(0..4)
    );
}

#[test]
fn a_changed_or_moved_record_with_right_checksums_is_tampering() {
    type Change = fn(&mut [u8], &[u8]);
    let changes: [Change; 3] = [
        |last, _| last[60] ^= 1,
        |last, _| last[16] ^= 1,
        <[u8]>::copy_from_slice,
    ];
    for change in changes {
        let dir = recorded();
        let file = &log_files(dir.path())[0];
        let mut bytes = fs::read(file).unwrap();
        let at = bytes.len() - SEALED;
        let (before, last) = bytes.split_at_mut(at);
        change(last, &before[at - SEALED..]);
        let payload = crc32fast::hash(&last[56..SEALED - 1]);
        last[48..52].copy_from_slice(&payload.to_le_bytes());
        let header = crc32fast::hash(&[&last[..52], &(at as u64).to_le_bytes()].concat());
        last[52..56].copy_from_slice(&header.to_le_bytes());
        fs::write(file, bytes).unwrap();
        let error = refused(dir.path());
        assert_matches!(error, StartError::Tampered { offset, .. } if offset == at as u64);
    }
}

#[test]
fn a_plain_file_in_an_encrypted_directory_is_tampering() {
    let plain = recorded();
    start(plain.path(), &options())
        .unwrap()
        .0
        .set_key(None)
        .unwrap();
    for files in [log_files, checkpoints] {
        let dir = recorded();
        fs::copy(&files(plain.path())[0], &files(dir.path())[0]).unwrap();
        assert_matches!(refused(dir.path()), StartError::Tampered { .. });
    }
}

#[test]
fn copies_of_a_directory_write_the_same_record_with_different_nonces() {
    let nonce = |_| {
        let dir = recorded();
        let (journal, recorder) = start(dir.path(), &options()).unwrap();
        commit(&journal, &recorder, 4..5);
        drop(journal);
        *fs::read(&log_files(dir.path())[0])
            .unwrap()
            .last_chunk::<13>()
            .unwrap()
    };
    assert_eq!((0..3).map(nonce).collect::<BTreeSet<_>>().len(), 3);
}

#[test]
fn a_conversion_keeps_the_history_and_erases_plain_files_and_a_new_key_changes_one_file() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    let (journal, recorder) = start(dir, &options()).unwrap();
    commit(&journal, &recorder, 0..12);
    let mut plain = fs::File::open(&log_files(dir)[0]).unwrap();
    journal.set_key(Some(&[1; 32].into())).unwrap();
    let mut left = Vec::new();
    assert!(plain.read_to_end(&mut left).unwrap() > 0 && left.iter().all(|byte| *byte == 0));
    assert_eq!(
        journal
            .history(Version::ZERO, Version::new(12), usize::MAX)
            .unwrap()
            .len(),
        12
    );
    let before = contents(dir);
    journal.set_key(Some(&[2; 32].into())).unwrap();
    let changed = contents(dir)
        .into_iter()
        .filter(|(file, bytes)| before[file] != *bytes);
    assert!(changed.map(|(file, _)| file).eq([dir.join("data-key")]));
    journal.set_key(None).unwrap();
    drop(journal);
    assert_eq!(
        start(dir, &options()).unwrap().1.payloads(),
        payloads(0..12)
    );
}
