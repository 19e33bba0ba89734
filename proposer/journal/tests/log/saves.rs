//! When the journal saves its state, and that no commit waits for a save.

use std::io;
use std::path::Path;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;

use proposer::testing::{Blob, Recorder};
use proposer::{CompactionLimit, Proposer as _, Version};
use proposer_journal::{Journal, JournalOptions};

use crate::common::{Hooked, PATIENCE, checkpoints, commit};

/// Returns a gate's sender, and a function that passes the gate once for each message.
fn gate() -> (Sender<()>, impl Fn() -> io::Result<()> + Send + Sync) {
    let (open, opened) = channel();
    let opened: Mutex<Receiver<()>> = Mutex::new(opened);
    let pass = move || opened.lock().unwrap().recv().map_err(io::Error::other);
    (open, pass)
}

fn start(dir: &Path, options: JournalOptions, replica: Hooked) -> Journal {
    let journal = Journal::open_or_create(dir, options).unwrap();
    journal.start(Arc::new(replica)).unwrap();
    journal
}

/// The writer noticed the end of a save by itself, and began the next one. When the message about the first save arrived, the writer
/// waited for the second.
#[test]
fn no_commit_waits_for_a_save_that_follows_another_at_once() {
    const ROUNDS: u64 = 10;
    let (dir, recorder) = (tempfile::tempdir().unwrap(), Arc::new(Recorder::new()));
    let options = JournalOptions {
        compact_after_entries: CompactionLimit::Fixed(1),
        group_entries_max: 1,
        ..JournalOptions::default()
    };
    let ((end_save, pass_save), (apply, pass_apply)) = (gate(), gate());
    let (report, begun) = channel();
    let mut replica = Hooked::new(&recorder);
    replica.on_save = Box::new(move || {
        let _ = report.send(());
        pass_save()
    });
    replica.on_apply = Box::new(move |id| {
        if id.version.get() % 10 == 2 {
            let _ = pass_apply();
        }
        None
    });
    let journal = start(dir.path(), options, replica);
    // Dropped before the journal, so that a failure ends the test.
    let (end_save, apply) = (end_save, apply);
    commit(&journal, &recorder, 0..1);
    for round in 0..ROUNDS {
        begun.recv_timeout(PATIENCE).unwrap();
        // The save ends while the writer waits for the replica, and has proposals in its queue.
        for seed in 0..6 {
            recorder.submit(&journal, Blob::new(seed, 10)).unwrap();
        }
        let before = checkpoints(dir.path());
        end_save.send(()).unwrap();
        while checkpoints(dir.path()) == before {
            thread::yield_now();
        }
        apply.send(()).unwrap();
        commit(&journal, &recorder, 0..4);
        let last = Version::new(round * 10 + 11);
        let read = journal.history(last.previous().unwrap(), last, usize::MAX);
        assert_eq!(read.unwrap().len(), 1);
    }
    recorder.assert_kept();
}
