//! A proposer that the test controls.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use proposer::{
    AbortReason, Accepted, Applied, Caller, Change, Cluster, DecodeError, HistoryError, Key, Limits, LogHealth,
    Outcome, Proposal, Proposer, Rejected, Replica, StartError, Term, Version,
};
use store_core::{Schema, Store};

/// Accepts proposals, and keeps them until the test commits or drops them.
#[derive(Clone)]
pub struct Manual {
    inner: Arc<Inner>,
}

struct Inner {
    replica: Mutex<Option<Arc<dyn Replica>>>,
    taken: Mutex<Vec<Proposal>>,
    refuse: Mutex<Option<AbortReason>>,
    joins: AtomicBool,
    on_start: Mutex<Option<OnStart>>,
}

type OnStart = Box<dyn FnOnce(&dyn Replica) + Send>;

impl Manual {
    pub fn new() -> Self {
        let inner = Inner {
            replica: Mutex::new(None),
            taken: Mutex::new(Vec::new()),
            refuse: Mutex::new(None),
            joins: AtomicBool::new(false),
            on_start: Mutex::new(None),
        };
        Self {
            inner: Arc::new(inner),
        }
    }

    /// Sets what the log does in its start, before it leads.
    pub fn on_start(&self, work: impl FnOnce(&dyn Replica) + Send + 'static) {
        *self.inner.on_start.lock().unwrap() = Some(Box::new(work));
    }

    pub fn replica(&self) -> Arc<dyn Replica> {
        self.inner
            .replica
            .lock()
            .unwrap()
            .clone()
            .expect("the store is open")
    }

    /// Returns the versions of the pending proposals.
    pub fn taken(&self) -> Vec<u64> {
        self.inner
            .taken
            .lock()
            .unwrap()
            .iter()
            .map(|proposal| proposal.id.version.get())
            .collect()
    }

    pub fn proposals(&self) -> Vec<Proposal> {
        self.inner.taken.lock().unwrap().clone()
    }

    /// Commits the first `count` pending proposals.
    pub fn commit(&self, count: usize) {
        let first: Vec<_> = self.inner.taken.lock().unwrap().drain(..count).collect();
        for proposal in first {
            assert_eq!(self.replica().apply(proposal), Applied::Accepted);
        }
    }

    /// Commits the first `count` pending proposals as one group.
    pub fn commit_together(&self, count: usize) -> Applied {
        let first: Vec<_> = self.inner.taken.lock().unwrap().drain(..count).collect();
        self.replica().apply_group(&mut first.into_iter())
    }

    /// Sets whether new proposals end together with their predecessors.
    pub fn join(&self, joins: bool) {
        self.inner.joins.store(joins, Ordering::Relaxed);
    }

    /// Drops the pending proposals except the first `keep`. Reports them as unknown or as aborted.
    pub fn drop_after(&self, keep: usize, unknown: bool) -> Vec<Proposal> {
        let dropped: Vec<_> = self.inner.taken.lock().unwrap().drain(keep..).collect();
        let (from, reason) = (dropped[0].id, AbortReason::NotLeader { leader: None });
        let outcome = if unknown {
            Outcome::Unknown { from, reason }
        } else {
            Outcome::Aborted { from, reason }
        };
        self.replica().settle(outcome);
        dropped
    }

    /// Drops the pending proposals without reporting an outcome.
    pub fn forget(&self) {
        let lost = std::mem::take(&mut *self.inner.taken.lock().unwrap());
        drop(lost);
    }

    /// Rejects new proposals with this reason, or accepts them again for `None`.
    pub fn refuse(&self, reason: Option<AbortReason>) {
        *self.inner.refuse.lock().unwrap() = reason;
    }
}

impl Proposer for Manual {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        if let Some(work) = self.inner.on_start.lock().unwrap().take() {
            work(&*replica);
        }
        replica.lead(Term::new(1));
        *self.inner.replica.lock().unwrap() = Some(replica);
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        if let Some(reason) = self.inner.refuse.lock().unwrap().clone() {
            return Err(Rejected { proposal, reason });
        }
        self.inner.taken.lock().unwrap().push(proposal);
        Ok(Accepted {
            joins_previous: self.inner.joins.load(Ordering::Relaxed),
            turn: None,
        })
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        _: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        Err(HistoryError::OutOfOrder {
            after,
            through,
            current: Version::ZERO,
        })
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: None,
            encodes_payloads: true,
            is_read_replica: false,
            process: None,
        }
    }

    fn health(&self) -> LogHealth {
        LogHealth::default()
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {
        *self.inner.replica.lock().unwrap() = None;
    }
}

/// Returns the formats that a member with this schema announces.
pub fn formats<S: Schema>() -> Vec<u8> {
    let log = Manual::new();
    let _store = Store::<S>::new(log.clone()).unwrap();
    log.replica().formats()
}

/// Checks that a member with this schema reads these formats.
pub fn check_formats<S: Schema>(formats: &[u8]) -> Result<(), DecodeError> {
    let log = Manual::new();
    let _store = Store::<S>::new(log.clone()).unwrap();
    log.replica().check_formats(formats)
}
