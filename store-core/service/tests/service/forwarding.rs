//! The behaviour of a follower when forwarding fails.

use std::assert_matches;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::{ForwardError, Term};
use store_core::{Store, StoreOptions};
use store_service::{CommandError, CommandOptions, Commands};
use tokio::time::timeout;

use crate::member::Member;
use crate::support::*;

pub(crate) fn following(errors: Vec<ForwardError>) -> (Store<Tables>, Arc<Member>) {
    let log = Arc::new(Member::new(errors));
    let options = StoreOptions {
        clock: Arc::new(|| SystemTime::UNIX_EPOCH),
        ..StoreOptions::default()
    };
    (Store::with_options(Arc::clone(&log), options).unwrap(), log)
}

fn follower(errors: Vec<ForwardError>) -> (Store<Tables>, Commands<Increment>, Arc<Member>) {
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
    for (errors, has_id, applied, expected) in [
        (vec![away.clone(); 3], false, 1, "1"),
        (vec![lost.clone(); 3], true, 1, "1"),
        (vec![lost.clone()], false, 1, "it is not known"),
        (
            [vec![away.clone(); 999], vec![lost]].concat(),
            true,
            1,
            "it is not known",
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
    let first = id(1).assume_new();
    let (ended, ()) = tokio::join!(biased; commands.send(&first, &Increment::Plain), others);
    assert_matches!(&ended, Err(CommandError::Unknown(what)) if what.contains("receipt may be gone"));
    assert_eq!(value(&store), 4);
}

#[tokio::test(start_paused = true)]
async fn a_failure_after_a_lost_attempt_is_unknown_and_shows_no_cause() {
    let (_store, commands, _) = follower(vec![ForwardError::Lost]);
    let error = commands
        .send(&id(1), &Increment::Conflict)
        .await
        .unwrap_err();
    assert_matches!(&error, CommandError::Unknown(what) if !what.contains("counter"));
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

/// Regression: a request that waited on the leader was applied in a later term, after its caller had given up.
#[tokio::test(start_paused = true)]
async fn a_request_that_waits_across_an_election_is_not_applied() {
    let (store, commands, log) = follower(Vec::new());
    commands.send_without_id(&Increment::Plain).await.unwrap();
    let traffic = log.traffic.lock().unwrap().clone();
    let mut rest = &traffic[..];
    rmpv::decode::read_value(&mut rest).unwrap();
    let request = &traffic[..traffic.len() - rest.len()];

    for (arrival, turn, applied) in [(Some(1), 1, 1), (Some(1), 3, 0), (None, 3, 0)] {
        let before = value(&store);
        log.term.send_replace(arrival.map(Term::new));
        // On this runtime, the command runs only when the test waits.
        let answer = log.handler().answer(request.to_vec());
        log.term.send_replace(Some(Term::new(turn)));
        answer.await;
        assert_eq!(value(&store) - before, applied, "{arrival:?}, then {turn}");
    }
}
