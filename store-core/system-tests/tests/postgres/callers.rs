//! A blocking caller commits its proposal on its own thread while the log is idle.

use std::io;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Weak};
use std::thread::{self, ThreadId};

use proposer::testing::{Blob, End, Recorder};
use proposer::{
    AbortReason, Applied, CompactionLimit, DecodeError, LogPosition, Outcome, Payload, Peer,
    Proposal, Proposer as _, Replica, RestoreError, Term,
};
use proposer_postgres::Postgres;
use statehouse::prelude::*;
use tokio::runtime::Runtime;

use crate::ledger::{Ledger, write};
use crate::support::{calm, latest, site, until};

fn update(log: &Postgres, recorder: &Recorder, seed: u64) -> End {
    let id = recorder.submit_blocking(log, Blob::new(seed, 10));
    id.map_or_else(End::Rejected, |id| recorder.wait(id))
}

#[test]
fn only_a_caller_outside_of_a_runtime_commits_on_its_own_thread() {
    let store: Ledger = site!().create();
    let is_on_caller = Arc::new(AtomicBool::new(false));
    let (seen, caller) = (Arc::clone(&is_on_caller), thread::current().id());
    let _watch = store.watch(Watch::everything().filter(move |_| {
        seen.fetch_or(thread::current().id() == caller, SeqCst);
        false
    }));
    Runtime::new().unwrap().block_on(async {
        (0..20).for_each(|_| _ = write(&store, "a"));
    });
    assert!(!is_on_caller.load(SeqCst) && latest(&store).len() == 20);
    // The log's thread may be awake for its periodic check.
    until("a commit on this thread", || {
        write(&store, "b");
        is_on_caller.load(SeqCst).then_some(())
    });
}

/// Stops its log, or panics, when it applies on the caller's thread.
struct Hooked {
    recorder: Arc<Recorder>,
    caller: ThreadId,
    log: Weak<Postgres>,
    panics: bool,
}

impl Replica for Hooked {
    fn apply(&self, proposal: Proposal) -> Applied {
        if thread::current().id() == self.caller {
            assert!(!self.panics, "a test");
            self.log.upgrade().unwrap().stop();
        }
        self.recorder.apply(proposal)
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        self.recorder.decode(bytes)
    }

    fn settle(&self, outcome: Outcome) {
        self.recorder.settle(outcome);
    }

    fn lead(&self, term: Term) {
        self.recorder.lead(term);
    }

    fn follow(&self, leader: Option<Peer>) {
        self.recorder.follow(leader);
    }

    fn end(&self, reason: AbortReason) {
        self.recorder.end(reason);
    }

    fn log_position(&self) -> LogPosition {
        self.recorder.log_position()
    }

    fn save(&self, out: &mut dyn io::Write) -> io::Result<LogPosition> {
        self.recorder.save(out)
    }

    fn restore(&self, from: &mut dyn io::Read) -> Result<LogPosition, RestoreError> {
        self.recorder.restore(from)
    }
}

#[test]
fn the_replica_may_stop_the_log_or_panic_on_the_callers_thread() {
    for panics in [false, true] {
        let log = Arc::new(site!().database().create());
        let recorder = Arc::new(Recorder::new());
        let replica = Hooked {
            recorder: Arc::clone(&recorder),
            caller: thread::current().id(),
            log: Arc::downgrade(&log),
            panics,
        };
        log.start(Arc::new(replica)).unwrap();
        let end = until("the end of the log", || match update(&log, &recorder, 0) {
            End::Rejected(reason) | End::Unknown(reason) => Some(reason),
            _ => None,
        });
        assert_eq!(matches!(end, AbortReason::Failed(_)), panics, "{end}");
        log.stop();
    }
}

#[test]
fn the_contract_holds_while_callers_and_the_thread_take_turns_until_a_stop() {
    for threads in 1..=3 {
        let (site, mut options) = (site!(), calm());
        options.compaction = CompactionLimit::Fixed(4_000);
        let database = site.database().options(options);
        let (log, recorder) = (database.create(), Arc::new(Recorder::new()));
        log.start(recorder.clone()).unwrap();
        let write = || {
            for seed in 0.. {
                if seed % 5 == 0 {
                    _ = recorder.submit(&log, Blob::new(seed, 10));
                }
                match update(&log, &recorder, seed) {
                    End::Applied => {}
                    end => return assert_eq!(end, End::Rejected(AbortReason::Stopped)),
                }
            }
        };
        thread::scope(|scope| {
            (0..threads).for_each(|_| _ = scope.spawn(write));
            until("some commits", || {
                (recorder.payloads().len() > 500).then_some(())
            });
            log.stop();
        });
        recorder.assert_kept();
        let (log, restarted) = (database.open(), Arc::new(Recorder::new()));
        log.start(restarted.clone()).unwrap();
        assert_eq!(restarted.payloads(), recorder.payloads());
    }
}
