//! Schemas that extend `Orchestration`, once and twice.
//!
//! `fixtures/extended` has the bytes of [`mixed`]: as an entry of the log, and as a checkpoint.

use std::assert_matches;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use proposer::{Change, Follower, Loopback, StartError};
use proposer_journal::{Journal, JournalOptions};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use store_core::internal::payload;
use store_core::{
    BaseOf, Checked, Event, Kind, Meta, Object, Read as _, RuleError, Rules, Schema, StateView,
    Store, StoreOptions, Watch, WriteError, WriteTx, check_backup, schema,
};
use store_objects::wire::{Extension, Node, Resource, Service};
use store_objects::{FoldedName, Id, Orchestration, RuleViolation, service};

use crate::support::{Sample, rejection};

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Quota {
    #[key]
    service: String,
    meta: Meta,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
struct Note {
    #[key]
    text: String,
    meta: Meta,
}

schema! { struct Eleven: Orchestration { Quota with rules } }
schema! { struct Twelve: Eleven { Note } }

impl Rules<Eleven> for Quota {
    fn check(change: &Checked<'_, Self>, state: &StateView<'_, Eleven>) -> Result<(), RuleError> {
        match change {
            Checked::Create(quota) if state.get::<Service>(Id::new(&quota.service)).is_none() => {
                Err(RuleError::new("no such service"))
            }
            _ => Ok(()),
        }
    }
}

fn quota(service: &str) -> Quota {
    let (service, meta) = (service.to_owned(), Meta::default());
    Quota { service, meta }
}

fn note(text: &str) -> Note {
    let (text, meta) = (text.to_owned(), Meta::default());
    Note { text, meta }
}

fn memory<S: Schema>() -> Store<S> {
    let options = StoreOptions {
        clock: Arc::new(|| std::time::UNIX_EPOCH),
        ..StoreOptions::default()
    };
    Store::with_options(Loopback::new(), options).unwrap()
}

fn journal<S: Schema>(dir: &Path) -> Result<Store<S>, StartError> {
    Store::new(Journal::open_or_create(dir, JournalOptions::default())?)
}

fn saved<S: Schema>(store: &Store<S>) -> Vec<u8> {
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    saved
}

/// Commits a transaction, and returns its bytes in the log.
fn entry<S: Schema>(
    store: &Store<S>,
    write: impl Fn(&mut WriteTx<'_, S>) -> Result<(), WriteError>,
) -> Vec<u8> {
    let changes = store.update(|tx| write(tx).map(|()| tx.changes().to_vec()));
    let mut entry = Vec::new();
    payload(changes.unwrap().value).encode(&mut entry);
    entry
}

fn web<S: Schema>(tx: &mut WriteTx<'_, S>) -> Result<(), WriteError>
where
    Service: Kind<S>,
{
    Ok(tx.create(Service::sample("web", "web")).map(drop)?)
}

fn mixed(tx: &mut WriteTx<'_, Twelve>) -> Result<(), WriteError> {
    web(tx)?;
    tx.create(quota("web"))?;
    tx.create(note("a"))?;
    tx.create(Node::sample("n", "n"))?;
    tx.update(Quota::clone(tx.get("web").unwrap()))?;
    tx.create(note("b"))?;
    Ok(tx.delete::<Note>("a").map(drop)?)
}

/// Regression: a schema with the ten tables and one more lost their rules.
#[test]
fn inherited_tables_keep_their_rules_and_indexes() {
    let store = memory::<Twelve>();
    let unregistered = store.update(|tx| tx.create(Resource::sample("r", "r")));
    let store_core::CreateError::Rule(rule) = rejection(unregistered.unwrap_err()) else {
        panic!("another error");
    };
    let violation = rule.downcast_ref::<RuleViolation>();
    assert_matches!(violation, Some(RuleViolation::KindUnregistered { .. }));
    assert!(store.update(|tx| tx.create(quota("web"))).is_err());

    store.update(mixed).unwrap();
    let twin = store.update(|tx| tx.create(Service::sample("other", "WEB")));
    assert!(twin.is_err());
    let named = service::BY_NAME.eq(FoldedName::new("web"));
    assert_eq!(store.view().count(named), 1);
}

#[test]
fn without_objects_of_the_extension_bytes_and_digest_are_those_of_the_base() {
    let (ten, twelve) = (memory::<Orchestration>(), memory::<Twelve>());
    assert_eq!(entry(&twelve, web), entry(&ten, web));
    assert_eq!(twelve.view().digest(), ten.view().digest());
    // The header has the epoch, which the clock gives.
    assert_eq!(saved(&twelve), saved(&ten));
}

/// Regression: the data of the ten tables failed with "release 0.1.0 wrote this".
#[test]
fn data_opens_with_more_tables_and_is_refused_by_name_with_fewer() {
    let dir = tempfile::tempdir().unwrap();
    let ten = journal::<Orchestration>(dir.path()).unwrap();
    ten.update(web).unwrap();
    let (digest, backup) = (ten.view().digest(), saved(&ten));
    drop(ten);
    let restored = memory::<Twelve>();
    restored.restore(&backup[..]).unwrap();
    assert_eq!(restored.view().digest(), digest);

    // Changes of the ten tables leave the way back open.
    let eleven = journal::<Eleven>(dir.path()).unwrap();
    assert_eq!(eleven.view().digest(), digest);
    eleven
        .update(|tx| tx.create(Node::sample("n", "n")))
        .unwrap();
    drop(eleven);
    let ten = journal::<Orchestration>(dir.path()).unwrap();
    assert_eq!(ten.view().len::<Node>(), 1);
    drop(ten);

    let eleven = journal::<Eleven>(dir.path()).unwrap();
    eleven.update(|tx| tx.create(quota("web"))).unwrap();
    let with_quota = saved(&eleven);
    eleven.update(|tx| tx.delete::<Quota>("web")).unwrap();
    let (digest, without_quota) = (eleven.view().digest(), saved(&eleven));
    drop(eleven);
    let ten = memory::<Orchestration>();
    for error in [
        journal::<Orchestration>(dir.path())
            .unwrap_err()
            .to_string(),
        ten.restore(&with_quota[..]).unwrap_err().to_string(),
    ] {
        assert!(error.contains("objects of table `quota`"), "{error}");
    }
    ten.restore(&without_quota[..]).unwrap();
    assert_eq!(ten.view().digest(), digest);
    let eleven = journal::<Eleven>(dir.path()).unwrap();
    assert_eq!(eleven.view().digest(), digest);
}

#[test]
fn recorded_data_of_an_extension_is_read_and_written_unchanged() {
    let store = memory::<Twelve>();
    let written = entry(&store, mixed);
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/extended");
    let [entry, state] = ["entry.bin", "state.bin"].map(|file| fs::read(dir.join(file)).unwrap());
    // The second write of the quota is now a nanosecond later than the first.
    let differing = written
        .iter()
        .zip(&entry)
        .filter(|(one, other)| one != other);
    assert_eq!(
        (written.len(), Vec::from_iter(differing)),
        (entry.len(), vec![(&1, &0)])
    );
    assert_eq!(Twelve::def().decode_changes(&entry).unwrap().len(), 7);
    let report = check_backup::<Twelve>(&state[..], None).unwrap();
    assert_eq!(
        report.objects(),
        store.view().table_sizes().map(|it| it.1).sum::<usize>()
    );
    for error in [
        Eleven::def()
            .decode_changes(&entry)
            .unwrap_err()
            .to_string(),
        check_backup::<Eleven>(&state[..], None)
            .unwrap_err()
            .to_string(),
    ] {
        assert!(error.contains("objects of table `note`"), "{error}");
    }
}

/// Writes or deletes an object. The rules refuse some of these steps.
fn step(tx: &mut WriteTx<'_, Twelve>, (table, key, deletes): (u8, u8, bool)) -> bool {
    fn change<S: Schema, O: Kind<S>>(tx: &mut WriteTx<'_, S>, object: O, deletes: bool) -> bool {
        if deletes {
            tx.delete::<O>(object.key()).is_ok()
        } else {
            tx.upsert(object).is_ok()
        }
    }
    let key = &key.to_string();
    match table {
        0 => change(tx, Service::sample(key, key), deletes),
        1 => change(tx, Extension::sample(key, "kind"), deletes),
        2 => change(tx, Resource::sample(key, key), deletes),
        3 => Orchestration::write(tx, |tx| change(tx, Node::sample(key, key), deletes)),
        4 => change(tx, quota(key), deletes),
        5 => Eleven::write(tx, |tx| change(tx, quota(key), deletes)),
        _ => change(tx, note(key), deletes),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(16))]

    #[test]
    fn the_writer_its_journal_a_follower_and_a_backup_agree(
        transactions in prop::collection::vec(prop::collection::vec((0..7_u8, 0..3_u8, prop::bool::weighted(0.3)), 1..12), 1..6),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let live = journal::<Twelve>(dir.path()).unwrap();
        let log = Arc::new(Follower::new());
        let follower = Store::<Twelve>::new(Arc::clone(&log)).unwrap();
        log.restore(&saved(&live)[..]).unwrap();
        let mut watch = follower.watch(Watch::everything());
        let ten = memory::<Orchestration>();
        for steps in &transactions {
            let done = live.update(|tx| {
                for &next in steps {
                    step(tx, next);
                }
                Ok::<_, ()>((tx.changes().to_vec(), tx.bytes()))
            }).unwrap();
            let ((changes, bytes), mut entry) = (done.value, Vec::new());
            if changes.is_empty() {
                continue;
            }
            payload(changes.clone()).encode(&mut entry);
            prop_assert_eq!(entry.len(), bytes);
            log.apply(&Change { version: done.version, epoch: live.view().epoch(), payload: entry }).unwrap();
            let received: Vec<Event> = watch.recv().unwrap().iter().cloned().collect();
            prop_assert_eq!(format!("{received:?}"), format!("{changes:?}"));
        }

        // The same steps on the base alone meet the same rules.
        for &(table, key, deletes) in transactions.iter().flatten() {
            let key = &key.to_string();
            let _refused = ten.update(|tx| match (table, deletes) {
                (1, false) => tx.upsert(Extension::sample(key, "kind")).map(drop),
                (2, false) => tx.upsert(Resource::sample(key, key)).map(drop),
                (1, true) => Ok(tx.delete::<Extension>(Id::new(key)).map(drop)?),
                (2, true) => Ok(tx.delete::<Resource>(Id::new(key)).map(drop)?),
                _ => Ok(()),
            });
        }
        let (state, of_ten) = (live.view(), ten.view());
        prop_assert_eq!(state.len::<Extension>(), of_ten.len::<Extension>());
        prop_assert_eq!(state.len::<Resource>(), of_ten.len::<Resource>());

        let restored = memory::<Twelve>();
        restored.restore(&saved(&live)[..]).unwrap();
        drop(live);
        for copy in [follower, restored, journal(dir.path()).unwrap()] {
            copy.check_invariants();
            prop_assert_eq!(copy.view().digest(), state.digest());
        }
    }
}
