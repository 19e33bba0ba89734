//! Guarantees of a journal that the conformance suite does not cover.

use std::assert_matches;
use std::fs;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::channel;

use crate::common::{
    Hooked, PAYLOAD, Paused, checkpoints, commit, copy, log_files, payloads, start,
};
use proposer::testing::{Blob, End, Recorder};
use proposer::{
    AbortReason, Applied, Caller, CompactionLimit, Epoch, HistoryError, Proposer, Replica,
    StartError, Version,
};
use proposer_journal::{Journal, JournalOptions};

fn options() -> JournalOptions {
    JournalOptions::default()
}

/// Returns a journal with three transactions that is paused.
fn paused(dir: &Path, options: JournalOptions) -> Paused {
    Paused::after(dir, options, &payloads(0..3))
}

fn blob(seed: u64) -> Blob {
    Blob::new(seed, crate::common::PAYLOAD)
}

#[test]
fn queued_proposals_share_a_flush() {
    let dir = tempfile::tempdir().unwrap();
    let paused = paused(dir.path(), options());
    let submitted = (3..103).map(|seed| paused.submit(&blob(seed)).unwrap());
    let last = submitted.last().unwrap();
    paused.resume();
    assert_eq!(paused.recorder.wait(last), End::Applied);
    let stats = paused.journal.stats();
    assert_eq!((stats.entries, stats.flushes), (103, 3 + 1));
    paused.recorder.assert_kept();
}

#[test]
fn a_group_has_a_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.group_entries_max = 10;
    let paused = paused(dir.path(), options);
    let submitted = (3..38).map(|seed| paused.submit(&blob(seed)).unwrap());
    let last = submitted.last().unwrap();
    paused.resume();
    paused.recorder.wait(last);
    assert_eq!(paused.journal.stats().flushes, 3 + 4);
}

#[test]
fn a_full_queue_rejects_without_waiting() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.queue_entries_max = 4;
    let paused = paused(dir.path(), options);
    for seed in 3..7 {
        paused.submit(&blob(seed)).unwrap();
    }
    let refused = Err(AbortReason::Overloaded { queued: 4 });
    assert_eq!(paused.submit(&blob(7)), refused);
    paused.resume();
    paused.journal.stop();
    assert_eq!(paused.recorder.payloads(), payloads(0..7));
    paused.recorder.assert_kept();
}

#[test]
fn payloads_up_to_the_limit_are_accepted() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder) = start(dir.path(), &options()).unwrap();
    let max = 1_572_864;
    let id = recorder.submit(&journal, Blob::new(1, max)).unwrap();
    assert_eq!(recorder.wait(id), End::Applied);
    let refused = recorder.submit(&journal, Blob::new(2, max + 1));
    let size = max + 1;
    assert_eq!(refused, Err(AbortReason::TooLarge { size, max }));
    commit(&journal, &recorder, 3..4);

    // A payload that begins a new epoch contains a whole state, so it may be larger.
    let state = Blob::new(4, max + 1);
    let restored = recorder.submit_in(&journal, Some(Epoch::new(2)), state.clone());
    assert_eq!(recorder.wait(restored.unwrap()), End::Applied);
    journal.stop();
    drop(journal);
    let (_journal, recorder) = start(dir.path(), &options()).unwrap();
    assert_eq!(recorder.payloads().last(), Some(&state));
    assert_eq!(recorder.log_position().epoch, Epoch::new(2));
}

#[test]
fn a_copy_made_at_any_time_contains_all_acknowledged_entries() {
    let base = tempfile::tempdir().unwrap();
    let mut options = options();
    options.file_entries_max = 50;
    let (journal, recorder) = start(&base.path().join("dir"), &options).unwrap();
    for round in 0..10_u64 {
        // Ten acknowledged entries, then ten that are in flight while the copy is made.
        commit(&journal, &recorder, round * 20..round * 20 + 10);
        for seed in round * 20 + 10..round * 20 + 20 {
            recorder
                .submit(&journal, Blob::new(seed, crate::common::PAYLOAD))
                .unwrap();
        }
        let acknowledged = recorder.payloads();
        let image = base.path().join("image");
        // The copy is not atomic, so the journal may, rarely, reject it as damaged.
        let started = (0..5).find_map(|_| {
            copy(&base.path().join("dir"), &image);
            start(&image, &options).ok()
        });
        let (_journal, copied) = started.expect("one of five copies is consistent");
        let found = copied.payloads();
        assert!(found.len() >= acknowledged.len());
        assert_eq!(found, payloads(0..found.len() as u64));
    }
}

#[test]
fn a_new_checkpoint_replaces_the_previous_one() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, recorder) = start(dir.path(), &options()).unwrap();
    let mut before = Vec::new();
    for numbers in [0..3, 3..5] {
        commit(&journal, &recorder, numbers);
        journal.compact_now().unwrap();
        let states = checkpoints(dir.path());
        assert_eq!(states.len(), 1, "{states:?}");
        assert_ne!(states, before);
        before = states;
    }
}

#[test]
fn commits_continue_while_the_state_is_saved() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.compact_after_entries = CompactionLimit::Fixed(100);
    options.history_entries_kept = 50;
    options.memory_entries_max = 10;
    options.file_entries_max = 30;
    let recorder = Arc::new(Recorder::new());
    let (save, saving) = channel();
    let (gate, opened) = channel::<()>();
    let opened = std::sync::Mutex::new(opened);
    let mut replica = Hooked::new(&recorder);
    replica.on_save = Box::new(move || {
        save.send(()).unwrap();
        opened.lock().unwrap().recv().map_err(io::Error::other)
    });
    let journal = Journal::open_or_create(dir.path(), options.clone()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    commit(&journal, &recorder, 0..100);
    saving.recv().unwrap();
    // The save is in progress until the gate is opened.
    commit(&journal, &recorder, 100..180);
    assert_eq!(journal.stats().saved, Version::ZERO);
    let all = journal
        .history(Version::ZERO, Version::new(180), usize::MAX)
        .unwrap();
    assert_eq!(
        all.len(),
        180,
        "nothing is removed before the state is saved"
    );

    gate.send(()).unwrap();
    gate.send(()).unwrap();
    let saved = journal.compact_now().unwrap();
    assert_eq!(saved.version, Version::new(180));
    assert_eq!(journal.stats().saved, saved.version);
    assert_eq!(checkpoints(dir.path()).len(), 1);

    let error = journal
        .history(Version::ZERO, saved.version, usize::MAX)
        .expect_err("compacted");
    let HistoryError::Compacted {
        oldest, current, ..
    } = error
    else {
        panic!("{error:?}")
    };
    assert_eq!(current, saved.version);
    assert!((100..=130).contains(&oldest.get()), "{oldest}");
    for after in [oldest.get(), 140, 175] {
        let changes = journal
            .history(Version::new(after), current, usize::MAX)
            .unwrap();
        let read: Vec<_> = changes
            .into_iter()
            .map(|change| Blob::of(&*change.payload))
            .collect();
        assert_eq!(read, payloads(after..180), "after {after}");
    }
    assert!(
        journal
            .history(oldest.previous().unwrap(), current, usize::MAX)
            .is_err()
    );

    commit(&journal, &recorder, 180..190);
    drop(gate);
    journal.stop();
    recorder.assert_kept();
    drop(journal);
    let (journal, recorder) = start(dir.path(), &options).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..190));
    assert_eq!(
        journal.stats().replayed,
        10,
        "the rest is in the checkpoint"
    );
    let changes = journal
        .history(oldest, Version::new(190), usize::MAX)
        .unwrap();
    assert_eq!(
        changes.len() as u64,
        190 - oldest.get(),
        "history outlives a restart"
    );
}

/// The journal read the whole requested range into memory at once.
#[test]
fn history_on_disk_can_be_read_in_parts() {
    let dir = tempfile::tempdir().unwrap();
    let options = JournalOptions {
        file_entries_max: 10,
        memory_entries_max: 5,
        ..JournalOptions::default()
    };
    let (journal, recorder) = start(dir.path(), &options).unwrap();
    commit(&journal, &recorder, 0..40);
    let read = |after, bytes| {
        let (after, through) = (Version::new(after), Version::new(38));
        let first = journal.history(after, through, bytes);
        first
            .unwrap()
            .into_iter()
            .map(|change| Blob::of(&*change.payload))
    };
    for (bytes, entries) in [
        (1, 1),
        (3 * PAYLOAD, 3),
        (3 * PAYLOAD + 1, 4),
        (20 * PAYLOAD, 20),
    ] {
        let expected = payloads(7..7 + entries);
        assert!(read(7, bytes).eq(expected), "{bytes} bytes");
    }
    assert!(read(30, usize::MAX).eq(payloads(30..38)));
    assert!(read(36, 1).eq(payloads(36..38)), "the range is in memory");
    assert_eq!(read(38, 1).len(), 0);
}

#[test]
fn stopping_a_journal_completes_the_save_in_progress() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let (save, saving) = channel();
    let (gate, opened) = channel::<()>();
    let opened = std::sync::Mutex::new(opened);
    let mut replica = Hooked::new(&recorder);
    replica.on_save = Box::new(move || {
        save.send(()).unwrap();
        opened.lock().unwrap().recv().map_err(io::Error::other)
    });
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    commit(&journal, &recorder, 0..3);
    std::thread::scope(|scope| {
        let asked = scope.spawn(|| journal.compact_now());
        saving.recv().unwrap();
        let stopped = scope.spawn(|| journal.stop());
        // The journal rejects proposals before it waits for the save.
        while recorder.submit(&journal, blob(3)).is_ok() {}
        gate.send(()).unwrap();
        stopped.join().unwrap();
        let saved = asked.join().unwrap().expect("it was saved").version;
        assert!(saved >= Version::new(3));
        assert_eq!(journal.stats().saved, saved);
    });
}

#[test]
fn the_log_continues_if_the_state_cannot_be_saved() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let mut replica = Hooked::new(&recorder);
    replica.on_save = Box::new(|| Err(io::Error::other("the disk is full of something else")));
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    commit(&journal, &recorder, 0..10);
    let error = journal.compact_now().unwrap_err();
    assert_eq!(error.to_string(), "the disk is full of something else");
    assert_eq!(journal.stats().save_error, Some(error.to_string()));
    let before = journal.health().stats.unwrap();
    assert_eq!(before.checkpoint_error, Some(error.to_string()));
    assert!(before.failed_checkpoints > 0 && before.last_checkpoint.is_none());
    commit(&journal, &recorder, 10..20);
    assert!(journal.health().stats.unwrap().bytes > before.bytes);
    drop(journal);
    let (_journal, recorder) = start(dir.path(), &options()).unwrap();
    assert_eq!(recorder.payloads(), payloads(0..20));
}

#[test]
fn each_start_begins_a_greater_term_even_if_nothing_is_written() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.file_entries_max = 2;
    let mut last = None;
    for _ in 0..10 {
        let (journal, recorder) = start(dir.path(), &options).unwrap();
        assert!(recorder.leading() > last);
        last = recorder.leading();
        journal.compact_now().unwrap();
    }
}

#[test]
fn a_directory_is_locked_until_its_journal_is_dropped() {
    let dir = tempfile::tempdir().unwrap();
    let (journal, _recorder) = start(dir.path(), &options()).unwrap();
    let error = start(dir.path(), &options()).unwrap_err();
    assert_matches!(error, StartError::Locked { holder: Some(id), .. } if id == std::process::id());
    drop(journal);
    start(dir.path(), &options()).unwrap();
}

#[test]
fn only_the_owner_can_access_the_files() {
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path().join("journal");
    let mut options = options();
    options.file_entries_max = 3;
    let (journal, recorder) = start(&dir, &options).unwrap();
    commit(&journal, &recorder, 0..10);
    journal.compact_now().unwrap();
    commit(&journal, &recorder, 10..20);
    journal.stop();
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode(&dir), mode(&dir.join("log"))), (0o700, 0o700));
    let files = [dir.join("lock")];
    for file in files
        .iter()
        .chain(&log_files(&dir))
        .chain(&checkpoints(&dir))
    {
        assert_eq!(mode(file), 0o600, "{}", file.display());
    }
}

#[test]
fn a_replica_that_diverges_ends_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let mut replica = Hooked::new(&recorder);
    replica.on_apply = Box::new(|id| {
        (id.version == Version::new(5)).then(|| Applied::Diverged("no such name".to_owned()))
    });
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    commit(&journal, &recorder, 0..4);
    let fifth = recorder.submit(&journal, Blob::new(4, 10)).unwrap();
    recorder.wait_for_end();
    assert_eq!(recorder.payloads(), payloads(0..4));
    let proposal = proposer::Proposal {
        id: fifth,
        epoch: Epoch::new(1),
        payload: Blob::new(5, 10).into(),
    };
    let reason = journal.propose(proposal, Caller::Other).unwrap_err().reason;
    let what = "the replica refused transaction 5 (term 1.0): no such name";
    assert_eq!(reason, AbortReason::Failed(what.to_owned()));
    drop(journal);

    let recorder = Arc::new(Recorder::new());
    let mut replica = Hooked::new(&recorder);
    replica.on_apply = Box::new(|id| {
        (id.version == Version::new(5)).then(|| Applied::Diverged("no such name".to_owned()))
    });
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    let error = journal.start(Arc::new(replica)).unwrap_err();
    assert_matches!(error, StartError::Incompatible { .. });
    assert!(error.to_string().contains(what), "{error}");
    assert_eq!(recorder.leading(), None);
}

const CHILD: &str = "JOURNAL_OF_A_CHILD";

/// Part of the next test. Runs in a child process with a limit on the size of files.
#[test]
fn child_with_limited_file_size() {
    let Ok(dir) = std::env::var(CHILD) else {
        return;
    };
    let recorder = Arc::new(Recorder::new());
    let journal = Journal::open_or_create(dir, options()).unwrap();
    journal
        .start(Arc::clone(&recorder) as Arc<dyn Replica>)
        .unwrap();
    let mut last = None;
    for seed in 0..20 {
        let id = recorder.submit(&journal, Blob::new(seed, 1_000)).unwrap();
        assert_eq!(recorder.wait(id), End::Applied);
    }
    let mut seed = 20;
    while let Ok(id) = recorder.submit(&journal, Blob::new(seed, 1_000)) {
        last = Some(id);
        seed += 1;
        assert!(seed < 100_000, "the limit was not reached");
    }
    recorder.wait_for_end();
    let End::Unknown(AbortReason::Failed(what)) = recorder.wait(last.unwrap()) else {
        panic!("{:?}", recorder.ends().last())
    };
    assert!(what.contains("File too large"), "{what}");
    assert_eq!(journal.stats().failure, Some(what));
    journal.stop();
    assert_eq!(recorder.in_flight(), 0);
    recorder.assert_kept();
    println!("applied={}", recorder.payloads().len());
}

#[test]
fn after_a_failed_write_the_group_is_unknown_and_the_log_ends() {
    let dir = tempfile::tempdir().unwrap();
    let output = Command::new("sh")
        .args(["-c", r#"trap "" XFSZ; ulimit -f 200; exec "$@""#, "sh"])
        .arg(std::env::current_exe().unwrap())
        .args([
            "--exact",
            "journal::child_with_limited_file_size",
            "--nocapture",
        ])
        .env(CHILD, dir.path())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(
        output.status.success(),
        "{text}{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let applied: usize = text
        .split("applied=")
        .nth(1)
        .and_then(|text| text.split_whitespace().next())
        .unwrap()
        .parse()
        .unwrap();
    assert!(applied >= 20, "some were applied before the limit");

    let (journal, recorder) = start(dir.path(), &options()).unwrap();
    let found = recorder.payloads();
    assert!(found.len() >= applied, "{} of {applied}", found.len());
    for (seed, payload) in (0..).zip(&found) {
        assert_eq!(*payload, Blob::new(seed, 1_000));
    }
    commit(&journal, &recorder, 0..3);
}
