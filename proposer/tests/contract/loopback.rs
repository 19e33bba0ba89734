//! Behaviour of a loopback that the conformance suite does not cover.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, mpsc};
use std::thread;

use crate::hooked::{Hooked, PATIENCE};
use proposer::testing::{Blob, Recorder};
use proposer::{AbortReason, Caller, Epoch, Loopback, Proposal, Proposer, Term, Version};

/// The log continued after a transaction on which the replica had panicked. The replica had not applied it, so the log rejected
/// all of its later proposals as superseded.
#[test]
fn a_replica_that_panics_ends_the_log() {
    let recorder = Arc::new(Recorder::new());
    let mut replica = Hooked::new(&recorder);
    replica.on_apply = Box::new(|id| {
        assert!(id.version < Version::new(3), "a test of what a panic does");
        None
    });
    let log = Loopback::new();
    log.start(Arc::new(replica)).unwrap();
    for seed in 0..2 {
        recorder.submit(&log, Blob::new(seed, 10)).unwrap();
    }
    let third = catch_unwind(AssertUnwindSafe(|| recorder.submit(&log, Blob::new(2, 10))));
    assert!(third.is_err(), "the submitter sees the panic");
    let proposal = Proposal {
        id: proposer::ProposalId {
            term: Term::new(1),
            incarnation: proposer::Incarnation::new(1),
            version: Version::new(3),
        },
        epoch: Epoch::new(1),
        payload: Blob::new(3, 10).into(),
    };
    let reason = log.propose(proposal, Caller::Other).unwrap_err().reason;
    let what = "the replica panicked on transaction 3 (term 1.0)";
    assert_eq!(reason, AbortReason::Failed(what.to_owned()));
    assert_eq!(recorder.ended(), Some(reason));
}

/// Returns a loopback and a replica that can stop it: `hook` gets a function that does so.
fn stopped_by(
    hook: impl FnOnce(&mut Hooked, Box<dyn Fn() + Send + Sync>),
) -> (Arc<Loopback>, Arc<Recorder>, Hooked) {
    let (log, recorder) = (Arc::new(Loopback::new()), Arc::new(Recorder::new()));
    let way = Arc::clone(&log);
    let mut replica = Hooked::new(&recorder);
    hook(&mut replica, Box::new(move || way.stop()));
    (log, recorder, replica)
}

/// Runs `work` on another thread, and returns whether it ends. It may deadlock.
fn ends(work: impl FnOnce() + Send + 'static) -> bool {
    let (tell, told) = mpsc::channel();
    thread::spawn(move || {
        work();
        tell.send(()).unwrap();
    });
    told.recv_timeout(PATIENCE).is_ok()
}

/// A callback on the committing thread that stopped the log caused a deadlock.
#[test]
fn a_replica_may_stop_the_log_while_it_applies() {
    let (log, recorder, replica) = stopped_by(|replica, stop| {
        replica.on_apply = Box::new(move |id| {
            if id.version == Version::new(2) {
                stop();
                stop();
            }
            None
        });
    });
    assert!(ends(move || {
        log.start(Arc::new(replica)).unwrap();
        for seed in 0..2 {
            recorder.submit(&log, Blob::new(seed, 10)).unwrap();
        }
        let late = recorder.submit(&log, Blob::new(2, 10));
        assert_eq!(late, Err(AbortReason::Stopped));
        assert_eq!(
            recorder.payloads().len(),
            2,
            "the current transaction is applied"
        );
        assert_eq!(Arc::strong_count(&recorder), 1, "the replica is dropped");
        recorder.assert_kept();
    }));
}

#[test]
fn a_replica_may_stop_the_log_when_it_becomes_the_leader() {
    let (log, recorder, replica) = stopped_by(|replica, stop| replica.on_lead = stop);
    assert!(ends(move || {
        log.start(Arc::new(replica)).unwrap();
        let late = recorder.submit(&log, Blob::new(0, 10));
        assert_eq!(late, Err(AbortReason::Stopped));
        assert_eq!(Arc::strong_count(&recorder), 1, "the replica is dropped");
    }));
}

/// Only the committing thread does not wait. On any other thread, `stop` returns after all accepted proposals have ended.
#[test]
fn stopping_on_another_thread_waits_for_the_current_transaction() {
    let (log, recorder) = (Arc::new(Loopback::new()), Arc::new(Recorder::new()));
    let mut replica = Hooked::new(&recorder);
    let (tell, told) = mpsc::channel();
    let (way, seen) = (Arc::clone(&log), Arc::clone(&recorder));
    replica.on_apply = Box::new(move |_| {
        let (log, recorder) = (Arc::clone(&way), Arc::clone(&seen));
        let stopping = thread::spawn(move || {
            log.stop();
            recorder.payloads().len()
        });
        tell.send(stopping).unwrap();
        None
    });
    log.start(Arc::new(replica)).unwrap();
    recorder.submit(&log, Blob::new(0, 10)).unwrap();
    assert_eq!(told.recv().unwrap().join().unwrap(), 1);
}
