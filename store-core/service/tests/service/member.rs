//! A log that plays a member of a cluster. It forwards to its own handler, with scripted errors, and leads when the test says so.

use std::sync::{Arc, Mutex, Weak};

use proposer::{
    Accepted, Caller, Change, Cluster, ClusterFuture, ClusterStats, Confirmation, ForwardError,
    Handler, HistoryError, Key, Limits, LogHealth, Loopback, Proposal, Proposer, Quorum, Rejected,
    Replica, StartError, Term, Version,
};
use store_core::Store;
use store_service::{Commands, TypedCommand};
use tokio::sync::watch;

use crate::support::Tables;

pub(crate) struct Member {
    /// The term that this member leads. At first, it follows.
    pub(crate) term: watch::Sender<Option<Term>>,
    log: Loopback,
    /// The newest handler plays the leader.
    handler: Mutex<Option<Weak<dyn Handler>>>,
    /// The errors of the next requests, last first. Lost requests reach the handler.
    pub(crate) errors: Mutex<Vec<ForwardError>>,
    /// All requests and answers.
    pub(crate) traffic: Arc<Mutex<Vec<u8>>>,
}

impl Member {
    pub(crate) fn new(errors: Vec<ForwardError>) -> Self {
        Self {
            term: watch::Sender::default(),
            log: Loopback::new(),
            handler: Mutex::default(),
            errors: Mutex::new(errors),
            traffic: Arc::default(),
        }
    }

    pub(crate) fn handler(&self) -> Arc<dyn Handler> {
        let handler = self.handler.lock().unwrap();
        handler.as_ref().and_then(Weak::upgrade).unwrap()
    }
}

impl Proposer for Member {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        self.log.start(replica)
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        self.log.propose(proposal, caller)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.log.history(after, through, bytes_max)
    }

    fn limits(&self) -> Limits {
        self.log.limits()
    }

    fn health(&self) -> LogHealth {
        self.log.health()
    }

    fn key(&self) -> Option<Key> {
        self.log.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn stop(&self) {
        self.log.stop();
    }
}

/// No other member can take over, so each answer is immediate.
impl Quorum for Member {
    fn confirm(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }

    fn raise_term(&self, _: Term, confirmation: Confirmation) {
        confirmation.answer(Ok(()));
    }
}

impl Cluster for Member {
    fn leading_term(&self) -> Option<Term> {
        *self.term.borrow()
    }

    fn has_state(&self) -> bool {
        true
    }

    fn changed(&self) -> ClusterFuture<()> {
        let mut term = self.term.subscribe();
        Box::pin(async move { drop(term.changed().await) })
    }

    fn forward(&self, request: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        let handler = self.handler();
        let (error, traffic) = (self.errors.lock().unwrap().pop(), Arc::clone(&self.traffic));
        Box::pin(async move {
            if let Some(error) = error.clone().filter(|error| *error != ForwardError::Lost) {
                return Err(error);
            }
            let answer = handler.answer(request.clone()).await;
            traffic
                .lock()
                .unwrap()
                .extend(request.iter().chain(&answer));
            error.map_or(Ok(answer), Err)
        })
    }

    fn serve(&self, handler: Weak<dyn Handler>) -> bool {
        *self.handler.lock().unwrap() = Some(handler);
        true
    }

    fn stats(&self) -> ClusterStats {
        ClusterStats::default()
    }
}

/// Returns the commands of another process, which plays the leader from now on. It shares only the store with the earlier ones.
pub(crate) fn of_new_leader<C: TypedCommand<Schema = Tables>>(
    store: &Store<Tables>,
) -> Commands<C> {
    *store.dispatcher() = None;
    Commands::new(store)
}
