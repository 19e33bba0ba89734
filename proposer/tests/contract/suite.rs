//! Tests of the conformance suite: it detects each violation of the contract, and names it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, Weak};
use std::thread;

use proposer::testing::{Blob, conformance, durability};
use proposer::{
    AbortReason, Accepted, Applied, Caller, Change, Cluster, Epoch, HistoryError, Incarnation, Key,
    Limits, LogHealth, Loopback, LoopbackOptions, Outcome, Proposal, ProposalId, Proposer,
    Rejected, Replica, StartError, Term, Turn, Version,
};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Violation {
    ForgetsOne,
    AppliesTwice,
    AppliesWhatItAborted,
    SettlesWhatItApplied,
    AltersThePayload,
    AltersWhatItRefuses,
    FollowsInsidePropose,
    AppliesForeignProposalInsidePropose,
    OverlapsCalls,
    DropsOneAndGoesOn,
    LeadsUnderTheSameTerm,
    StartsTwice,
    TakesAfterStop,
    KeepsTheReplica,
    HasAGap,
    HasAGapInParts,
    ReadsOutOfOrder,
    AppliesAfterTheEnd,
    GivesEveryCallerATurn,
}

/// A loopback that violates the contract in one way, from the third proposal on.
struct Broken {
    inner: Loopback,
    violation: Violation,
    replica: Mutex<Option<Arc<dyn Replica>>>,
    /// A proposal that it accepted but has not forwarded.
    held: Mutex<Option<ProposalId>>,
}

impl Broken {
    fn new(violation: Violation) -> Self {
        Self {
            inner: Loopback::new(),
            violation,
            replica: Mutex::default(),
            held: Mutex::default(),
        }
    }
}

impl Proposer for Broken {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        *self.replica.lock().unwrap() = Some(Arc::clone(&replica));
        match self.inner.start(replica) {
            Err(StartError::Started) if self.violation == Violation::StartsTwice => Ok(()),
            result => result,
        }
    }

    fn propose(&self, mut proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let Some(replica) = self.replica.lock().unwrap().clone() else {
            return self.inner.propose(proposal, caller);
        };
        let original = proposal.clone();
        let from = proposal.id;
        if from.version < Version::new(3) {
            return self.inner.propose(proposal, caller);
        }
        let reason = AbortReason::Superseded;
        match self.violation {
            Violation::ForgetsOne => return Ok(Accepted::default()),
            Violation::AppliesWhatItAborted => replica.settle(Outcome::Aborted { from, reason }),
            Violation::AltersThePayload => proposal.payload = Blob::new(0, 3).into(),
            Violation::AltersWhatItRefuses => {
                proposal.payload = Blob::new(0, 3).into();
                return Err(Rejected { proposal, reason });
            }
            Violation::FollowsInsidePropose => replica.follow(None),
            Violation::AppliesForeignProposalInsidePropose => {
                drop(replica.apply(foreign()));
            }
            Violation::OverlapsCalls if from.version == Version::new(3) => {
                overlap(&*replica);
            }
            // Drops the first proposal, but applies the second, which was built on it.
            Violation::DropsOneAndGoesOn => {
                let held = self.held.lock().unwrap().take();
                if let Some(from) = held {
                    replica.settle(Outcome::Aborted { from, reason });
                    drop(replica.apply(proposal));
                } else {
                    *self.held.lock().unwrap() = Some(from);
                }
                return Ok(Accepted::default());
            }
            Violation::LeadsUnderTheSameTerm => replica.lead(Term::new(1)),
            Violation::AppliesAfterTheEnd => replica.end(reason),
            _ => {}
        }
        self.inner.propose(proposal, caller)?;
        match self.violation {
            Violation::AppliesTwice => drop(replica.apply(original)),
            Violation::SettlesWhatItApplied => {
                let reason = AbortReason::Superseded;
                replica.settle(Outcome::Unknown { from, reason });
            }
            Violation::GivesEveryCallerATurn => {
                return Ok(Accepted {
                    joins_previous: false,
                    turn: Some(Turn::new(|| (), || ())),
                });
            }
            _ => {}
        }
        Ok(Accepted::default())
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        match self.inner.history(after, through, bytes_max) {
            Ok(mut changes) if self.violation == Violation::HasAGap && changes.len() > 2 => {
                changes.remove(1);
                Ok(changes)
            }
            Ok(mut changes)
                if self.violation == Violation::HasAGapInParts && bytes_max < usize::MAX =>
            {
                changes.drain(..1);
                Ok(changes)
            }
            Err(HistoryError::OutOfOrder { .. })
                if self.violation == Violation::ReadsOutOfOrder =>
            {
                Ok(Vec::new())
            }
            result => result,
        }
    }

    fn limits(&self) -> Limits {
        self.inner.limits()
    }

    fn health(&self) -> LogHealth {
        self.inner.health()
    }

    fn key(&self) -> Option<Key> {
        self.inner.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.inner.cluster()
    }

    fn stop(&self) {
        if self.violation != Violation::TakesAfterStop {
            self.inner.stop();
        }
        if self.violation != Violation::KeepsTheReplica {
            *self.replica.lock().unwrap() = None;
        }
    }
}

/// A proposal that the replica did not make, and that it skips.
fn foreign() -> Proposal {
    Proposal {
        id: ProposalId {
            term: Term::ZERO,
            incarnation: Incarnation::ZERO,
            version: Version::ZERO,
        },
        epoch: Epoch::new(1),
        payload: Blob::new(0, 3).into(),
    }
}

/// Calls the replica from two threads often enough that some calls overlap.
fn overlap(replica: &dyn Replica) {
    thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                for _ in 0..20_000 {
                    drop(replica.apply(foreign()));
                }
            });
        }
    });
}

fn failure(check: impl FnOnce()) -> String {
    let panic = catch_unwind(AssertUnwindSafe(check)).expect_err("the suite detects the violation");
    let text = panic.downcast_ref::<String>().cloned();
    text.or_else(|| panic.downcast_ref::<&str>().map(ToString::to_string))
        .expect("a panic with a message")
}

#[test]
fn the_suite_names_each_violation() {
    for (violation, name) in [
        (Violation::ForgetsOne, "ends once"),
        (Violation::AppliesTwice, "ends once"),
        (Violation::AppliesWhatItAborted, "ends once"),
        (Violation::SettlesWhatItApplied, "ends once"),
        (
            Violation::AltersThePayload,
            "differs from the submitted proposal",
        ),
        (Violation::AltersWhatItRefuses, "not returned unchanged"),
        (Violation::FollowsInsidePropose, "inside propose: follow"),
        (
            Violation::AppliesForeignProposalInsidePropose,
            "inside propose: apply",
        ),
        (Violation::OverlapsCalls, "calls never overlap"),
        (
            Violation::DropsOneAndGoesOn,
            "was settled, but is not in flight",
        ),
        (
            Violation::LeadsUnderTheSameTerm,
            "not greater than all earlier ones",
        ),
        (
            Violation::GivesEveryCallerATurn,
            "its caller does not block",
        ),
        (Violation::StartsTwice, "Ok(())"),
        (Violation::TakesAfterStop, "stop: accepts no more proposals"),
        (Violation::KeepsTheReplica, "stop: drops the replica"),
        (Violation::HasAGap, "history: ascending, without gaps"),
        (Violation::HasAGapInParts, "history in parts"),
        (Violation::ReadsOutOfOrder, "Ok([])"),
        (
            Violation::AppliesAfterTheEnd,
            "end: apply was called after it",
        ),
    ] {
        let text = failure(|| conformance(|| Broken::new(violation)));
        assert!(text.contains(name), "{violation:?}: {text}");
    }
}

/// Mistakes that a first proposer is likely to have. Each once passed the suite, and then failed under a store.
#[derive(Clone, Copy, PartialEq)]
enum Mistake {
    AddsOne,
    LocksInStop,
    FailsOnLargePayloads,
    DeclaresTooHighALimit,
    TakesAnyTerm,
    ReusesTerms,
    ForgetsIncarnations,
}

/// A loopback with a mistake. It holds the lock of its last version while it calls the replica.
struct Flawed(Loopback, Mistake, Mutex<Version>, Arc<Mutex<Disk>>);

/// What a [`Flawed`] finds again after a restart.
#[derive(Default)]
struct Disk {
    proposals: Vec<Proposal>,
    starts: u64,
    replica: Option<Weak<dyn Replica>>,
}

impl Flawed {
    fn open(mistake: Mistake, disk: &Arc<Mutex<Disk>>) -> Self {
        let mut options = LoopbackOptions::default();
        if mistake != Mistake::ReusesTerms {
            options.first_term = Term::new(disk.lock().unwrap().starts + 1);
        }
        Self(
            Loopback::with(options),
            mistake,
            Mutex::default(),
            Arc::clone(disk),
        )
    }
}

impl Proposer for Flawed {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let mut disk = self.3.lock().unwrap();
        for proposal in &disk.proposals {
            assert_eq!(replica.apply(proposal.clone()), Applied::Accepted);
        }
        (disk.starts, disk.replica) = (disk.starts + 1, Some(Arc::downgrade(&replica)));
        self.0.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let (mut last, version) = (self.2.lock().unwrap(), proposal.id.version);
        let (size, max) = (proposal.payload.encoded_len(), 1_000);
        let reason = match self.1 {
            Mistake::AddsOne if version > last.next() => AbortReason::Superseded,
            Mistake::FailsOnLargePayloads if size > max => AbortReason::Failed("too big".into()),
            Mistake::DeclaresTooHighALimit if size > max => AbortReason::TooLarge { size, max },
            Mistake::TakesAnyTerm if proposal.id.term == Term::new(2) => {
                let replica = self.3.lock().unwrap().replica.clone().unwrap();
                let _ = replica.upgrade().unwrap().apply(proposal);
                return Ok(Accepted::default());
            }
            _ => {
                let mut stored = proposal.clone();
                if self.1 == Mistake::ForgetsIncarnations {
                    stored.id.incarnation = Incarnation::ZERO;
                }
                let accepted = self.0.propose(proposal, caller)?;
                *last = version.max(*last);
                self.3.lock().unwrap().proposals.push(stored);
                return Ok(accepted);
            }
        };
        Err(Rejected { proposal, reason })
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.0.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: (self.1 == Mistake::DeclaresTooHighALimit).then_some(2_000),
            ..self.0.limits()
        }
    }

    fn health(&self) -> LogHealth {
        self.0.health()
    }

    fn key(&self) -> Option<Key> {
        self.0.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        self.0.cluster()
    }

    fn stop(&self) {
        let _lock = (self.1 == Mistake::LocksInStop).then(|| self.2.lock());
        self.0.stop();
    }
}

fn failure_of(mistake: Mistake) -> String {
    failure(|| conformance(|| Flawed::open(mistake, &Arc::default())))
}

#[test]
fn the_suite_finds_a_log_that_mistakes_a_restore_a_size_or_a_term() {
    for (mistake, name) in [
        (Mistake::AddsOne, "leap: it was not applied"),
        (Mistake::FailsOnLargePayloads, "refused as `TooLarge`"),
        (Mistake::DeclaresTooHighALimit, "2000 bytes were refused"),
        (Mistake::TakesAnyTerm, "a stranger was applied"),
    ] {
        let text = failure_of(mistake);
        assert!(text.contains(name), "{text}");
    }
}

/// It sleeps for ten seconds, because only time tells a deadlock.
#[test]
#[ignore = "waits for timeouts: cargo xtask ci ignored"]
fn the_suite_finds_a_log_that_deadlocks_when_a_waker_closes_the_store() {
    let text = failure_of(Mistake::LocksInStop);
    assert!(text.contains("stop has deadlocked"), "{text}");
}

#[test]
fn a_log_that_forgets_is_not_durable() {
    let text = failure(|| durability(Loopback::new));
    assert!(text.contains("the previous state"), "{text}");
}

#[test]
fn a_log_that_forgets_a_term_or_an_incarnation_is_not_durable() {
    for (mistake, name) in [
        (Mistake::ReusesTerms, "a greater term"),
        (Mistake::ForgetsIncarnations, "the previous position"),
    ] {
        let disk = Arc::default();
        let text = failure(|| durability(|| Flawed::open(mistake, &disk)));
        assert!(text.contains(name), "{text}");
    }
}
