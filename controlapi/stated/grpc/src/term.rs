//! Limits the writes of a request to one term of the leader.
//!
//! A forwarded request may wait on the leader: for its message, for memory, or for the writer lock. Its sender may meanwhile have given up,
//! and have read under another leader that nothing happened. So each transaction of a request begins with [`check`].

use controlapi::Refusal;
use proposer::{AbortReason, Term};
use store_core::Store;
use store_objects::Orchestration;

tokio::task_local! {
    static CURRENT: Validity;
}

/// The term in which a request may write to a store.
#[derive(Clone)]
pub struct Validity {
    store: Store<Orchestration>,
    term: Term,
}

impl Validity {
    /// Returns the validity of a request that arrives now. `None` if this manager does not lead, or leads another term than `sent_for`.
    pub fn at_arrival(store: &Store<Orchestration>, sent_for: Option<Term>) -> Option<Self> {
        let term = store.leading_term()?;
        sent_for.is_none_or(|sent| sent == term).then(|| Self {
            store: store.clone(),
            term,
        })
    }

    /// Applies to all transactions of a future.
    pub fn scope<F: Future>(self, handling: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, handling)
    }

    /// Returns the validity of the current request, for work on another thread. `None` if the request was not forwarded.
    pub(crate) fn current() -> Option<Self> {
        CURRENT.try_with(Self::clone).ok()
    }

    /// Fails if the term has ended. If the sender still waits, it then sends the request to the next leader.
    pub(crate) fn check(&self) -> Result<(), Refusal> {
        if self.store.leading_term() == Some(self.term) {
            return Ok(());
        }
        Err(Refusal::Aborted(AbortReason::NotLeader { leader: None }))
    }
}

/// Fails if the current request was forwarded for a term that has ended.
pub(crate) fn check() -> Result<(), Refusal> {
    CURRENT.try_with(Validity::check).unwrap_or(Ok(()))
}

#[cfg(test)]
pub(crate) mod tests {
    use std::sync::Arc;

    use controlapi_rpc::control_server::Control as _;
    use proposer::{DropOutcome, Faulty, Loopback, Plan};
    use store_objects::wire::{Annotations, ConfigSpec, CreateConfigRequest};
    use tonic::Request;

    use super::*;
    use crate::control::ControlService;

    /// Returns a store, and a function that elects its leader again.
    pub(crate) fn leading() -> (Store<Orchestration>, impl Fn()) {
        let log = Arc::new(Faulty::new(Loopback::new(), Plan::none()));
        let elect = {
            let log = Arc::clone(&log);
            move || {
                log.lose(DropOutcome::Aborted, None);
                log.regain();
            }
        };
        (Store::new(log).unwrap(), elect)
    }

    #[test]
    fn a_request_is_refused_if_it_names_another_term() {
        let (store, elect) = leading();
        let first = store.leading_term();
        assert!(Validity::at_arrival(&store, first).is_some());
        elect();
        assert!(Validity::at_arrival(&store, first).is_none());
        assert!(Validity::at_arrival(&store, None).is_some());
    }

    /// Regression: a write took effect when its leader led again, long after its client had got an error.
    #[tokio::test]
    async fn a_request_that_waits_across_an_election_changes_nothing() {
        let (store, elect) = leading();
        let control = ControlService::new(store.clone());
        let create = || {
            let spec = Some(ConfigSpec {
                annotations: Some(Annotations {
                    name: "late".to_owned(),
                    ..Annotations::default()
                }),
                data: b"x".to_vec(),
                ..ConfigSpec::default()
            });
            let validity = Validity::at_arrival(&store, None).unwrap();
            validity.scope(control.create_config(Request::new(CreateConfigRequest { spec })))
        };
        let waiting = create();
        elect();
        let refused = waiting.await.unwrap_err().into_http::<()>();
        assert!(controlapi::internal::is_without_leader(refused.headers()));
        create().await.expect("the name is free");
    }
}
