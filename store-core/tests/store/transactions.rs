//! Transactions: their effects, and that a failed one has none.

use std::assert_matches;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Duration;

use crate::support::*;
use proposer::Loopback;
use store_core::{
    AbortReason, CreateError, DeleteError, Event, Query, Read, RuleError, Schema as _, Store,
    TransactionError, UpdateError, Version,
};

#[test]
fn a_created_object_has_version_and_timestamps() {
    let store = store();
    let done = store.update(|tx| tx.create(job("a"))).unwrap();
    assert_eq!(done.version, Version::new(1));
    let meta = done.value.meta;
    assert_eq!(
        (meta.version, meta.created, meta.created.is_some()),
        (Version::new(1), meta.updated, true)
    );
    assert_eq!(store.view().get::<Job>(&"a".into()), Some(&done.value));
}

#[test]
fn an_update_keeps_the_creation_time() {
    let store = store();
    create(&store, [job("a")]);
    let before = store.view().get::<Job>(&"a".into()).unwrap().clone();
    let fresh = Job {
        meta: store_core::Meta {
            version: before.meta.version,
            ..Default::default()
        },
        ..job("a")
    };
    let after = store.update(|tx| tx.update(fresh.clone())).unwrap().value;
    assert_eq!(after.meta.created, before.meta.created);
    assert!(after.meta.updated > before.meta.updated);
    assert_eq!(after.meta.version, Version::new(2));
}

#[test]
fn a_modification_keeps_the_other_fields() {
    let store = store();
    create(&store, [job("a")]);
    let modify = |id: String| store.update(|tx| tx.modify::<Job>(&id, |job| job.priority = 7));
    let job = modify("a".into()).unwrap().value;
    assert_eq!((&*job.name, job.priority), ("name-a", 7));
    assert!(modify("b".into()).is_err());
}

#[test]
fn a_conditional_modification_writes_only_a_change() {
    let store = store();
    create(&store, [job("a")]);
    let modify = |id: &str, change: fn(&mut Job)| {
        store.update(|tx| tx.modify_if_changed::<Job>(&id.into(), change))
    };
    let changed = modify("a", |job| job.priority = 7).unwrap();
    assert_eq!(changed.value.unwrap().meta.version, Version::new(2));
    for same in [
        |job: &mut Job| job.priority = 7,
        |job: &mut Job| job.meta.updated = None,
    ] {
        assert_eq!(modify("a", same).unwrap().value, None);
    }
    assert_matches!(
        modify("b", |_| {}),
        Err(TransactionError::Rejected(UpdateError::NotFound { .. }))
    );
    assert_matches!(
        modify("a", |job| job.id = "b".into()),
        Err(TransactionError::Rejected(UpdateError::KeyChanged { .. }))
    );
    assert_eq!(store.view().version(), Version::new(2));
}

#[test]
fn create_checks_the_primary_key_before_unique_indexes() {
    let store = store();
    create(&store, [job("a"), job("b")]);
    let error = |id: &str, name: &str| {
        let name = name.to_owned();
        store
            .submit(|tx| tx.create(Job { name, ..job(id) }))
            .wait()
            .unwrap_err()
            .to_string()
    };
    for name in ["name-a", "name-b", "free"] {
        assert_eq!(error("a", name), "object already exists; job a");
    }
    assert_eq!(
        error("c", "name-a"),
        "name conflicts with an existing object; job a holds it"
    );
}

#[test]
fn update_checks_unique_indexes_then_existence_then_version() {
    let store = store();
    create(&store, [job("a"), job("b")]);
    let update = |job: Job| {
        store
            .update(|tx| tx.update(job.clone()).map(drop))
            .unwrap_err()
    };
    let taken = Job {
        name: "name-b".into(),
        ..job("absent")
    };
    assert_matches!(
        update(taken),
        TransactionError::Rejected(UpdateError::Conflict { index: "name", .. })
    );
    assert_eq!(
        update(job("absent")).to_string(),
        "object does not exist; job absent"
    );
    let stale = update(job("a"));
    assert_matches!(stale,
        TransactionError::Rejected(UpdateError::OutOfSequence { stored, given, .. })
            if (stored, given) == (Version::new(1), Version::ZERO));
    assert!(
        stale
            .to_string()
            .starts_with("update out of sequence; job a has version 1"),
        "{stale}"
    );
}

#[test]
fn deleting_a_missing_object_fails() {
    let error = store()
        .update(|tx| tx.delete::<Job>(&"a".into()))
        .unwrap_err();
    assert_matches!(
        error,
        TransactionError::Rejected(DeleteError::NotFound { table: "job", .. })
    );
    assert_eq!(error.to_string(), "object does not exist; job a");
}

#[test]
fn a_name_is_free_once_its_owner_is_deleted_or_renamed() {
    let store = store();
    create(&store, [job("a"), job("b")]);
    store
        .update(|tx| {
            tx.delete::<Job>(&"a".into()).unwrap();
            tx.create(Job {
                name: "name-a".into(),
                ..job("c")
            })
            .unwrap();
            tx.modify::<Job>(&"b".into(), |job| job.name = "other".into())
                .unwrap();
            tx.create(Job {
                name: "name-b".into(),
                ..job("d")
            })
            .map(drop)
        })
        .unwrap();
    let view = store.view();
    assert_eq!(ids(view.find(BY_NAME.eq("name-a"))), ["c"]);
    assert_eq!(ids(view.find(BY_NAME.eq("name-b"))), ["d"]);
    assert_eq!(ids(view.find(BY_NAME.eq("other"))), ["b"]);
    store.check_invariants();
}

#[test]
fn a_transaction_reads_its_own_writes() {
    store()
        .update(|tx| {
            tx.create(Job {
                tags: vec!["x".into()],
                ..job("a")
            })?;
            assert_eq!(ids(tx.find(BY_TAG.eq("x"))), ["a"]);
            assert_eq!((tx.len::<Job>(), tx.len::<Worker>()), (1, 0));
            tx.delete::<Job>(&"a".into()).unwrap();
            assert_eq!(tx.count(Query::<Job>::all()), 0);
            Ok::<_, CreateError>(())
        })
        .unwrap();
}

#[test]
fn a_query_result_does_not_change_during_writes() {
    let store = store();
    create(&store, ["a", "b", "c"].map(job));
    store
        .update(|tx| {
            let found: Vec<_> = tx.find(Query::<Job>::all()).cloned().collect();
            for job in &found {
                tx.delete::<Job>(&job.id)?;
            }
            assert_eq!(ids(found.iter()), ["a", "b", "c"]);
            Ok::<_, DeleteError>(())
        })
        .unwrap();
    assert!(store.view().get::<Job>(&"a".into()).is_none());
}

#[test]
fn a_failed_transaction_has_no_effect() {
    let store = store();
    create(&store, [job("a")]);
    let before = store.view().digest();
    let mut events = store.watch(store_core::Watch::everything());
    let error = store.update(|tx| {
        tx.create(job("b")).unwrap();
        tx.delete::<Job>(&"a".into()).unwrap();
        Err::<(), _>("no")
    });
    assert_matches!(error, Err(TransactionError::Rejected("no")));
    assert_eq!(
        (store.view().digest(), store.view().version()),
        (before, Version::new(1))
    );
    assert!(events.try_recv().is_err());
    store.check_invariants();
}

#[test]
fn a_panicking_transaction_has_no_effect_and_releases_the_writer_lock() {
    let store = store();
    let before = store.view().digest();
    let panicked = catch_unwind(AssertUnwindSafe(|| {
        let _ = store.update(|tx| {
            tx.create(job("a")).unwrap();
            panic!("on purpose");
            #[allow(unreachable_code)]
            Ok::<_, CreateError>(())
        });
    }));
    assert!(panicked.is_err());
    assert_eq!(store.view().digest(), before);
    assert_eq!(create(&store, [job("a")]), Version::new(1));
}

#[test]
fn a_nested_transaction_is_an_error_and_the_outer_one_goes_on() {
    let store = store();
    let outer = store.update(|tx| {
        let inner = |tx: &mut store_core::WriteTx<'_, _>| tx.create(job("a")).map(drop);
        let errors = [
            store.update(inner).unwrap_err().to_string(),
            store.submit(inner).wait().unwrap_err().to_string(),
            store
                .batch(|batch| batch.step(inner))
                .unwrap_err()
                .to_string(),
            store
                .modify::<Job>(&"a".into(), |_| ())
                .unwrap_err()
                .to_string(),
            store
                .delete_cascade::<Job>(&"a".into())
                .unwrap_err()
                .to_string(),
        ];
        tx.create(job("b")).map(|_| errors)
    });
    for error in outer.unwrap().value {
        assert!(error.contains("inside a transaction"), "{error}");
    }
    assert_eq!(store.view().len::<Job>(), 1);
}

#[test]
fn a_writer_lock_held_too_long_is_reported() {
    let mut options = options();
    options.wedge_timeout = Duration::ZERO;
    let store: LocalStore = Store::with_options(Loopback::new(), options).unwrap();
    assert_eq!(
        (store.is_wedged(), store.writer_held_for()),
        (false, Duration::ZERO)
    );
    let held = store.update(|_| {
        while store.writer_held_for().is_zero() {
            std::hint::spin_loop();
        }
        Ok::<_, CreateError>(store.is_wedged())
    });
    assert!(held.unwrap().value, "the timeout is zero");
    assert_eq!(
        (store.is_wedged(), store.writer_held_for()),
        (false, Duration::ZERO)
    );

    let patient = crate::support::store();
    let held = patient.update(|_| Ok::<_, CreateError>(patient.is_wedged()));
    assert!(!held.unwrap().value, "the default timeout is 30 s");
}

#[test]
fn a_view_inside_a_transaction_shows_the_committed_state() {
    let store = store();
    store
        .update(|tx| {
            tx.create(job("a"))?;
            assert_eq!(store.view().len::<Job>(), 0);
            Ok::<_, CreateError>(())
        })
        .unwrap();
    assert_eq!(store.view().len::<Job>(), 1);
}

#[test]
fn a_transaction_without_changes_gets_no_version() {
    let store = store();
    create(&store, [job("a")]);
    let read = store
        .update(|tx| Ok::<_, CreateError>(tx.len::<Job>()))
        .unwrap();
    assert_eq!((read.value, read.version), (1, Version::new(1)));
    assert_eq!(store.view().version(), Version::new(1));
}

#[test]
fn a_failed_step_is_undone() {
    let store = store();
    store
        .update(|tx| {
            tx.create(job("a"))?;
            let step = tx.step(|tx| {
                tx.create(job("b")).unwrap();
                tx.delete::<Job>(&"a".into()).unwrap();
                Err::<(), _>("no")
            });
            assert_eq!((step, tx.changes().len()), (Err("no"), 1));
            tx.create(Job {
                name: "name-b".into(),
                ..job("c")
            })
            .map(drop)
        })
        .unwrap();
    assert_eq!(ids(store.view().find(Query::all())), ["a", "c"]);
    store.check_invariants();
}

#[test]
fn every_write_causes_an_event_in_order() {
    let store = store();
    let mut events = store.watch(store_core::Watch::everything());
    store
        .update(|tx| {
            let a = tx.create(job("a")).unwrap();
            tx.update(Job {
                priority: 1,
                ..(*a).clone()
            })
            .unwrap();
            tx.delete::<Job>(&"a".into()).map(drop)
        })
        .unwrap();
    let batch = events.recv().unwrap();
    let kinds: Vec<_> = batch
        .iter()
        .map(|event| match event {
            Event::Created(_) => "created",
            Event::Updated { old: Some(_), .. } => "updated",
            Event::Updated { old: None, .. } => "updated without old",
            Event::Deleted(_) => "deleted",
        })
        .collect();
    assert_eq!(
        (batch.version(), kinds),
        (Version::new(1), vec!["created", "updated", "deleted"])
    );
}

#[test]
fn rules_are_checked_first() {
    let store = store();
    create(&store, [job("a")]);
    let error = store
        .update(|tx| {
            tx.create(Job {
                worker: Some("!w".into()),
                ..job("a")
            })
        })
        .unwrap_err();
    let TransactionError::Rejected(CreateError::Rule(rule)) = &error else {
        panic!("{error:?}")
    };
    assert_eq!(rule.downcast_ref::<NoSuchWorker>().unwrap().1, "!w");
    assert_eq!(
        error.to_string(),
        "job a names worker !w, which does not exist"
    );
    let _: &RuleError = rule;
}

#[test]
fn keys_have_a_maximum_length() {
    let store = store();
    let fits = Job {
        name: "n".repeat(65_000),
        ..job("fits")
    };
    create(&store, [fits]);
    let error = store
        .update(|tx| {
            tx.create(Job {
                name: "n".repeat(65_536),
                ..job("long")
            })
        })
        .unwrap_err();
    assert_matches!(
        error,
        TransactionError::Rejected(CreateError::KeyTooLong {
            index: "name",
            bytes: 65_538,
            ..
        })
    );
    store.check_invariants();
}

#[test]
fn a_transaction_with_too_many_changes_is_rejected() {
    let mut options = options();
    options.transaction_changes_max = 2;
    let store: LocalStore =
        store_core::Store::with_options(proposer::Loopback::new(), options).unwrap();
    let error = store
        .update(|tx| {
            ["a", "b", "c"]
                .iter()
                .try_for_each(|id| tx.create(job(id)).map(drop))
        })
        .unwrap_err();
    let expected = AbortReason::TooManyChanges { changes: 3, max: 2 };
    assert_matches!(&error, TransactionError::Aborted(reason) if *reason == expected);
    assert_eq!(store.view().len::<Job>(), 0);
}

#[test]
fn a_snapshot_never_changes() {
    let store = store();
    create(&store, (0..500).map(|number| job(&format!("{number:03}"))));
    let held = store.view();
    let digest = held.digest();
    for number in 0..500 {
        let id = format!("{number:03}");
        let stored = (**store.view().get::<Job>(&id).unwrap()).clone();
        if number % 3 == 0 {
            store.update(|tx| tx.delete::<Job>(&id)).unwrap();
        } else {
            store
                .update(|tx| {
                    tx.update(Job {
                        priority: number,
                        ..stored.clone()
                    })
                })
                .unwrap();
        }
    }
    assert_eq!((held.digest(), held.len::<Job>()), (digest, 500));
    assert_ne!(store.view().digest(), digest);
    held.check_invariants();
    store.check_invariants();
}

#[test]
fn a_transaction_knows_its_encoded_size() {
    let store = store();
    create(&store, [job("a"), job("b")]);
    store
        .update(|tx| {
            let long = "x".repeat(20_000);
            tx.create(Job {
                name: long,
                ..job("c")
            })?;
            let stored = (**tx.get::<Job>(&"a".to_owned()).unwrap()).clone();
            tx.update(stored).unwrap();
            tx.delete::<Job>(&"b".to_owned()).unwrap();
            let failed = tx.step(|tx| {
                tx.create(job("d"))?;
                tx.create(job("d"))
            });
            assert!(failed.is_err());
            let mut form = Vec::new();
            Runner::def().encode_changes(tx.changes(), &mut form);
            assert_eq!(tx.bytes(), form.len());
            Ok::<_, CreateError>(())
        })
        .unwrap();
}

/// The transaction caches the slot of the last object read. The cache must not return a deleted object, its successor in
/// the same slot, an object from an undone step, or one of another kind.
#[test]
fn the_cache_of_the_last_read_never_returns_a_wrong_object() {
    let store = store();
    create(&store, [job("a"), job("b")]);
    store
        .update(|tx| {
            let [a, b] = ["a", "b"].map(|id| Job::clone(tx.get(&id.to_owned()).unwrap()));
            assert_eq!(tx.update(a.clone()).unwrap().id, "a");
            tx.get::<Job>(&a.id);
            tx.delete::<Job>(&a.id).unwrap();
            assert!(tx.delete::<Job>(&a.id).is_err());
            assert!(tx.update(a.clone()).is_err());
            tx.create(job("in its place"))?;
            assert!(tx.update(a.clone()).is_err());
            let given_up = tx.step(|tx| {
                tx.create(job("c"))?;
                tx.get::<Job>(&"c".to_owned());
                Err::<(), _>(tx.create(job("b")).unwrap_err())
            });
            assert!(given_up.is_err());
            assert!(tx.delete::<Job>(&"c".to_owned()).is_err());
            tx.get::<Job>(&b.id);
            assert!(tx.delete::<Worker>(&b.id).is_err());
            assert_eq!(tx.update(b.clone()).unwrap().id, "b");
            Ok::<_, CreateError>(())
        })
        .unwrap();
    let view = store.view();
    let ids: Vec<_> = view.find::<Job>(Query::all()).map(|job| &*job.id).collect();
    assert_eq!(ids, ["b", "in its place"]);
    store.check_invariants();
}

#[test]
fn a_closure_may_return_any_error_that_can_be_displayed() {
    use anyhow::Context as _;

    let store = store_core::Store::<Runner>::in_memory().unwrap();
    let with_anyhow = || -> anyhow::Result<()> {
        store.update(|tx| tx.delete::<Job>(&"a".into()).context("cannot finish"))?;
        Ok(())
    };
    assert_eq!(
        with_anyhow().unwrap_err().to_string(),
        "cannot finish: object does not exist; job a"
    );
    let boxed = || -> Result<(), Box<dyn std::error::Error + Send + Sync>> {
        store.update(|_| Err::<(), Box<dyn std::error::Error + Send + Sync>>("busy".into()))?;
        Ok(())
    };
    assert_eq!(boxed().unwrap_err().to_string(), "busy");
}
