//! Payloads whose `Drop` calls the log. A log must not drop evicted payloads while it holds a lock that such a call needs.

use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;

use proposer::{
    AbortReason, Applied, Caller, DecodeError, Epoch, Incarnation, LogPosition, Loopback,
    LoopbackOptions, Outcome, Payload, Peer, Proposal, ProposalId, Proposer, Replica, RestoreError,
    Term, Version,
};
use proposer_journal::{Journal, JournalOptions};

use crate::common::PATIENCE;

type Log = Arc<dyn Proposer>;

/// A payload that passes its number to a callback when it is dropped.
struct Curious(u64, Arc<dyn Fn(u64) + Send + Sync>);

impl Drop for Curious {
    fn drop(&mut self) {
        (self.1)(self.0);
    }
}

impl Payload for Curious {
    fn encoded_len(&self) -> usize {
        1
    }
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(0);
    }
}

/// A replica that accepts everything.
#[derive(Default)]
struct Accepting(Mutex<LogPosition>);

impl Replica for Accepting {
    fn apply(&self, proposal: Proposal) -> Applied {
        *self.0.lock().unwrap() = LogPosition::of(&proposal);
        Applied::Accepted
    }
    fn decode(&self, _: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        Ok(Arc::new(Curious(0, Arc::new(|_| ()))))
    }
    fn settle(&self, _: Outcome) {}
    fn lead(&self, _: Term) {}
    fn follow(&self, _: Option<Peer>) {}

    fn end(&self, _: AbortReason) {}
    fn log_position(&self) -> LogPosition {
        *self.0.lock().unwrap()
    }
    fn save(&self, _: &mut dyn Write) -> io::Result<LogPosition> {
        Err(io::ErrorKind::Unsupported.into())
    }
    fn restore(&self, _: &mut dyn Read) -> Result<LogPosition, RestoreError> {
        Ok(self.log_position())
    }
}

/// Commits up to four transactions, and returns how many succeeded.
fn commit(
    log: &Log,
    replica: &Arc<Accepting>,
    on_drop: impl Fn(u64) + Send + Sync + 'static,
) -> u64 {
    let on_drop = Arc::new(on_drop);
    log.start(Arc::clone(replica) as Arc<dyn Replica>).unwrap();
    for number in 1..=4 {
        let proposal = Proposal {
            id: ProposalId {
                term: Term::new(1),
                incarnation: Incarnation::ZERO,
                version: Version::new(number),
            },
            epoch: Epoch::new(1),
            payload: Arc::new(Curious(number, on_drop.clone())) as _,
        };
        if log.propose(proposal, Caller::Other).is_err() {
            break;
        }
    }
    log.stop();
    replica.log_position().version.get()
}

/// Runs `play` with each log, on another thread, because it may deadlock. The logs keep one transaction in memory.
fn with_each_log(play: fn(Log)) {
    let dir = tempfile::tempdir().unwrap();
    let options = JournalOptions {
        memory_entries_max: 1,
        ..JournalOptions::default()
    };
    let journal = Journal::open_or_create(dir.path(), options).unwrap();
    let options = LoopbackOptions {
        history_entries_max: 1,
        ..LoopbackOptions::default()
    };
    let logs: [Log; 2] = [Arc::new(journal), Arc::new(Loopback::with(options))];
    for log in logs {
        let (tell, told) = mpsc::channel();
        thread::spawn(move || {
            play(log);
            tell.send(()).unwrap();
        });
        let ends = told.recv_timeout(PATIENCE);
        assert!(ends.is_ok(), "deadlock or panic: {ends:?}");
    }
}

/// Evicted transactions were dropped while the history was locked.
#[test]
fn dropping_an_evicted_payload_may_read_the_log() {
    with_each_log(|log| {
        let looks = Arc::new(AtomicUsize::new(0));
        let (asked, seen) = (Arc::downgrade(&log), Arc::clone(&looks));
        let on_drop = move |_| {
            if let Some(log) = asked.upgrade() {
                assert!(
                    log.history(Version::ZERO, Version::ZERO, usize::MAX)
                        .is_ok()
                );
                seen.fetch_add(1, Ordering::Relaxed);
            }
        };
        assert_eq!(commit(&log, &Arc::default(), on_drop), 4);
        // The replica and the history share each payload. So the first three are dropped when they are evicted, and the log keeps the last.
        assert_eq!(looks.load(Ordering::Relaxed), 3);
    });
}

/// A panic in `Drop` affects neither the evicted transaction nor the one that evicts it: both are committed.
#[test]
fn dropping_an_evicted_payload_may_panic() {
    with_each_log(|log| {
        let (replica, panics) = (Arc::<Accepting>::default(), Arc::new(AtomicUsize::new(0)));
        let (seen, counted) = (Arc::clone(&replica), Arc::clone(&panics));
        let on_drop = move |number| {
            if number < seen.log_position().version.get() {
                counted.fetch_add(1, Ordering::Relaxed);
                panic!("a deliberate panic");
            }
        };
        assert_eq!(commit(&log, &replica, on_drop), 4);
        assert_eq!(panics.load(Ordering::Relaxed), 3);
    });
}

/// An evicted payload is dropped after the transaction that evicts it was processed.
#[test]
fn dropping_an_evicted_payload_may_stop_the_log() {
    with_each_log(|log| {
        let replica = Arc::<Accepting>::default();
        let (asked, seen) = (Arc::downgrade(&log), Arc::clone(&replica));
        let on_drop = move |number| {
            if number < seen.log_position().version.get()
                && let Some(log) = asked.upgrade()
            {
                log.stop();
            }
        };
        assert!(commit(&log, &replica, on_drop) >= 2);
    });
}
