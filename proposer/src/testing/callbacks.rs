//! The checks of what user code may do while a proposer calls its replica. A store wakes tasks there, and a waker may read or close it.

use std::sync::Arc;
use std::sync::mpsc::channel;
use std::thread;
use std::time::Duration;

use crate::testing::recorder::PATIENCE;
use crate::testing::{Blob, Recorder};
use crate::{HistoryError, Proposer, Replica as _, Version};

/// A call that waits for nothing counts as a deadlock after this time.
const DEADLOCK_AFTER: Duration = Duration::from_secs(10);
/// Number of proposals to submit at most. A proposer that injects faults may drop the first ones.
const PROPOSALS_MAX: u64 = 4_000;

pub(super) fn it_answers_inside_apply<P: Proposer>(proposer: P) {
    inside_apply(proposer, "a question", |proposer, version| {
        let _ = (proposer.health(), proposer.limits());
        let before = version.previous().unwrap_or_default();
        match proposer.history(before, version, usize::MAX) {
            Ok(changes) if changes.len() == 1 => Ok(()),
            Err(HistoryError::Compacted { .. }) => Ok(()),
            other => Err(format!("the history lacks the transaction: {other:?}")),
        }
    });
}

pub(super) fn it_stops_inside_apply<P: Proposer>(proposer: P) {
    inside_apply(proposer, "stop", |proposer, _| {
        proposer.stop();
        Ok(())
    });
}

/// Runs `call` inside the first `apply` that is accepted. Another thread submits the proposals, so that this one survives a deadlock.
fn inside_apply<P: Proposer>(proposer: P, what: &str, call: fn(&P, Version) -> Result<(), String>) {
    let (proposer, recorder) = (Arc::new(proposer), Arc::new(Recorder::new()));
    let ((begins, begun), (returns, returned)) = (channel(), channel());
    let called = Arc::clone(&proposer);
    recorder.inside_next_apply(move |version| {
        // Sending fails only if the check has given up.
        let _ = begins.send(());
        let result = call(&called, version);
        drop(called);
        let _ = returns.send(result);
    });
    let started = proposer.start(Arc::clone(&recorder) as _);
    started.expect("a start because the log is intact");
    let (log, replica) = (Arc::clone(&proposer), Arc::clone(&recorder));
    let writer = thread::spawn(move || {
        (0..PROPOSALS_MAX)
            .take_while(|_| replica.log_position().version == Version::ZERO)
            .filter_map(|seed| replica.submit(&log, Blob::new(seed, 40)).ok())
            .last()
    });
    let begun = begun.recv_timeout(PATIENCE);
    assert!(begun.is_ok(), "inside apply: no proposal was applied");
    match returned.recv_timeout(DEADLOCK_AFTER) {
        Ok(Ok(())) => {}
        Ok(Err(problem)) => panic!("inside apply: {problem}"),
        Err(error) => panic!("inside apply: {what} has deadlocked or panicked: {error}"),
    }
    let last = writer
        .join()
        .expect("inside apply: `propose` does not panic");
    proposer.stop();
    // After a stop on its own thread, a proposer ends the other proposals later.
    if let Some(last) = last {
        recorder.wait(last);
    }
    recorder.assert_kept();
}
