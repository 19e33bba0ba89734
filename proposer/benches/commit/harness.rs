//! Drives a log with a replica that keeps only its position, so that a benchmark shows the cost of the log alone.
//!
//! The benchmarks of the durable logs include this file, too.

use std::io::{self, Read, Write};
use std::sync::{Arc, Condvar, Mutex, MutexGuard};

use criterion::measurement::WallTime;
use criterion::{BenchmarkGroup, BenchmarkId, Throughput};
use proposer::testing::Blob;
use proposer::{
    AbortReason, Applied, Caller, DecodeError, Epoch, Incarnation, LogPosition, Outcome, Payload,
    Peer, Proposal, ProposalId, Proposer, Replica, RestoreError, StartError, Term, Version,
};

/// Payload size in bytes: about that of an encoded task.
const PAYLOAD_BYTES: usize = 500;

/// A started log with its replica.
pub(crate) struct Harness<P> {
    proposer: P,
    replica: Arc<EmptyReplica>,
    payload: Arc<dyn Payload>,
}

impl<P: Proposer> Harness<P> {
    pub(crate) fn start(proposer: P) -> Result<Self, StartError> {
        let replica = Arc::new(EmptyReplica::default());
        proposer.start(Arc::clone(&replica) as Arc<dyn Replica>)?;
        Ok(Self {
            proposer,
            replica,
            payload: Blob::new(1, PAYLOAD_BYTES).into(),
        })
    }

    /// Adds `commit/N`, which submits N transactions and waits for the last, and `read`, which reads the newest transaction back.
    pub(crate) fn measure(&self, group: &mut BenchmarkGroup<'_, WallTime>) {
        for count in [1, 64, 512] {
            group.throughput(Throughput::Elements(count));
            group.bench_function(BenchmarkId::new("commit", count), |bencher| {
                bencher.iter(|| self.commit(count));
            });
        }
        let (after, through) = (self.commit(1), self.commit(1));
        group.throughput(Throughput::Elements(1));
        group.bench_function("read", |bencher| {
            bencher.iter(|| {
                let changes = self.proposer.history(after, through, usize::MAX);
                changes.expect("the log has its newest transaction")
            });
        });
    }

    /// Commits `count` transactions, and returns the version of the last.
    fn commit(&self, count: u64) -> Version {
        let (term, position) = {
            let state = self.replica.wait_until(|state| state.term.is_some());
            (state.term.expect("the replica leads"), state.position)
        };
        let mut version = position.version;
        for _ in 0..count {
            version = version.next();
            let proposal = Proposal {
                id: ProposalId {
                    term,
                    incarnation: Incarnation::ZERO,
                    version,
                },
                epoch: position.epoch,
                payload: Arc::clone(&self.payload),
            };
            self.proposer
                .propose(proposal, Caller::Other)
                .expect("the log accepts it");
        }
        drop(self.replica.wait_until(|state| {
            state.awaited = (state.position.version < version).then_some(version);
            state.awaited.is_none()
        }));
        version
    }
}

/// A replica without content.
#[derive(Default)]
struct EmptyReplica {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Default)]
struct State {
    position: LogPosition,
    /// The term in which this replica became the leader.
    term: Option<Term>,
    /// The version that the submitter waits for. A notification for every version would cost more than a commit on `Loopback`.
    awaited: Option<Version>,
    /// Why the measurement cannot go on. The submitter reports it, because a panic on the log's thread would leave the submitter waiting.
    failure: Option<String>,
}

impl EmptyReplica {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().expect("no thread has panicked")
    }

    fn wait_until(&self, mut reached: impl FnMut(&mut State) -> bool) -> MutexGuard<'_, State> {
        let waits = |state: &mut State| state.failure.is_none() && !reached(state);
        let state = self.changed.wait_while(self.state(), waits);
        let state = state.expect("no thread has panicked");
        if let Some(failure) = state.failure.clone() {
            drop(state);
            panic!("{failure}");
        }
        state
    }

    fn fail(&self, failure: String) {
        self.state().failure = Some(failure);
        self.changed.notify_all();
    }
}

impl Replica for EmptyReplica {
    fn apply(&self, proposal: Proposal) -> Applied {
        let mut state = self.state();
        state.position = LogPosition::of(&proposal);
        if state.awaited == Some(proposal.id.version) {
            self.changed.notify_all();
        }
        Applied::Accepted
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        Ok(Blob::from(bytes).into())
    }

    fn settle(&self, outcome: Outcome) {
        self.fail(format!("the log has dropped a proposal: {outcome:?}"));
    }

    fn lead(&self, term: Term) {
        self.state().term = Some(term);
        self.changed.notify_all();
    }

    fn follow(&self, _: Option<Peer>) {}

    fn end(&self, reason: AbortReason) {
        self.fail(format!("the log has ended: {reason}"));
    }

    fn log_position(&self) -> LogPosition {
        self.state().position
    }

    fn save(&self, out: &mut dyn Write) -> io::Result<LogPosition> {
        let position = self.log_position();
        for number in [
            position.version.get(),
            position.epoch.get(),
            position.term.get(),
        ] {
            out.write_all(&number.to_le_bytes())?;
        }
        Ok(position)
    }

    fn restore(&self, from: &mut dyn Read) -> Result<LogPosition, RestoreError> {
        let mut number = || {
            let mut bytes = [0; 8];
            from.read_exact(&mut bytes)?;
            Ok::<_, io::Error>(u64::from_le_bytes(bytes))
        };
        let position = LogPosition {
            version: Version::new(number()?),
            epoch: Epoch::new(number()?),
            term: Term::new(number()?),
            incarnation: Incarnation::ZERO,
        };
        self.state().position = position;
        Ok(position)
    }
}
