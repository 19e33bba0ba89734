//! The term is a fencing token: it grows over elections, restores and forced new clusters, whatever the clocks say.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::Term;
use proposer_journal::{Journal, JournalOptions};
use proposer_raft::{RaftBuilder, RaftOptions};
use store_core::{Kind, Query, Read as _, Store, StoreOptions};

use crate::support::*;

/// Starts members whose clocks stand still, some years after 1970.
fn start(members: u64, years: u64, backup: Option<&Path>) -> Cluster {
    let backup = backup.map(Path::to_owned);
    let now = SystemTime::UNIX_EPOCH + Duration::from_hours(years * 365 * 24);
    let options = StoreOptions {
        clock: Arc::new(move || now),
        ..StoreOptions::default()
    };
    Cluster::start_with(
        members,
        move |_, member| backup.iter().fold(member, RaftBuilder::backup),
        move |raft| Store::with_options(raft, options.clone()),
    )
}

fn token(cluster: &Cluster) -> Term {
    until("a leader", || cluster.leader().raft.leading_term())
}

fn back_up(cluster: &Cluster, file: &Path) {
    let backup = cluster.leader().store.backup().to_file(file);
    backup.wait().unwrap();
}

/// After a restore, the terms began again at 1.
#[test]
fn a_token_exceeds_those_of_all_lost_histories_although_the_clock_goes_back() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    let mut seen = Term::ZERO;
    let mut check = |cluster: &Cluster, step: &str| {
        let token = token(cluster);
        assert!(token > seen, "{token} follows {seen} after {step}");
        seen = token;
    };

    let first = start(3, 60, None);
    first.create("job");
    back_up(&first, &file);
    first.stop(THREE);
    for _ in 0..3 {
        let before = token(&first);
        until("a handover", || {
            let _ = first.leader().raft.hand_over().wait();
            (token(&first) > before).then_some(())
        });
        check(&first, "an election");
    }
    first.stop_all();
    let forced = first.force(THREE);
    let store = &forced.unwrap().store;
    store
        .update_in_new_epoch(|tx| tx.create(Job::new("alone")))
        .unwrap();
    check(&first, "forcing a member that has missed elections");

    // The second backup is that of a cluster without transactions.
    for years in [50, 40] {
        let founded = start(1, years, Some(&file));
        check(&founded, "founding from a backup");
        back_up(&founded, &file);
    }
    for (members, years) in [(3, 30), (1, 0)] {
        let running = start(members, years, None);
        let saved = std::fs::read(&file).unwrap();
        until("a restore", || running.leader().store.restore(&*saved).ok());
        check(&running, "a restore into a running cluster");
        back_up(&running, &file);
    }
}

/// The token went from 5 to 1 in `restore_objects`, and to 0 in a restore onto a journal.
#[test]
fn a_token_grows_in_a_restore_of_objects_on_a_journal_and_when_that_becomes_a_cluster() {
    let (dir, old) = (tempfile::tempdir().unwrap(), start(1, 50, None));
    old.create("job");
    let mut seen = Some(token(&old));
    let mut check = |store: &Store<Jobs>, step: &str| {
        let token = store.leading_term();
        assert!(token > seen, "{token:?} follows {seen:?} after {step}");
        seen = token;
    };

    let (view, new) = (old.leader().store.view(), start(1, 40, None));
    let objects = view.find(Query::<Job>::all()).cloned();
    let store = &new.leader().store;
    store
        .restore_objects(view.version(), objects.map(Kind::<Jobs>::wrap))
        .unwrap();
    assert_eq!(store.leading_term(), Some(token(&new)));
    check(store, "a restore of objects");

    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    let journal =
        || Journal::open_or_create(dir.path().join("1"), JournalOptions::default()).unwrap();
    let single = Store::new(journal()).unwrap();
    single.restore(&*saved).unwrap();
    check(&single, "a restore onto a journal");
    drop(single);
    check(&Store::new(journal()).unwrap(), "a restart of the journal");
    let converted = on_disk(1, dir.path(), RaftOptions::default());
    check(&converted.leader().store, "the conversion to a cluster");
}

/// An epoch depended only on the clock and on the epoch of the backup.
#[test]
fn restores_of_one_backup_have_different_epochs_and_the_clock_orders_their_tokens() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("backup");
    let original = start(1, 50, None);
    original.create("job");
    back_up(&original, &file);
    let restored = [40, 40, 41].map(|years| start(1, years, Some(&file)));
    let all = restored.iter().chain([&original]);
    let epochs = all.map(|cluster| cluster.leader().store.view().epoch());
    assert_eq!(epochs.collect::<BTreeSet<_>>().len(), 4);
    assert!(token(&restored[2]) > token(&restored[1]));
}

/// The recipe of "Coming from SQL" for numbers that must never repeat. A counter in a table would go back in each of these restores.
#[test]
fn the_version_of_a_transaction_grows_across_all_restores() {
    let dir = tempfile::tempdir().unwrap();
    let (file, mut last) = (dir.path().join("backup"), store_core::Version::ZERO);
    let mut issue = |cluster: &Cluster, step: &str| {
        let write = |tx: &mut store_core::WriteTx<'_, Jobs>| {
            let number = tx.version();
            tx.upsert(Job::new(number.to_string())).map(|_| number)
        };
        let number = until("a commit", || cluster.leader().store.update(write).ok()).value;
        assert!(number > last, "{number} follows {last} after {step}");
        last = number;
    };
    let restore = |cluster: &Cluster| {
        let saved = std::fs::read(&file).unwrap();
        until("a restore", || cluster.leader().store.restore(&*saved).ok());
    };

    let first = start(3, 50, None);
    issue(&first, "the start");
    back_up(&first, &file);
    issue(&first, "a backup");
    for _ in 0..2 {
        restore(&first);
        issue(&first, "a live restore");
    }
    issue(&start(3, 51, Some(&file)), "founding from the backup");
    let other = start(1, 52, None);
    restore(&other);
    issue(&other, "a restore into another cluster");
}
