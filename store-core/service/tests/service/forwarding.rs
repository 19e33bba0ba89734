//! What a follower does when forwarding fails. The log here forwards to its own handler, with scripted errors.

use std::future::pending;
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, SystemTime};

use proposer::{
    Change, Cluster, ClusterFuture, ClusterStats, ForwardError, Handler, HistoryError, Loopback,
    Peer, Proposal, Proposer, Rejected, Replica, StartError, Term, Version,
};
use store_core::{Changes, Store, StoreOptions};
use store_service::{CommandError, CommandOptions, Commands};
use tokio::time::timeout;

use crate::support::*;

type Payload = Changes<Tables>;

pub(crate) struct Follower {
    log: Loopback<Payload>,
    /// The newest handler plays the leader.
    handler: Mutex<Option<Weak<dyn Handler>>>,
    /// The errors of the next requests, last first. Lost requests reach the handler.
    errors: Mutex<Vec<ForwardError>>,
    /// All requests and answers.
    pub(crate) traffic: Arc<Mutex<Vec<u8>>>,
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
            commands.send(&id(1), &Increment::Plain).await
        } else {
            commands.send_without_id(&Increment::Plain).await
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
            commands.send(&id(number), &Increment::Plain).await.unwrap();
        }
    };
    let first = id(1);
    let (ended, ()) = tokio::join!(biased; commands.send(&first, &Increment::Plain), others);
    assert!(
        matches!(&ended, Err(CommandError::Unknown(what)) if what.contains("receipt may be gone")),
        "{ended:?}"
    );
    assert_eq!(value(&store), 4);
}

#[tokio::test(start_paused = true)]
async fn a_failure_after_a_lost_attempt_is_unknown_and_shows_no_cause() {
    let (_store, commands, _) = follower(vec![ForwardError::Lost]);
    let error = commands
        .send(&id(1), &Increment::Conflict)
        .await
        .unwrap_err();
    assert!(
        matches!(&error, CommandError::Unknown(what) if !what.contains("counter")),
        "{error}"
    );
}

#[tokio::test(start_paused = true)]
async fn a_call_counts_once_with_its_outcome_and_duration() {
    let away = ForwardError::Undelivered("away".to_owned());
    let (_store, commands, log) = follower(vec![away.clone(); 3]);
    assert_eq!(commands.stats().oldest_receipt_age, None);
    let calls = [
        (1, Increment::Plain),
        (1, Increment::Plain),
        (1, Increment::Refuse),
        (2, Increment::Refuse),
        (3, Increment::Conflict),
    ];
    for (number, command) in calls {
        drop(commands.clone().send(&id(number), &command).await);
    }
    *log.errors.lock().unwrap() = [vec![away; 999], vec![ForwardError::Lost]].concat();
    let call = || commands.send_without_id(&Increment::Plain);
    call().await.unwrap_err();
    call().await.unwrap_err();
    let mut cancelled = Box::pin(call());
    timeout(Duration::from_secs(2), &mut cancelled)
        .await
        .unwrap_err();
    assert_eq!(commands.stats().running, 1);
    drop(cancelled);

    let of = commands.stats();
    assert_eq!(
        [
            of.applied,
            of.id_reused,
            of.refused,
            of.failed,
            of.unknown,
            of.unavailable,
            of.cancelled,
            of.running
        ],
        [2, 1, 1, 1, 1, 1, 1, 0]
    );
    let used = of.durations.iter().filter(|(_, calls)| *calls > 0);
    let used: Vec<_> = used
        .map(|(bound, calls)| (bound.as_millis(), *calls))
        .collect();
    assert_eq!(used, [(0, 5), (250, 1), (2_500, 1), (10_000, 1)]);
    assert_eq!(of.duration_sum, Duration::from_millis(12_150));
}
