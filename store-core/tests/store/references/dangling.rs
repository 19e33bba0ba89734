//! A release adds references to a table whose data already refers to missing objects.

use std::sync::Arc;

use proposer::{Follower, Loopback};
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use store_core::internal::payload;
use store_core::{CreateError, Meta, Object, Read as _, Schema, Store, Watch, schema};

use super::tables::*;

/// [`Host`] in the previous release.
#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "host")]
struct OldHost {
    #[key]
    name: String,
    meta: Meta,
    parent: Option<String>,
    spares: Vec<String>,
}

schema! { struct Previous { OldHost } }

fn old(name: &str, parent: Option<&str>, spares: &[&str]) -> OldHost {
    OldHost {
        name: name.into(),
        meta: Meta::default(),
        parent: parent.map(str::to_owned),
        spares: spares.iter().map(|&spare| spare.into()).collect(),
    }
}

fn open<S: Schema>(dir: &tempfile::TempDir) -> Store<S> {
    Store::new(Journal::open_or_create(dir, JournalOptions::default()).unwrap()).unwrap()
}

fn dangling(store: &Store<Monitored>) -> Vec<String> {
    let found = store.view().dangling_references::<Host>();
    let describe = |(host, error): &(Arc<Host>, _)| format!("{}; {}", host.name, fields(error));
    found.iter().map(describe).collect()
}

#[test]
fn a_log_and_a_backup_with_dangling_references_open_and_the_program_lists_them() {
    let (dir, mut backup) = (tempfile::tempdir().unwrap(), Vec::new());
    let previous = open::<Previous>(&dir);
    let written = previous.update(|tx| {
        tx.create(old("a", Some("x"), &["b", "y", "y"]))?;
        tx.create(old("b", Some("a"), &[]))
    });
    written.unwrap();
    previous.save(&mut backup).unwrap();
    drop(previous);
    let restored = store_of![];
    restored.restore(&*backup).unwrap();
    for store in [open(&dir), restored] {
        assert_eq!(
            dangling(&store),
            [
                "a; missing: host a (parent) -> host x",
                "a; missing: host a (spares) -> host y"
            ]
        );
    }
}

#[test]
fn an_object_with_a_dangling_reference_can_be_changed_repaired_and_deleted() {
    let store = store_of![host("a").with_spare("x"), host("b").below("y")];
    let upsert = |host: Host| outcome(&store, |tx| tx.upsert(host.clone()));
    assert_eq!(upsert(host("a").with_spare("b").with_spare("x")), "~host a");
    assert_eq!(
        upsert(host("a").with_spare("x").with_spare("y")),
        "missing: host a (spares) -> host y"
    );
    assert_eq!(
        upsert(host("a").with_spare("x").below("x")),
        "missing: host a (parent) -> host x"
    );
    assert_eq!(upsert(host("x")), "+host x");
    assert_eq!(dangling(&store), ["b; missing: host b (parent) -> host y"]);
    assert_eq!(
        delete_host(&store, "x"),
        "in use: host a (spares) -> host x"
    );
    assert_eq!(delete_host(&store, "y"), "object does not exist; host y");
    assert_eq!(delete_host(&store, "a"), "-host a");
    assert_eq!(delete_host(&store, "b"), "-host b");
}

#[test]
fn a_follower_neither_refuses_nor_cascades_what_the_previous_release_has_logged() {
    let leader = Store::<Previous>::new(Loopback::new()).unwrap();
    let log = Arc::new(Follower::new());
    let follower = Store::<Monitored>::new(Arc::clone(&log)).unwrap();
    let mut changes = leader.watch(Watch::everything());
    let written = leader.update(|tx| {
        tx.create(old("b", Some("a"), &[]))?;
        tx.create(old("c", None, &["a"]))?;
        tx.create(old("a", None, &[]))?;
        tx.delete::<OldHost>("a").unwrap();
        Ok::<_, CreateError>(())
    });
    written.unwrap();
    let batch = changes.try_recv().unwrap();
    let change = proposer::Change {
        version: batch.version(),
        epoch: batch.position().epoch,
        payload: payload(batch.events().to_vec()),
    };
    log.apply(&change.encoded()).unwrap();
    assert_eq!(contents(&follower.view()), "host b, host c");
    assert_eq!(dangling(&follower).len(), 2);
}
