//! A replica that calls back into its test. The tests of `proposer-journal` include this file, too.

use std::io::{self, Read, Write};
use std::sync::{Arc, mpsc};
use std::thread;
use std::time::Duration;

use proposer::testing::{Blob, Recorder};
use proposer::{
    AbortReason, Applied, DecodeError, Faulty, LogPosition, Outcome, Payload, Peer, Proposal,
    ProposalId, Proposer, Replica, RestoreError, Term, Version,
};

/// How long to wait for something that must happen: far longer than anything takes on a slow machine.
pub(crate) const PATIENCE: Duration = Duration::from_mins(1);

/// A recorder with callbacks, which can also change the result of a call.
pub(crate) struct Hooked {
    pub(crate) recorder: Arc<Recorder>,
    pub(crate) on_lead: Box<dyn Fn() + Send + Sync>,
    pub(crate) on_apply: Box<dyn Fn(ProposalId) -> Option<Applied> + Send + Sync>,
    pub(crate) on_save: Box<dyn Fn() -> io::Result<()> + Send + Sync>,
    /// Maximum number of proposals that it applies from a group.
    pub(crate) group_max: usize,
}

impl Hooked {
    pub(crate) fn new(recorder: &Arc<Recorder>) -> Self {
        Self {
            recorder: Arc::clone(recorder),
            on_lead: Box::new(|| ()),
            on_apply: Box::new(|_| None),
            on_save: Box::new(|| Ok(())),
            group_max: usize::MAX,
        }
    }
}

impl Replica for Hooked {
    fn apply(&self, proposal: Proposal) -> Applied {
        let answer = (self.on_apply)(proposal.id);
        answer.unwrap_or_else(|| self.recorder.apply(proposal))
    }

    fn apply_group(&self, group: &mut dyn Iterator<Item = Proposal>) -> Applied {
        let mut applied = group.take(self.group_max).map(|one| self.apply(one));
        let refused = applied.find(|one| *one != Applied::Accepted);
        refused.unwrap_or(Applied::Accepted)
    }

    fn decode(&self, bytes: &[u8]) -> Result<Arc<dyn Payload>, DecodeError> {
        self.recorder.decode(bytes)
    }

    fn settle(&self, outcome: Outcome) {
        self.recorder.settle(outcome);
    }

    fn lead(&self, term: Term) {
        self.recorder.lead(term);
        (self.on_lead)();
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

    fn save(&self, out: &mut dyn Write) -> io::Result<LogPosition> {
        (self.on_save)()?;
        self.recorder.save(out)
    }

    fn restore(&self, from: &mut dyn Read) -> Result<LogPosition, RestoreError> {
        self.recorder.restore(from)
    }
}

/// A function that stops the replica's proposer.
pub(crate) type Stop = Arc<dyn Fn() + Send + Sync>;

/// Runs `play` with a proposer that is stopped from inside a call of its replica, on another thread, because it may deadlock.
/// Then checks that all proposals have ended, and that the replica was dropped.
pub(crate) fn stopped_in_a_call<P: Proposer>(
    faulty: Faulty<P>,
    hook: fn(&mut Hooked, Stop),
    play: fn(&Faulty<P>, &Recorder),
) {
    let (tell, told) = mpsc::channel();
    thread::spawn(move || {
        let (faulty, recorder) = (Arc::new(faulty), Arc::new(Recorder::new()));
        let mut replica = Hooked::new(&recorder);
        let way = Arc::downgrade(&faulty);
        hook(
            &mut replica,
            Arc::new(move || way.upgrade().unwrap().stop()),
        );
        faulty.start(Arc::new(replica)).unwrap();
        play(&faulty, &recorder);
        let late = recorder.submit(&*faulty, Blob::new(9, 10));
        assert_eq!(late, Err(AbortReason::Stopped));
        assert_eq!(recorder.in_flight(), 0);
        assert_eq!(Arc::strong_count(&recorder), 1, "the replica is dropped");
        recorder.assert_kept();
        tell.send(()).unwrap();
    });
    let ends = told.recv_timeout(PATIENCE);
    assert!(ends.is_ok(), "deadlock or panic: {ends:?}");
}

/// Stops the proposer while the second transaction is being applied.
pub(crate) fn at_the_second(replica: &mut Hooked, stop: Stop) {
    replica.on_apply = Box::new(move |id| {
        if id.version == Version::new(2) {
            stop();
            stop();
        }
        None
    });
}
