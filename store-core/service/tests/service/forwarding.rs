//! What a follower does when forwarding fails. The log here forwards to its own handler, with scripted errors.

use std::future::pending;
use std::sync::{Arc, Mutex, Weak};
use std::time::SystemTime;

use proposer::{
    Change, Cluster, ClusterFuture, ClusterStats, ForwardError, Handler, HistoryError, Loopback,
    Peer, Proposal, Proposer, Rejected, Replica, StartError, Term, Version,
};
use store_core::{Changes, Object as _, Read as _, Store, StoreOptions};
use store_service::{CallError, CommandOptions, Commands, Receipt};

use crate::support::*;

type Payload = Changes<Tables>;

pub(crate) struct Follower {
    log: Loopback<Payload>,
    /// The newest handler plays the leader.
    handler: Mutex<Option<Weak<dyn Handler>>>,
    /// The errors of the next requests, last first. Lost requests reach the handler.
    errors: Mutex<Vec<ForwardError>>,
    /// All requests and answers.
    traffic: Arc<Mutex<Vec<u8>>>,
}

impl Proposer<Payload> for Follower {
    fn start(&self, replica: Arc<dyn Replica<Payload>>) -> Result<(), StartError> {
        self.log.start(replica)
    }

    fn propose(&self, proposal: Proposal<Payload>) -> Result<(), Rejected<Payload>> {
        self.log.propose(proposal)
    }

    fn changes_between(
        &self,
        after: Version,
        through: Version,
    ) -> Result<Vec<Change<Payload>>, HistoryError> {
        self.log.changes_between(after, through)
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        Some(self)
    }

    fn stop(&self) {
        self.log.stop();
    }
}

impl Cluster for Follower {
    fn leading_term(&self) -> Option<Term> {
        None
    }

    fn changed(&self) -> ClusterFuture<()> {
        Box::pin(pending())
    }

    fn forward(&self, request: Vec<u8>) -> ClusterFuture<Result<Vec<u8>, ForwardError>> {
        let handler = self
            .handler
            .lock()
            .unwrap()
            .as_ref()
            .and_then(Weak::upgrade)
            .unwrap();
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

pub(crate) fn following(errors: Vec<ForwardError>) -> (Store<Tables>, Arc<Follower>) {
    let log = Arc::new(Follower {
        log: Loopback::new(),
        handler: Mutex::default(),
        errors: Mutex::new(errors),
        traffic: Arc::default(),
    });
    let options = StoreOptions {
        clock: Arc::new(|| SystemTime::UNIX_EPOCH),
        ..StoreOptions::default()
    };
    (Store::with_options(Arc::clone(&log), options).unwrap(), log)
}

fn follower(errors: Vec<ForwardError>) -> (Store<Tables>, Commands<Increment>, Arc<Follower>) {
    let (store, log) = following(errors);
    let mut options = CommandOptions::default();
    options.receipts_max = 2;
    let commands = Commands::with_options(&store, options);
    (store, commands, log)
}

#[tokio::test(start_paused = true)]
async fn an_error_says_whether_the_command_may_be_applied() {
    let (lost, away) = (
        ForwardError::Lost,
        ForwardError::Undelivered("away".to_owned()),
    );
    let old = ForwardError::Outdated(Peer::new("b"));
    for (errors, has_id, applied, expected) in [
        (vec![away.clone(); 3], false, 1, "1"),
        (vec![lost.clone(); 3], true, 1, "1"),
        (vec![lost.clone()], false, 1, "it is not known"),
        (vec![old.clone(), lost], true, 1, "it is not known"),
        (
            vec![old],
            true,
            0,
            "the command was not applied: the leader, b, runs an earlier release",
        ),
        (
            vec![away; 999],
            true,
            0,
            "the command was not applied: timeout after 10s: away",
        ),
    ] {
        let (store, commands, _) = follower(errors);
        let ended = if has_id {
            commands.call_with_id(&id(1), &Increment::Plain).await
        } else {
            commands.call(&Increment::Plain).await
        };
        let text = ended.map_or_else(|error| error.to_string(), |done| done.value);
        assert!(text.starts_with(expected), "{text}");
        assert_eq!(value(&store), applied);
    }
}

#[tokio::test(start_paused = true)]
async fn a_call_that_outlasts_its_receipt_does_not_apply_again() {
    let (store, commands, _) = follower(vec![ForwardError::Lost]);
    let others = async {
        for number in 2..5 {
            commands
                .call_with_id(&id(number), &Increment::Plain)
                .await
                .unwrap();
        }
    };
    let first = id(1);
    let (ended, ()) =
        tokio::join!(biased; commands.call_with_id(&first, &Increment::Plain), others);
    assert!(
        matches!(&ended, Err(CallError::Unknown(what)) if what.contains("receipt may be gone")),
        "{ended:?}"
    );
    assert_eq!(value(&store), 4);
}

#[tokio::test]
async fn messages_and_receipts_keep_their_format() {
    let (store, commands, log) = follower(Vec::new());
    commands
        .call_with_id(&id(1), &Increment::Plain)
        .await
        .unwrap();
    commands.call(&Increment::Refuse).await.unwrap_err();
    let mut receipt = Vec::new();
    store
        .view()
        .get::<Receipt>(&0)
        .unwrap()
        .encode(&mut receipt);
    assert_eq!(receipt, include_bytes!("../fixtures/receipt-1"));
    assert_eq!(
        *log.traffic.lock().unwrap(),
        include_bytes!("../fixtures/messages-1")
    );
}
