//! The log of a cluster member: its content after any sequence of writes, restarts and crashes.

use std::assert_matches;
use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::mem;
use std::path::Path;
use std::sync::mpsc::channel;

use crate::common::{KEY, commit, copy, encrypt, forget_end, log_files, payloads, seed, start};
use proposer::testing::Recorder;
use proposer::{Replica, StartError, Term};
use proposer_journal::JournalOptions;
use proposer_journal::internal::{Entry, EntryId, EntryKind, RaftLog, Vault};

/// Options with which the log has many files, and reads most entries from disk.
fn options() -> JournalOptions {
    JournalOptions {
        file_entries_max: 12,
        memory_bytes_max: 1_000,
        ..JournalOptions::default()
    }
}

fn open(dir: &Path) -> RaftLog {
    let vault = KEY.with_borrow(|key| Vault::open(dir, key.as_ref(), &[]));
    RaftLog::in_vault(&vault.unwrap(), &options()).unwrap()
}

fn id(term: u64, index: u64) -> EntryId {
    let term = Term::new(term);
    EntryId { term, index }
}

fn entry(term: u64, index: u64) -> Entry {
    let kinds = [EntryKind::Group, EntryKind::Membership, EntryKind::Blank];
    let kind = kinds[usize::try_from(index % 7).unwrap().min(2)];
    let len = match kind {
        EntryKind::Blank => 0,
        _ => usize::try_from(index * 37 % 200).unwrap(),
    };
    Entry {
        id: id(term, index),
        kind,
        payload: vec![u8::try_from(index % 256).unwrap(); len].into(),
    }
}

fn entries(term: u64, indexes: std::ops::Range<u64>) -> Vec<Entry> {
    indexes.map(|index| entry(term, index)).collect()
}

/// Flushes everything written so far.
fn flush(log: &RaftLog) {
    log.append_and_flush(Vec::new(), |result| result.unwrap())
        .unwrap();
}

/// Returns the offset after the last byte that is not zero.
fn end(file: &Path) -> usize {
    let bytes = fs::read(file).unwrap();
    let last = bytes.iter().rposition(|byte| *byte != 0);
    last.map_or(0, |last| last + 1)
}

/// What the log should contain.
#[derive(Clone, Debug, Default, PartialEq)]
struct Model {
    entries: BTreeMap<u64, Entry>,
    purged: Option<EntryId>,
    last: Option<EntryId>,
    vote: Option<Vec<u8>>,
    committed: Option<Vec<u8>>,
}

impl Model {
    fn of(log: &RaftLog) -> Self {
        let entries = log.read(0..u64::MAX, usize::MAX).unwrap();
        Self {
            entries: entries
                .into_iter()
                .map(|entry| (entry.id.index, entry))
                .collect(),
            purged: log.purged(),
            last: log.last(),
            vote: log.vote().map(|vote| vote.to_vec()),
            committed: log.committed().map(|note| note.to_vec()),
        }
    }

    fn next(&self) -> u64 {
        self.last.map_or(0, |last| last.index + 1)
    }

    /// Makes a random write to the log and to this model.
    fn write(&mut self, log: &RaftLog, random: &mut Random) {
        let first = self.purged.map_or(0, |purged| purged.index + 1);
        let term = self.last.map_or(1, |last| last.term.get());
        match random.below(10) {
            0 => {
                let vote = vec![1; 1 + random.index(30)];
                log.save_vote(&vote).unwrap();
                self.vote = Some(vote);
            }
            1 => {
                let note = vec![2; random.index(30)];
                log.save_committed(&note).unwrap();
                self.committed = Some(note);
            }
            2 if self.next() > first => {
                let next = first + random.below(self.next() - first);
                log.truncate_after(next.checked_sub(1)).unwrap();
                self.entries.split_off(&next);
                self.last = match self.entries.last_key_value() {
                    Some((_, last)) => Some(last.id),
                    None => self.purged,
                };
            }
            3 => {
                // Now and then beyond the end, as after receiving a state from another member.
                let index = first + random.below(self.next() - first + 3);
                let term = self
                    .entries
                    .get(&index)
                    .map_or(term, |last| last.id.term.get());
                log.purge_to(id(term, index)).unwrap();
                self.entries = self.entries.split_off(&(index + 1));
                self.purged = Some(id(term, index));
                self.last = self
                    .last
                    .max(self.purged)
                    .filter(|last| last.index > index)
                    .or(self.purged);
            }
            _ => {
                let next = self.next();
                let new = entries(term + random.below(2), next..next + 1 + random.below(4));
                self.last = new.last().map(|entry| entry.id);
                self.entries
                    .extend(new.iter().map(|entry| (entry.id.index, entry.clone())));
                log.append(new, |result| result.unwrap()).unwrap();
            }
        }
    }
}

struct Random(u64);

impl Random {
    fn below(&mut self, end: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 16) % end
    }

    fn index(&mut self, end: u64) -> usize {
        usize::try_from(self.below(end)).unwrap()
    }
}

#[test]
fn the_log_has_what_was_written_after_any_writes_and_restarts() {
    let seed = seed();
    let mut random = Random(seed);
    let dir = tempfile::tempdir().unwrap();
    let mut model = Model::default();
    for _ in 0..15 {
        let log = RaftLog::open(dir.path(), &options()).unwrap();
        assert_eq!(Model::of(&log), model, "seed {seed}, after a restart");
        for _ in 0..40 {
            model.write(&log, &mut random);
            assert_eq!(Model::of(&log), model, "seed {seed}");
        }
    }
}

/// The last file is cut anywhere, as by a crash during the writes to it.
#[test]
fn a_crash_loses_only_the_newest_writes() {
    let seed = seed();
    let mut random = Random(seed);
    let base = tempfile::tempdir().unwrap();
    let (dir, work) = (base.path().join("dir"), base.path().join("work"));
    let log = open(&dir);
    let mut model = Model::default();
    // What the log contains when a file has a length.
    let mut states = Vec::new();
    // A purge begins a file, and may remove others once it is durable. A crash cannot lose it then, so the last file is not cut before it.
    let (mut files, mut begin, mut purged) = (Vec::new(), 0, None);
    for _ in 0..60 {
        model.write(&log, &mut random);
        flush(&log);
        // The log may continue in a new file after a flush. The next flush waits for that.
        flush(&log);
        let before = mem::replace(&mut files, log_files(&dir));
        let file = files.last().unwrap();
        let is_new = before.last() != Some(file);
        let has_removed = before.iter().any(|old| !files.contains(old));
        if has_removed || is_new && purged != model.purged {
            begin = end(file);
        } else if is_new {
            begin = 0;
        }
        purged = model.purged;
        states.push((file.clone(), end(file), model.clone()));
    }
    drop(log);
    let last = files.last().unwrap();
    let whole = fs::read(last).unwrap();
    let first = states.iter().position(|(file, ..)| file == last).unwrap();
    for left in (begin..=whole.len()).step_by(7) {
        copy(&dir, &work);
        forget_end(&work);
        let file = work.join("log").join(last.file_name().unwrap());
        fs::write(file, &whole[..left]).unwrap();
        let of_this_file = states[first..]
            .iter()
            .take_while(|(_, end, _)| *end <= left);
        // The first of them was written before the log continued in this file.
        let written = first + of_this_file.count().max(1);
        let (_, _, expected) = &states[written - 1];
        let log = open(&work);
        let found = Model::of(&log);
        // A write of several entries may be there in part.
        let next = states.get(written).map_or(expected, |(_, _, next)| next);
        let is_partial = found.entries.len() > expected.entries.len()
            && found
                .entries
                .iter()
                .all(|(index, entry)| next.entries.get(index) == Some(entry));
        assert!(
            found == *expected || is_partial,
            "seed {seed}, {left} bytes left: {found:?}, expected {expected:?}"
        );
    }
}

#[test]
fn entries_are_readable_before_they_are_durable_and_callbacks_keep_the_order() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path(), &options()).unwrap();
    let (called, calls) = channel();
    for index in 0..200 {
        let called = called.clone();
        log.append(entries(1, index..index + 1), move |result| {
            result.unwrap();
            called.send(index).unwrap();
        })
        .unwrap();
        assert_eq!(
            log.read(index..index + 1, 1).unwrap(),
            entries(1, index..index + 1)
        );
    }
    drop(called);
    assert_eq!(
        calls.iter().collect::<Vec<_>>(),
        (0..200).collect::<Vec<_>>()
    );
    let few = log.read(5..100, 150).unwrap();
    assert!(few.len() > 1 && few.len() < 20, "{}", few.len());
    assert_eq!(few, entries(1, 5..5 + few.len() as u64));
}

#[test]
fn a_purge_removes_files_but_no_notes() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path(), &options()).unwrap();
    log.save_vote(b"a vote").unwrap();
    log.save_committed(b"a position").unwrap();
    for index in 0..100 {
        log.append_and_flush(entries(1, index..index + 1), |result| result.unwrap())
            .unwrap();
    }
    assert!(log_files(dir.path()).len() > 5);
    log.purge_to(id(1, 97)).unwrap();
    flush(&log);
    flush(&log);
    assert!(log_files(dir.path()).len() <= 2);
    drop(log);
    let log = RaftLog::open(dir.path(), &options()).unwrap();
    assert_eq!(
        (log.purged(), log.last()),
        (Some(id(1, 97)), Some(id(1, 99)))
    );
    assert_eq!(log.read(0..1_000, usize::MAX).unwrap(), entries(1, 98..100));
    assert_eq!(&*log.vote().unwrap(), b"a vote");
    assert_eq!(&*log.committed().unwrap(), b"a position");
}

#[test]
fn a_missing_file_is_noticed() {
    let base = tempfile::tempdir().unwrap();
    let (dir, work) = (base.path().join("dir"), base.path().join("work"));
    let log = RaftLog::open(&dir, &options()).unwrap();
    for index in 0..50 {
        log.append_and_flush(entries(1, index..index + 1), |result| result.unwrap())
            .unwrap();
    }
    drop(log);
    for missing in log_files(&dir) {
        copy(&dir, &work);
        fs::remove_file(work.join("log").join(missing.file_name().unwrap())).unwrap();
        let error = RaftLog::open(&work, &options()).unwrap_err();
        assert_matches!(error, StartError::Incomplete { .. });
    }
}

#[test]
fn writes_that_do_not_fit_the_log_are_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path(), &options()).unwrap();
    let append = |entries| log.append(entries, |_| panic!("not called"));
    log.append(entries(2, 0..10), |result| result.unwrap())
        .unwrap();
    log.purge_to(id(2, 4)).unwrap();
    let before = Model::of(&log);
    for rejected in [
        append(entries(2, 11..12)),
        append(entries(2, 9..10)),
        append(entries(1, 10..11)),
        append(vec![entry(2, 10), entry(2, 12)]),
        log.truncate_after(Some(3)),
        log.truncate_after(None),
        log.truncate_after(Some(10)),
    ] {
        assert_eq!(rejected.unwrap_err().kind(), io::ErrorKind::InvalidInput);
    }
    assert_eq!(Model::of(&log), before);
    log.append_and_flush(entries(2, 10..11), |result| result.unwrap())
        .unwrap();
}

#[test]
fn a_member_continues_the_log_of_a_single_node() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder) = start(dir.path(), &options()).unwrap();
    commit(&journal, &recorder, 0..30);
    journal.compact_now().unwrap();
    commit(&journal, &recorder, 30..40);
    drop(journal);

    let log = RaftLog::open(dir.path(), &options()).unwrap();
    let found = log.read(0..u64::MAX, usize::MAX).unwrap();
    let transactions = found.iter().filter(
        |entry| matches!(entry.kind, EntryKind::Transaction { version, .. } if version.get() > 30),
    );
    let expected = payloads(30..40);
    assert!(
        transactions
            .map(|entry| &*entry.payload)
            .eq(expected.iter().map(AsRef::as_ref))
    );
    let restored = Recorder::new();
    let position = log.restore_state(&restored as &dyn Replica).unwrap();
    assert_eq!(position.unwrap().version.get(), 30);
    assert_eq!(restored.payloads(), payloads(0..30));

    // Until the member has voted, the single node can continue, too.
    drop(log);
    let (journal, recorder) = start(dir.path(), &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..40));
    drop(journal);
    let log = RaftLog::open(dir.path(), &options()).unwrap();
    log.save_vote(b"a vote").unwrap();
    drop(log);
    let error = start(dir.path(), &options()).unwrap_err().to_string();
    assert!(
        error.contains("a member of a cluster wrote this log"),
        "{error}"
    );
}

#[test]
fn a_log_that_lost_its_end_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let log = RaftLog::open(dir.path(), &options()).unwrap();
    log.append(entries(1, 0..5), |result| result.unwrap())
        .unwrap();
    log.save_vote(b"a vote").unwrap();
    drop(log);
    let file = log_files(dir.path()).pop().unwrap();
    let whole = fs::read(&file).unwrap();
    fs::write(&file, &whole[..whole.len() - 1]).unwrap();
    let error = RaftLog::open(dir.path(), &options()).unwrap_err();
    let StartError::Incomplete { what, .. } = &error else {
        panic!("{error:?}")
    };
    assert!(
        what.contains("its end was removed or overwritten"),
        "{what}"
    );
    fs::write(&file, &whole).unwrap();
    RaftLog::open(dir.path(), &options()).unwrap();
    fs::remove_file(&file).unwrap();
    let error = RaftLog::open(dir.path(), &options())
        .unwrap_err()
        .to_string();
    assert!(error.contains("its log is missing"), "{error}");
}

#[test]
fn after_an_error_nothing_more_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let state = dir.path().join("state");
    let log = RaftLog::open(&state, &options()).unwrap();
    log.save_vote(b"a vote").unwrap();
    fs::remove_dir_all(&state).unwrap();
    let (called, calls) = channel();
    let error = log.append_and_flush(entries(1, 0..1), move |result| called.send(result).unwrap());
    for error in [error.unwrap_err(), calls.recv().unwrap().unwrap_err()] {
        assert!(
            error
                .to_string()
                .contains("was removed while the log was in use"),
            "{error}"
        );
    }
    log.save_vote(b"another vote").unwrap_err();
    log.append(entries(1, 1..2), |_| panic!("not called"))
        .unwrap_err();
}

#[test]
fn a_crash_of_an_encrypted_log_loses_only_the_newest_writes() {
    encrypt();
    a_crash_loses_only_the_newest_writes();
}

#[test]
fn writes_purges_and_reads_continue_during_conversions() {
    let (mut random, mut model) = (Random(seed()), Model::default());
    let dir = tempfile::tempdir().unwrap();
    for round in 1..20 {
        let log = open(dir.path());
        let key = (round % 3 > 0).then(|| [round; 32].into());
        std::thread::scope(|scope| {
            scope.spawn(|| log.set_key(key.as_ref(), || Ok(())).unwrap());
            for _ in 0..30 {
                assert_eq!(Model::of(&log), model);
                model.write(&log, &mut random);
            }
        });
        assert_eq!(Model::of(&log), model);
        KEY.set(key);
    }
}
