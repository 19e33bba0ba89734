//! User-defined kinds, through extensions and resources and without changes to this crate: create, find by custom index, watch,
//! replicate and save their objects.

use std::assert_matches;

use crate::support::*;
use proposer_journal::{Journal, JournalOptions};
use prost::Message;
use store_core::{Change, Event, Query, Read, Store, Watch};
use store_objects::wire::{Extension, Resource};
use store_objects::{Id, Orchestration, StoreObject, resource};

/// A message that this crate does not know.
#[derive(Clone, PartialEq, Message)]
struct Backup {
    #[prost(string, tag = "1")]
    volume: String,
    #[prost(uint32, tag = "2")]
    keep: u32,
}

fn backup(id: &str, volume: &str, keep: u32) -> Resource {
    let message = Backup {
        volume: volume.to_owned(),
        keep,
    };
    let mut resource = Resource::sample(id, id);
    "backup".clone_into(&mut resource.kind);
    resource.annotations_mut().indices = vec![entry("volume", volume)];
    resource.payload = Some(prost_types::Any {
        type_url: "type.example.com/Backup".to_owned(),
        value: message.encode_to_vec(),
    });
    resource
}

fn read(resource: &Resource) -> Backup {
    Backup::decode(&*resource.payload.as_ref().unwrap().value).unwrap()
}

fn of_volume(prefix: &str) -> Query<Resource> {
    resource::BY_CUSTOM
        .prefix(&entry("volume", prefix))
        .and(resource::BY_KIND.eq("backup"))
}

#[test]
fn user_defined_kinds_can_be_found_and_watched() {
    let store = store();
    let mut watch = store.watch(Watch::query(of_volume("db-")));
    create(
        &store,
        [
            Extension::sample("e1", "backup"),
            Extension::sample("e2", "kind"),
        ],
    );
    let foreign = {
        // A resource of another kind with the same entry.
        let mut foreign = Resource::sample("r0", "r0");
        foreign.annotations_mut().indices = vec![entry("volume", "db-data")];
        foreign
    };
    create(
        &store,
        [
            foreign,
            backup("r1", "db-data", 7),
            backup("r2", "web", 1),
            backup("r3", "db-log", 2),
        ],
    );
    assert_eq!(ids(&store, of_volume("db-")), ["r1", "r3"]);
    assert_eq!(ids(&store, of_volume("")), ["r1", "r3", "r2"]);

    let batch = watch.recv().unwrap();
    let seen: Vec<_> = batch
        .iter()
        .map(|event| StoreObject::of(event.object()).unwrap().id().to_owned())
        .collect();
    assert_eq!(
        seen,
        ["r1", "r3"],
        "events of other kinds and volumes do not match"
    );

    // An update contains the old object.
    change::<Resource>(&store, "r1", |resource| {
        *resource = Resource {
            meta: resource.meta,
            ..backup("r1", "db-data", 30)
        };
    })
    .unwrap();
    let batch = watch.recv().unwrap();
    let Some(Change::Updated {
        old: Some(old),
        new,
    }) = batch.events()[0].of::<Resource>()
    else {
        panic!("{batch:?}");
    };
    assert_eq!((read(old).keep, read(new).keep), (7, 30));

    store
        .update(|tx| tx.delete::<Resource>(Id::new("r1")))
        .unwrap();
    let batch = watch.recv().unwrap();
    assert_matches!(&batch.events()[0], Event::Deleted(gone) if gone.of::<Resource>().unwrap().id == "r1");
}

#[test]
fn user_defined_kinds_survive_the_log_and_the_checkpoint() {
    let dir = tempfile::tempdir().unwrap();
    let open = || {
        let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
        Store::<Orchestration>::new(journal).unwrap()
    };
    let store = open();
    store
        .update(|tx| tx.create(Extension::sample("e1", "backup")))
        .unwrap();
    store
        .update(|tx| tx.create(backup("r1", "db-data", 7)))
        .unwrap();
    let mut saved = Vec::new();
    store.save(&mut saved).unwrap();
    drop(store);

    let kept = |found: Option<&std::sync::Arc<Resource>>| read(found.unwrap()).keep;
    assert_eq!(kept(open().view().find(of_volume("db-")).next()), 7);
    let copy = crate::support::store();
    copy.restore(saved.as_slice()).unwrap();
    assert_eq!(kept(copy.view().find(of_volume("db-")).next()), 7);
}
