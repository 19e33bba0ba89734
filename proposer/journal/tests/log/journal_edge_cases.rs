//! Regression tests for edge cases of the journal: panics and stops on its own threads, and extreme options.

use std::fs;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Instant;

use crate::common::{Hooked, PATIENCE, commit, start};
use proposer::testing::{Blob, End, Recorder};
use proposer::{AbortReason, Applied, CompactionLimit, Proposer, Replica, StartError, Version};
use proposer_journal::{Journal, JournalOptions};

fn options() -> JournalOptions {
    JournalOptions::default()
}

/// After a panic on the journal's thread, accepted proposals never ended, and their waiters blocked forever.
#[test]
fn a_panic_of_the_replica_ends_the_log_and_all_proposals() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let (gate, opened) = channel::<()>();
    let opened = Mutex::new(opened);
    let mut replica = Hooked::new(&recorder);
    replica.on_apply = Box::new(move |id| {
        if id.version == Version::new(2) {
            opened.lock().unwrap().recv().unwrap();
            panic!("a deliberate panic");
        }
        None
    });
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    let ids: Vec<_> = (0..9)
        .map(|seed| recorder.submit(&journal, Blob::new(seed, 10)).unwrap())
        .collect();
    gate.send(()).unwrap();
    assert_eq!(recorder.wait(ids[0]), End::Applied);
    let what = "the thread panicked: a deliberate panic";
    let reason = AbortReason::Failed(what.to_owned());
    for id in &ids[1..] {
        assert_eq!(recorder.wait(*id), End::Unknown(reason.clone()));
    }
    recorder.wait_for_end();
    recorder.assert_kept();
    drop(journal);
    let (_journal, recorder) = start(dir.path(), &options()).unwrap();
    assert!(
        !recorder.payloads().is_empty(),
        "applied entries are still there"
    );
}

/// If a replica reports success but has not applied the whole group, its state no longer matches the log.
#[test]
fn a_replica_that_applies_only_a_part_of_a_group_ends_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let (gate, opened) = channel::<()>();
    let opened = Mutex::new(opened);
    let mut replica = Hooked::new(&recorder);
    replica.group_max = 1;
    replica.on_apply = Box::new(move |id| {
        if id.version == Version::new(1) {
            opened.lock().unwrap().recv().unwrap();
        }
        None
    });
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    let submit = |seed| recorder.submit(&journal, Blob::new(seed, 10)).unwrap();
    let first = submit(0);
    while journal.stats().flushes == 0 {
        thread::yield_now();
    }
    // While the first is being applied, all later proposals queue up for the next group.
    let ids: Vec<_> = (1..40).map(submit).collect();
    gate.send(()).unwrap();
    assert_eq!(recorder.wait(first), End::Applied);
    let failure = "the replica applied only a part of a group".to_owned();
    let begin = Instant::now();
    while journal.stats().failure.as_ref() != Some(&failure) {
        assert!(begin.elapsed() < PATIENCE, "the journal did not fail");
        thread::yield_now();
    }
    let unknown = End::Unknown(AbortReason::Failed(failure));
    let ends: Vec<_> = ids.iter().map(|id| recorder.wait(*id)).collect();
    let applied = ends.iter().take_while(|end| **end == End::Applied).count();
    assert!(applied < ends.len(), "{ends:?}");
    assert!(
        ends[applied..].iter().all(|end| *end == unknown),
        "{ends:?}"
    );
    assert_eq!(recorder.payloads().len(), 1 + applied);
}

/// After the replica rejects a transaction, the journal writes no queued proposals.
#[test]
fn nothing_more_is_written_after_the_replica_rejects_a_transaction() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let (gate, opened) = channel::<()>();
    let opened = Mutex::new(opened);
    let mut replica = Hooked::new(&recorder);
    replica.on_apply = Box::new(move |_| {
        opened.lock().unwrap().recv().unwrap();
        Some(Applied::Diverged("a deliberate rejection".to_owned()))
    });
    let mut options = options();
    options.group_entries_max = 1;
    let journal = Journal::open_or_create(dir.path(), options).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    let ids: Vec<_> = (0..9)
        .map(|seed| recorder.submit(&journal, Blob::new(seed, 10)).unwrap())
        .collect();
    gate.send(()).unwrap();
    for id in &ids[1..] {
        let End::Unknown(AbortReason::Failed(why)) = recorder.wait(*id) else {
            panic!("the outcome of {id} should be unknown")
        };
        assert!(why.ends_with("a deliberate rejection"), "{why}");
    }
    recorder.wait_for_end();
    assert_eq!(journal.stats().entries, 1);
}

/// After a panic while saving the state, the journal never saved it again, and the caller of `compact_now` blocked forever.
#[test]
fn a_panic_while_saving_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let recorder = Arc::new(Recorder::new());
    let panics = AtomicBool::new(true);
    let mut replica = Hooked::new(&recorder);
    replica.on_save = Box::new(move || {
        assert!(!panics.swap(false, Ordering::Relaxed));
        Ok(())
    });
    let journal = Journal::open_or_create(dir.path(), options()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    commit(&journal, &recorder, 0..3);
    let error = journal.compact_now().unwrap_err();
    assert!(error.to_string().contains("panicked"), "{error}");
    assert_eq!(journal.compact_now().unwrap().version, Version::new(3));
}

/// Stopping a journal with a full queue on its own thread caused a deadlock: it waited for space in the queue.
#[test]
fn a_journal_with_a_full_queue_can_be_stopped_on_its_own_thread() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.queue_entries_max = 2;
    let journal = Arc::new(Journal::open_or_create(dir.path(), options).unwrap());
    let recorder = Arc::new(Recorder::new());
    let (enter, entered) = channel();
    let (gate, opened) = channel::<()>();
    let opened = Mutex::new(opened);
    let mut replica = Hooked::new(&recorder);
    let stopped = Arc::downgrade(&journal);
    replica.on_apply = Box::new(move |id| {
        if id.version == Version::new(1) {
            enter.send(()).unwrap();
            opened.lock().unwrap().recv().unwrap();
            stopped.upgrade().unwrap().stop();
        }
        None
    });
    journal.start(Arc::new(replica)).unwrap();
    let mut taken = vec![recorder.submit(&*journal, Blob::new(0, 10)).unwrap()];
    entered.recv().unwrap();
    let refused = loop {
        match recorder.submit(&*journal, Blob::new(0, 10)) {
            Ok(id) => taken.push(id),
            Err(reason) => break reason,
        }
    };
    assert_eq!(refused, AbortReason::Overloaded { queued: 2 });
    gate.send(()).unwrap();
    for id in taken {
        assert_eq!(recorder.wait(id), End::Applied);
    }
    recorder.assert_kept();
}

/// Maximum values caused panics, from allocating that much memory or from an overflow.
#[test]
fn options_may_have_the_least_and_the_greatest_values() {
    for least in [false, true] {
        let (few, many) = if least {
            (0, 0)
        } else {
            (usize::MAX, u64::MAX)
        };
        let mut options = options();
        if !least {
            options.payload_bytes_max = few;
        }
        options.queue_entries_max = few;
        options.group_entries_max = few;
        options.group_bytes_max = few;
        options.compact_after_entries = CompactionLimit::Fixed(u64::MAX);
        options.compact_after_bytes = CompactionLimit::Fixed(u64::MAX);
        options.history_entries_kept = many;
        options.memory_entries_max = few;
        options.memory_bytes_max = few;
        options.file_entries_max = few;
        options.file_bytes_max = few;
        let dir = tempfile::tempdir().unwrap();
        for opened in 1..=3 {
            let (journal, recorder) = start(dir.path(), &options).unwrap();
            commit(&journal, &recorder, 0..5);
            assert_eq!(recorder.payloads().len(), opened * 5);
            journal.compact_now().unwrap();
            recorder.assert_kept();
        }
    }
}

/// With `compact_after_entries` 0, the journal saved an unchanged state again and again.
#[test]
fn an_unchanged_state_is_not_saved_again() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.compact_after_entries = CompactionLimit::Fixed(0);
    options.compact_after_bytes = CompactionLimit::Fixed(0);
    let recorder = Arc::new(Recorder::new());
    let saves = Arc::new(AtomicUsize::new(0));
    let mut replica = Hooked::new(&recorder);
    let counted = Arc::clone(&saves);
    replica.on_save = Box::new(move || {
        counted.fetch_add(1, Ordering::Relaxed);
        Ok(())
    });
    let journal = Journal::open_or_create(dir.path(), options).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    commit(&journal, &recorder, 0..2);
    for _ in 0..10 {
        journal.compact_now().unwrap();
    }
    journal.stop();
    let saves = saves.load(Ordering::Relaxed);
    assert!((10..=12).contains(&saves), "{saves} saves");
}

/// When the last handle was dropped on the journal's own thread, the journal unlocked its directory while it was still writing a
/// group. Another journal that had opened the directory lost data.
#[test]
fn the_directory_stays_locked_until_all_writes_have_ended() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    options.group_entries_max = 1;
    options.payload_bytes_max = 16 << 20;
    let recorder = Arc::new(Recorder::new());
    let (gate, opened) = channel::<()>();
    let opened = Mutex::new(opened);
    let last_handle = Arc::new(Mutex::new(None::<Journal>));
    let held = Arc::clone(&last_handle);
    let mut replica = Hooked::new(&recorder);
    replica.on_apply = Box::new(move |id| {
        match id.version.get() {
            1 => opened.lock().unwrap().recv().unwrap(),
            // The third is being written.
            2 => {
                drop(held.lock().unwrap().take());
                return Some(Applied::Diverged("a test".to_owned()));
            }
            _ => {}
        }
        None
    });
    let journal = Journal::open_or_create(dir.path(), options.clone()).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    let third = Blob::from(&vec![7; 16 << 20][..]);
    for payload in [Blob::new(1, 10), Blob::new(2, 10), third.clone()] {
        recorder.submit(&journal, payload).unwrap();
    }
    *last_handle.lock().unwrap() = Some(journal);
    gate.send(()).unwrap();

    let journal = loop {
        match Journal::open_or_create(dir.path(), options.clone()) {
            Ok(journal) => break journal,
            Err(StartError::Locked { .. }) => thread::yield_now(),
            Err(error) => panic!("{error}"),
        }
    };
    if proposer_testing::is_linux_or_skip() {
        let open: Vec<_> = fs::read_dir("/proc/self/fd")
            .unwrap()
            .filter_map(|entry| fs::read_link(entry.unwrap().path()).ok())
            .filter(|file| file.parent() == Some(&dir.path().join("log")))
            .collect();
        assert!(open.is_empty(), "{open:?}");
    }
    let recorder = Arc::new(Recorder::new());
    journal
        .start(Arc::clone(&recorder) as Arc<dyn Replica>)
        .unwrap();
    assert_eq!(
        recorder.payloads(),
        [Blob::new(1, 10), Blob::new(2, 10), third]
    );
    commit(&journal, &recorder, 3..6);
    drop(journal);
    let (_journal, again) = start(dir.path(), &options).unwrap();
    assert_eq!(again.payloads(), recorder.payloads());
}

/// A replica that stopped the journal from inside `lead` caused a deadlock with `start`.
#[test]
fn a_replica_may_stop_the_journal_when_it_becomes_the_leader() {
    let dir = tempfile::tempdir().unwrap();
    let journal = Arc::new(Journal::open_or_create(dir.path(), options()).unwrap());
    let recorder = Arc::new(Recorder::new());
    let mut replica = Hooked::new(&recorder);
    let stopped = Arc::downgrade(&journal);
    replica.on_lead = Box::new(move || stopped.upgrade().unwrap().stop());
    let (tell, started) = channel();
    let starting = Arc::clone(&journal);
    thread::spawn(move || tell.send(starting.start(Arc::new(replica))));
    let started = started.recv_timeout(PATIENCE);
    started.expect("the start ends").unwrap();
    let refused = recorder.submit(&*journal, Blob::new(0, 10));
    assert_eq!(refused, Err(AbortReason::Stopped));
}

/// The saving thread reports its end with a command. When the queue was full, the command was lost, and the state was never saved
/// again.
#[test]
fn the_end_of_a_save_is_noticed_even_if_the_queue_is_full() {
    let dir = tempfile::tempdir().unwrap();
    let mut options = options();
    (options.queue_entries_max, options.group_entries_max) = (1, 1);
    let recorder = Arc::new(Recorder::new());
    let (save, saving) = channel();
    let [(end_save, save_ended), (go_on, gone_on)] = [(); 2].map(|()| channel::<()>());
    let (save_ended, gone_on) = (Mutex::new(save_ended), Mutex::new(gone_on));
    let mut replica = Hooked::new(&recorder);
    replica.on_save = Box::new(move || {
        save.send(()).unwrap();
        save_ended.lock().unwrap().recv().unwrap();
        Ok(())
    });
    replica.on_apply = Box::new(move |id| {
        if id.version == Version::new(1) {
            gone_on.lock().unwrap().recv().unwrap();
        }
        None
    });
    let journal = Arc::new(Journal::open_or_create(dir.path(), options).unwrap());
    journal.start(Arc::new(replica)).unwrap();
    let (tell, compacted) = channel();
    let asked = Arc::clone(&journal);
    thread::spawn(move || tell.send(asked.compact_now()));
    saving.recv().unwrap();
    // One is being applied, and the next one fills the queue.
    while journal.stats().entries == 0 {
        let _ = recorder.submit(&*journal, Blob::new(0, 10));
    }
    while recorder.submit(&*journal, Blob::new(0, 10)).is_ok() {}
    end_save.send(()).unwrap();
    while crate::common::checkpoints(dir.path()).is_empty() {
        thread::yield_now();
    }
    go_on.send(()).unwrap();
    let compacted = compacted.recv_timeout(PATIENCE);
    compacted.expect("the save is noticed").unwrap();
}
