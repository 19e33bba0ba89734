//! The behaviour of SwarmKit's transactions, watches and log, from its tests. `swarmkit_tables.rs` does the same for tables.
//!
//! The source is SwarmKit, commit 3e72cb64: `manager/state/store/*_test.go`, and the tests of proposals in
//! `manager/state/raft/raft_test.go`. [`BEHAVIOURS`] lists each behaviour with the test that checks it; one test ensures that
//! all listed tests exist. This file contains the tests that fit into no other.
//!
//! # Intended differences
//! - Versions are dense: each transaction adds 1, where SwarmKit's mock adds 3. `meta.version` is the version of the transaction
//!   itself; in SwarmKit it is the log index before it.
//! - `create` and `update` return the stored object; SwarmKit writes into the caller's copy, even if the transaction is then
//!   rolled back.
//! - Versions are always checked, even without a replicated log.
//! - The events of a transaction always arrive as one batch with its version. SwarmKit publishes a marker after them, which has
//!   no version on followers, in batches and after restores.
//! - A restore sends events only for objects that differ. It goes through the log as one transaction, and starts a new epoch.
//! - A failed step of a batch changes nothing, and the error says how much was committed.
//! - An unknown outcome is reported as such. SwarmKit can report an error for a proposal of a former leader that is committed
//!   later.
//! - The log contains only transactions, so no range of its versions is empty.
//! - Membership, snapshots between members, key rotation and transport belong to a replicated log, which does not exist yet.

use std::assert_matches;

use store_core::{CreateError, Event, Read as _, UpdateError, Version, Watch};
use store_objects::wire::{Node, Service};
use store_objects::{Id, Orchestration, StoreObject};

use crate::support::*;

/// A behaviour and its test: description, file, function.
const BEHAVIOURS: &[(&str, &str, &str)] = &[
    // Transactions.
    (
        "an error rolls back",
        "store-core/tests/store/transactions.rs",
        "a_failed_transaction_has_no_effect",
    ),
    (
        "an update needs the latest version",
        HERE,
        "an_update_needs_the_latest_version",
    ),
    (
        "versions after create and update",
        OBJECTS,
        "updates_from_an_old_version_are_errors",
    ),
    (
        "times after create",
        "store-core/tests/store/transactions.rs",
        "a_created_object_has_version_and_timestamps",
    ),
    (
        "times after update",
        "store-core/tests/store/transactions.rs",
        "an_update_keeps_the_creation_time",
    ),
    (
        "a batch of 405 comes as 200, 200 and 5",
        HERE,
        "watchers_see_a_batch_as_its_transactions",
    ),
    (
        "a batch that fails at item 209 has committed 200",
        HERE,
        "watchers_see_the_committed_part_of_a_failed_batch",
    ),
    // Watching, saving, restoring.
    (
        "a second store follows the first",
        WIRE,
        "a_second_store_can_follow_from_a_snapshot",
    ),
    (
        "a restored store equals the saved one; events for each table",
        WIRE,
        "a_restored_store_equals_the_saved_one",
    ),
    (
        "names that moved to other objects",
        WIRE,
        "names_that_moved_to_other_objects_are_found_after_a_restore",
    ),
    (
        "a watch from a version continues with live events",
        HERE,
        "watches_resume_among_transactions_of_two_kinds",
    ),
    (
        "a watch from a future version",
        HERE,
        "watches_resume_among_transactions_of_two_kinds",
    ),
    // The log.
    (
        "a proposal has the same effect on all members",
        SIMULATION,
        STORES,
    ),
    (
        "members that join, miss entries or restart catch up",
        SIMULATION,
        STORES,
    ),
    (
        "random failures: all members end up equal, with only proposed changes",
        SIMULATION,
        STORES,
    ),
    (
        "a follower rejects changes, without any effect",
        PIPELINE,
        "a_follower_rejects_writes_and_answers_reads",
    ),
    (
        "a transaction without changes succeeds on a follower",
        PIPELINE,
        "a_follower_rejects_writes_and_answers_reads",
    ),
    (
        "without a majority, no member shows the change",
        PIPELINE,
        "many_transactions_can_be_in_flight",
    ),
    (
        "a writer lock that is held too long is reported",
        "store-core/tests/store/transactions.rs",
        "a_writer_lock_held_too_long_is_reported",
    ),
    (
        "a range of the history, including its upper bound",
        SUITE,
        "the_history_is_what_was_applied",
    ),
    (
        "a range of the history beyond the last version",
        SUITE,
        "a_range_out_of_order",
    ),
    (
        "the largest payload is accepted, one byte more is not",
        "proposer/journal/tests/log/journal.rs",
        "payloads_up_to_the_limit_are_accepted",
    ),
    ("data survives a restart", SUITE, "durability"),
    (
        "the state is saved at intervals, and the log is compacted",
        "proposer/journal/tests/log/journal.rs",
        "commits_continue_while_the_state_is_saved",
    ),
    (
        "an abandoned proposal may still be committed",
        "proposer/tests/contract/faulty.rs",
        "a_proposal_with_an_unknown_outcome_may_still_be_applied",
    ),
];

const HERE: &str = "store-objects/tests/objects/swarmkit_transactions.rs";
const OBJECTS: &str = "store-objects/tests/objects/every_kind.rs";
const WIRE: &str = "store-objects/tests/objects/encoding.rs";
const PIPELINE: &str = "store-core/tests/store/pipeline.rs";
const SIMULATION: &str = "store-core/tests/store/simulation/mod.rs";
const STORES: &str = "stores_on_a_simulated_log_are_consistent";
const SUITE: &str = "proposer/src/testing/conformance.rs";

#[test]
fn every_behaviour_has_its_test() {
    assert_tests_exist(BEHAVIOURS);
}

#[test]
fn an_update_needs_the_latest_version() {
    let store = store();
    let first = store
        .update(|tx| tx.create(Node::sample("id1", "name1")))
        .unwrap()
        .value;
    let read = store
        .update(|tx| {
            // The object that `create` returned can be updated in a later transaction.
            let second = tx.update(Node::clone(&first))?;
            assert_eq!(tx.get::<Node>(Id::new("id1")), Some(&second));
            Ok::<_, UpdateError>(second)
        })
        .unwrap()
        .value;
    store
        .update(|tx| {
            tx.update(Node::clone(&read))?;
            let stale = tx.update(Node::clone(&first));
            assert_matches!(stale, Err(UpdateError::OutOfSequence { .. }));
            // The transaction continues.
            Ok::<_, UpdateError>(())
        })
        .unwrap();
    let last = store.view().get::<Node>(Id::new("id1")).cloned().unwrap();
    assert_eq!(store_core::Object::meta(&*last).version, Version::new(3));
    store.update(|tx| tx.update(Node::clone(&last))).unwrap();
}

fn creates(store: &LocalStore, end: usize) -> Result<(), store_core::BatchError<String>> {
    store
        .batch(|batch| {
            for number in 0..405 {
                if number == end {
                    return Err("enough".to_owned());
                }
                let id = format!("id{number:03}");
                batch
                    .step(|tx| tx.create(Node::sample(&id, "name")).map(drop))
                    .map_err(|error: CreateError| error.to_string())?;
            }
            Ok(())
        })
        .map(drop)
}

/// Returns the number of creations in each batch of events received so far.
fn created(events: &mut store_core::Subscription<Orchestration>) -> Vec<usize> {
    let mut counts = Vec::new();
    while let Ok(batch) = events.try_recv() {
        assert!(batch.iter().all(|event| matches!(event, Event::Created(_))));
        counts.push(batch.events().len());
    }
    counts
}

#[test]
fn watchers_see_a_batch_as_its_transactions() {
    let store = store();
    let mut events = store.watch(Watch::everything());
    creates(&store, usize::MAX).unwrap();
    assert_eq!(created(&mut events), [200, 200, 5]);
}

#[test]
fn watchers_see_the_committed_part_of_a_failed_batch() {
    let store = store();
    let mut events = store.watch(Watch::everything());
    let error = creates(&store, 208).unwrap_err();
    assert_eq!(error.committed.steps, 200);
    assert_eq!(created(&mut events), [200]);
    assert_eq!(store.view().len::<Node>(), 200);
}

#[test]
fn watches_resume_among_transactions_of_two_kinds() {
    let store = store();
    let both = |number: usize| {
        let id = format!("id{number}");
        let made = store.update(|tx| {
            tx.create(Node::sample(&id, &id))?;
            tx.create(Service::sample(&id, &id)).map(drop)
        });
        made.unwrap().version
    };
    for number in 0..5 {
        assert_eq!(both(number).get(), number as u64 + 1);
    }
    let far = store.watch_from(Version::new(5_000), Watch::everything());
    assert!(far.is_err());

    let mut nodes = store
        .watch_from(
            Version::new(3),
            Watch::table::<Node>().with_bookmarks_every(1),
        )
        .unwrap();
    let mut services = store
        .watch_from(
            Version::new(4),
            Watch::table::<Service>().with_bookmarks_every(1),
        )
        .unwrap();
    both(5);
    store
        .update(|tx| tx.create(Node::sample("id6", "id6")).map(drop))
        .unwrap();
    let seen = |events: &mut store_core::Subscription<Orchestration>| {
        let mut seen = Vec::new();
        while let Ok(batch) = events.try_recv() {
            let ids = batch.iter().map(|event| StoreObject::of(event.object()).unwrap().id().to_owned());
            seen.push((batch.version().get(), ids.collect::<Vec<_>>().join(" ")));
        }
        seen
    };
    let expected = |list: &[(u64, &str)]| -> Vec<(u64, String)> {
        list.iter()
            .map(|(version, ids)| (*version, (*ids).to_owned()))
            .collect()
    };
    assert_eq!(
        seen(&mut nodes),
        expected(&[(4, "id3"), (5, "id4"), (6, "id5"), (7, "id6")])
    );
    // The last transaction changes only a node. The watcher sees only that it was committed.
    assert_eq!(
        seen(&mut services),
        expected(&[(5, "id4"), (6, "id5"), (7, "")])
    );
}
