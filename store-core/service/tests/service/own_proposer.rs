//! Commands, reconcilers and the leader's work on proposers that report no more than every log must.

use std::assert_matches;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use proposer::testing::Minimal;
use proposer::{DropOutcome, Faulty, Follower, Plan, Term, Version};
use store_core::{Query, Read as _, RestoreStateError, Store, WatchEnd};
use store_service::{
    CommandError, CommandOptions, Commands, Next, Receipt, Reconciler, while_leading,
};
use tokio::time::sleep;

use crate::member::Member;
use crate::support::*;

const SECOND: Duration = Duration::from_secs(1);

/// Returns a leader, and a follower that gets its transactions.
fn pair() -> (Store<Tables>, Store<Tables>) {
    let follower = Arc::new(Follower::new());
    let copy = Store::new(Arc::clone(&follower)).unwrap();
    (open(Minimal::new(LOG_BYTES_MAX).feeding(&follower)), copy)
}

/// Regression: a read replica ran the leader's reconcilers, so their side effects happened twice.
#[tokio::test(start_paused = true)]
async fn a_follower_does_its_own_work_but_none_of_the_leader() {
    let (leader, copy) = pair();
    let reconciler = |store| Reconciler::new(store, Query::<Counter>::all());
    let [on_leader, on_copy, here] = [&leader, &copy, &copy].map(reconciler);
    let statuses = [on_leader.status(), on_copy.status(), here.status()];
    let work = |_| async { Ok(Next::Done) };
    tokio::spawn(on_leader.run(work));
    tokio::spawn(on_copy.run(work));
    tokio::spawn(here.run_here(work));
    sleep(SECOND).await;
    assert!(!statuses[2].stats().is_active, "it waits for a state");
    set(&leader, 1, 0);
    sleep(5 * SECOND).await;
    assert_eq!(statuses.map(|status| status.stats().runs), [1, 0, 1]);
}

#[tokio::test(start_paused = true)]
async fn a_follower_applies_no_command_and_gives_no_answer_of_its_own() {
    let (leader, copy) = pair();
    let (on_leader, on_copy) = (Commands::new(&leader), Commands::new(&copy));
    on_leader.send(&id(1), &Increment::Plain).await.unwrap();
    for (number, command) in [
        (1, Increment::Plain),
        (2, Increment::Plain),
        (3, Increment::Refuse),
    ] {
        let error = on_copy.send(&id(number), &command).await.unwrap_err();
        assert_matches!(&error, CommandError::Unavailable(why) if why.contains("not the leader"));
    }
    assert_eq!(
        (value(&copy), copy.view().digest()),
        (1, leader.view().digest())
    );
}

/// Regression: the work went on after the proposer had told the store that it follows.
#[tokio::test(start_paused = true)]
async fn work_runs_only_while_the_store_leads_and_each_time_with_a_greater_term() {
    let log = Arc::new(Faulty::new(Minimal::new(LOG_BYTES_MAX), Plan::none()));
    let (leader, terms) = (open(Arc::clone(&log)), Arc::new(Mutex::new(Vec::new())));
    let (running, noted) = (leader.clone(), Arc::clone(&terms));
    // The work holds a clone of this until it is dropped.
    let token = Arc::new(());
    let held = Arc::downgrade(&token);
    let task = tokio::spawn(async move {
        let work = |term: proposer::Term| {
            noted.lock().unwrap().push(term.get());
            let held = held.upgrade();
            async move {
                std::future::pending::<()>().await;
                drop(held);
            }
        };
        while_leading(&running, work).await
    });
    let works = async || {
        sleep(SECOND).await;
        Arc::strong_count(&token) - 1
    };
    assert_eq!(works().await, 1);
    log.lose(DropOutcome::Aborted, None);
    assert_eq!(works().await, 0);
    log.regain();
    assert_eq!(works().await, 1);
    let (foreign, mut saved) = (store(), Vec::new());
    set(&foreign, 1, 1);
    foreign.save(&mut saved).unwrap();
    leader.restore(&*saved).unwrap();
    assert_eq!(works().await, 1);
    leader.close();
    assert_eq!((task.await.unwrap(), works().await), (WatchEnd::Closed, 0));
    let terms = terms.lock().unwrap();
    assert_matches!(terms[..], [40, 41, leapt] if leapt > 1 << 48,
        "{terms:?}");
}

/// Regression: after the number of receipts was lowered, each command deleted more of them than the log took, and failed.
#[tokio::test]
async fn old_receipts_are_deleted_in_transactions_that_fit() {
    let store = open(Minimal::new(10_000));
    let commands = Commands::new(&store);
    commands
        .send(&id(0), &Increment::Reply(20_000))
        .await
        .unwrap_err();
    for number in 0..5 {
        commands
            .send(&id(number), &Increment::Reply(6_000))
            .await
            .unwrap();
    }
    let mut options = CommandOptions::default();
    options.receipts_max = 1;
    let commands = Commands::with_options(&store, options);
    for number in 5..10 {
        commands.send(&id(number), &Increment::Plain).await.unwrap();
    }
    assert_eq!(store.view().len::<Receipt>(), 1);
}

/// Regression: the third command failed, because the log had not told its limit yet. After that, no old receipt was ever deleted.
#[tokio::test]
async fn a_receipt_that_does_not_fit_beside_a_command_is_deleted_after_it() {
    let (store, mut options) = (open(Minimal::new(10_000)), CommandOptions::default());
    options.receipts_max = 2;
    let commands = Commands::with_options(&store, options);
    for number in 0..6 {
        let command = Increment::Reply(6_000);
        commands.send(&id(number), &command).await.unwrap();
        assert!(store.view().len::<Receipt>() <= 2);
    }
}

/// Regression: the restore succeeded and left the token as it was, so other systems took the old cluster for the newer one.
#[test]
fn a_cluster_that_cannot_raise_its_term_refuses_a_state_of_another_history() {
    let log = Arc::new(Member::new(Vec::new()));
    let store = Store::<Tables>::new(Arc::clone(&log)).unwrap();
    let foreign = || store.restore_objects(Version::ZERO, []).unwrap_err();
    let error = foreign().to_string();
    assert!(error.contains("leader"), "{error}");

    log.term.send_replace(Some(Term::new(1)));
    let error = foreign();
    assert_matches!(error, RestoreStateError::TermNotRaised { .. });
    assert!(error.to_string().contains("Quorum::raise_term"), "{error}");
    assert_eq!(store.view().version(), Version::ZERO);

    let mut own = Vec::new();
    store.save(&mut own).unwrap();
    store.restore(&own[..]).unwrap();
}
