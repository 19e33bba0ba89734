//! An expired object whose cascade takes several transactions is renewed whole, or deleted whole.

use std::assert_matches;
use std::time::{Duration, SystemTime};

use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, Read as _, ReferenceError, Store, StoreOptions, Watch, schema};
use store_service::{expire, expire_with_grace};

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Tenant {
    #[key]
    id: u64,
    meta: Meta,
    #[expires]
    until: SystemTime,
}

#[derive(Debug, Default, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    id: usize,
    meta: Meta,
    #[references(Tenant, cascade)]
    tenant: u64,
}

schema! { struct Tables { Tenant, Note } }

const NOTES: usize = 35;

fn open(dir: &tempfile::TempDir) -> Store<Tables> {
    let options = StoreOptions {
        transaction_changes_max: 10,
        batch_changes_max: 10,
        ..StoreOptions::default()
    };
    Store::with_options(
        Journal::open_or_create(dir, JournalOptions::default()).unwrap(),
        options,
    )
    .unwrap()
}

/// A renewal after the first portion succeeded, and kept a tenant with a part of its notes.
#[tokio::test]
async fn a_renewal_between_any_two_transactions_keeps_all_or_fails_also_after_a_restart() {
    for transactions in 0..4 {
        let dir = tempfile::tempdir().unwrap();
        let store = open(&dir);
        store
            .update(|tx| {
                tx.create(Tenant {
                    id: 0,
                    meta: Meta::default(),
                    until: tx.now(),
                })
            })
            .unwrap();
        let ids: Vec<_> = (0..NOTES).collect();
        store
            .batch_each(&ids, |tx, &id| {
                tx.create(Note {
                    id,
                    ..Note::default()
                })
                .map(drop)
            })
            .unwrap();

        let mut changes = store.watch(Watch::everything());
        let seen = async {
            for _ in 0..transactions {
                changes.recv_async().await.unwrap();
            }
        };
        tokio::select! {
            biased;
            () = seen => {}
            end = expire::<Tenant, _>(&store) => panic!("{end}"),
        }
        store.close();

        let store = open(&dir);
        let later = store.now() + Duration::from_hours(1);
        let Err(refused) = store.update(|tx| tx.modify::<Tenant>(&0, |it| it.until = later)) else {
            assert_eq!((transactions, store.view().len::<Note>()), (0, NOTES));
            continue;
        };
        let store_core::TransactionError::Rejected(refused) = refused else {
            panic!("{refused}")
        };
        assert_matches!(
            refused.rule(),
            Some(ReferenceError::Expiring { .. }),
            "{refused}"
        );
        let mut tenant = store.watch(Watch::table::<Tenant>());
        tokio::spawn(expire_with_grace::<Tenant, _>(&store, Duration::ZERO));
        tenant.recv_async().await.unwrap();
        assert!(store.view().is_empty::<Tenant>() && store.view().is_empty::<Note>());
    }
}

#[test]
fn the_mark_keeps_its_format() {
    let meta: Meta =
        store_core::messagepack::decode(include_bytes!("../fixtures/expiring-meta-1")).unwrap();
    assert!(meta.is_expiring() && !Meta::default().is_expiring());
}
