//! `batch_each` commits each item once, or names it in its error.

use std::assert_matches;

use proposer::Loopback;
use proposer::testing::{Minimal, Random, for_each_seed};
use serde::{Deserialize, Serialize};
use store_core::{CreateError, ItemError, Meta, Object, Read as _, Store, WriteError, schema};

use crate::support::failures;

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Host {
    #[key]
    id: usize,
    meta: Meta,
    #[unique]
    address: usize,
    notes: String,
}

schema! { struct Tables { Host } }

/// It stored 250 of these hosts, and returned `Ok`.
#[test]
fn each_failed_item_is_in_the_error() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let host = |id| Host {
        id,
        address: id % 250,
        ..Host::default()
    };
    let hosts: Vec<_> = (0..1_000).map(host).collect();
    let ended = store.batch_each(&hosts, |tx, host| tx.create(host.clone()).map(drop));
    let text = ended.as_ref().unwrap_err().to_string();
    assert!(
        text.starts_with(
            "750 of the items failed, and the others are committed; the first has index 250: "
        ),
        "{text}"
    );
    let failed = failures(ended);
    assert!(failed.iter().map(|(index, _)| *index).eq(250..1_000));
    assert!(
        failed
            .iter()
            .all(|(_, error)| matches!(error, ItemError::Rejected(CreateError::Conflict { .. })))
    );
    assert_eq!(store.view().len::<Host>(), 250);
}

/// This log tells its limit only by refusing a transaction. The call then applied the committed items again.
#[test]
fn no_item_is_committed_twice_or_reported_wrongly_when_the_log_refuses_a_transaction() {
    const LIMIT: usize = 50_000;
    for_each_seed("cargo test --workspace --test store each_item", 5, |seed| {
        let mut random = Random::new(seed);
        let store = Store::<Tables>::new(Minimal::new(LIMIT)).unwrap();
        let mut item = |id: usize| match random.below(100) {
            0 if id > 300 => (id, id, LIMIT),
            1..5 => (id, usize::MAX, 0),
            _ => (id, id, 0),
        };
        let items: Vec<_> = (0..1_000).map(&mut item).collect();
        let ended = store.batch_each(&items, |tx, &(id, address, bytes)| {
            let notes = "x".repeat(bytes);
            tx.create(Host {
                id,
                address,
                notes,
                ..Host::default()
            })?;
            Ok::<_, WriteError>(())
        });
        let first_duplicate = items.iter().position(|item| item.1 == usize::MAX);
        let must_fail = |id: &usize| {
            items[*id].2 > 0 || (items[*id].1 == usize::MAX && Some(*id) != first_duplicate)
        };
        let failed: Vec<_> = failures(ended).iter().map(|(index, _)| *index).collect();
        assert_eq!(failed, (0..1_000).filter(must_fail).collect::<Vec<_>>());
        assert!((0..1_000).all(|id| store.view().get::<Host>(&id).is_none() == must_fail(&id)));
    });
}

#[test]
fn an_item_with_too_many_changes_does_not_stop_the_others() {
    let options = store_core::StoreOptions {
        transaction_changes_max: 4,
        ..Default::default()
    };
    let store = Store::<Tables>::with_options(Loopback::new(), options).unwrap();
    let ended = store.batch_each(&[0..4, 4..9, 9..10], |tx, ids| {
        ids.clone().try_for_each(|id| {
            tx.create(Host {
                id,
                address: id,
                ..Host::default()
            })
            .map(drop)
        })
    });
    assert_matches!(failures(ended)[..], [(1, ItemError::TooLarge)]);
    assert_eq!(store.view().len::<Host>(), 5);
}

/// The hosts need several transactions, so some closures run twice.
#[test]
fn each_item_has_the_value_of_its_committed_run() {
    let store = Store::<Tables>::new(Loopback::new()).unwrap();
    let ids = Vec::from_iter(0..1_000);
    let results = store.batch_map(&ids, |tx, &id| {
        let (address, notes) = (id % 900, "x".repeat(8_000));
        tx.create(Host {
            id,
            address,
            notes,
            ..Host::default()
        })
        .map(|it| it.meta.version)
    });
    let stored = |id| store.view().get::<Host>(id).map(|it| it.meta.version);
    let versions = Vec::from_iter(results.unwrap().into_iter().map(Result::ok));
    assert_eq!(versions, Vec::from_iter(ids.iter().map(stored)));
    assert!(versions[0] < versions[899] && versions[900].is_none());
}
