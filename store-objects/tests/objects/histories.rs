//! After random changes to objects of any kind: each index finds the same as a scan, restoring a checkpoint returns the same
//! state, and a replica that applies the log's actions has the same state.

use std::sync::Arc;

use crate::support::*;
use proposer::{Loopback, Stamp};
use proposer_journal::{Journal, JournalOptions};
use proptest::prelude::*;
use store_core::{Query, Read, Snapshot, Store, WriteTx};
use store_objects::{Annotated, Id, KINDS, Orchestration, StoreObject, for_kinds, task, wire};

/// Deletes the object of a kind, or creates or updates it.
#[derive(Clone, Debug)]
struct Step {
    kind: usize,
    id: &'static str,
    put: Option<(&'static str, Vec<&'static str>)>,
}

const IDS: [&str; 4] = ["a", "b", "a\0", ""];
const NAMES: [&str; 6] = ["", "kind", "Kind", "x", "Σ", "x\0y"];

fn step() -> impl Strategy<Value = Step> {
    use prop::sample::select;
    let put = (
        select(&NAMES[..]),
        prop::collection::vec(select(&NAMES[..]), 0..3),
    );
    let put = prop::option::weighted(0.8, put);
    (0..KINDS.len(), select(&IDS[..]), put).prop_map(|(kind, id, put)| Step { kind, id, put })
}

/// Applies a step. If a rule rejects it, nothing changes.
fn apply(tx: &mut WriteTx<'_, Orchestration>, step: &Step) {
    fn apply_to_kind<O: Sample>(tx: &mut WriteTx<'_, Orchestration>, step: &Step) {
        let Some((name, entries)) = &step.put else {
            let _ = tx.delete::<O>(Id::new(step.id)).is_ok();
            return;
        };
        let mut object = O::sample(step.id, name);
        object.annotations_mut().indices = entries.iter().map(|val| entry("key", val)).collect();
        match tx.get::<O>(Id::new(step.id)).map(|stored| stored.meta()) {
            None => drop(tx.create(object)),
            Some(meta) => {
                object.set_meta(meta);
                drop(tx.update(object));
            }
        }
    }
    macro_rules! functions {
        ($($kind:ident $name:ident $details:tt)+) => { [$(apply_to_kind::<wire::$kind>),+] };
    }
    let kinds: [fn(&mut WriteTx<'_, Orchestration>, &Step); KINDS.len()] = for_kinds!(functions);
    kinds[step.kind](tx, step);
}

/// Asserts that queries by name and by custom entry find the same as a scan.
fn assert_scans<O: Sample + Annotated>(view: &Snapshot<Orchestration>) {
    let ids = |query: Query<O>| -> Vec<String> {
        view.find(query)
            .map(|object| object.id().to_owned())
            .collect()
    };
    let scan = |has: &dyn Fn(&O) -> bool| -> Vec<String> {
        let all = view.find(Query::<O>::all()).filter(|object| has(object));
        all.map(|object| object.id().to_owned()).collect()
    };
    for text in NAMES {
        let folded =
            |object: &O| name(&indexed_name(&O::wrap(Arc::new(object.clone())))) == name(text);
        assert_eq!(
            ids(O::BY_NAME.eq(name(text))),
            scan(&folded),
            "{} {text:?}",
            O::TABLE
        );
        let has = |object: &O| object.indices().iter().any(|entry| entry.val == text);
        assert_eq!(
            ids(O::BY_CUSTOM.eq(&entry("key", text))),
            scan(&has),
            "{} {text:?}",
            O::TABLE
        );
    }
    for id in IDS {
        let is = |object: &O| object.id() == id;
        assert_eq!(
            ids(O::BY_ID.eq(Id::new(id))),
            scan(&is),
            "{} {id:?}",
            O::TABLE
        );
    }
}

/// Returns the name that queries by name use.
fn indexed_name(object: &StoreObject) -> String {
    match object {
        StoreObject::Node(node) => node.description.as_ref().unwrap().hostname.clone(),
        StoreObject::Task(task) => task::name(task).into(),
        other => other.annotations().unwrap().name.clone(),
    }
}

fn assert_all_scans(view: &Snapshot<Orchestration>) {
    macro_rules! scans {
        ($($kind:ident $name:ident $details:tt)+) => { $(assert_scans::<wire::$kind>(view);)+ };
    }
    for_kinds!(scans);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn histories_of_all_kinds(transactions in prop::collection::vec(prop::collection::vec(step(), 1..20), 1..6)) {
        let dir = tempfile::tempdir().unwrap();
        let open = || {
            let journal = Journal::open_or_create(dir.path(), JournalOptions::default()).unwrap();
            Store::<Orchestration>::new(journal).unwrap()
        };
        let store = open();
        for steps in &transactions {
            store
                .update(|tx| {
                    for step in steps {
                        apply(tx, step);
                    }
                    Ok::<_, !>(())
                })
                .unwrap();
        }
        let view = store.view();
        store.check_invariants();
        assert_all_scans(&view);

        // Restoring a checkpoint returns the same objects, even over other ones. Saving again returns the same bytes after the header.
        let mut saved = Vec::new();
        store.save(&mut saved).unwrap();
        let copy = Store::<Orchestration>::new(Loopback::new()).unwrap();
        copy.update(|tx| {
            transactions.iter().flatten().rev().for_each(|step| apply(tx, step));
            Ok::<_, !>(())
        })
        .unwrap();
        copy.restore(saved.as_slice()).unwrap();
        copy.check_invariants();
        prop_assert_eq!(copy.view().digest(), view.digest());
        assert_all_scans(&copy.view());
        let mut again = Vec::new();
        copy.save(&mut again).unwrap();
        prop_assert_eq!(&again[HEADER..], &saved[HEADER..]);

        // A replica that applies the log's actions has the same state.
        let (version, digest) = (view.version(), view.digest());
        drop((view, store));
        let replica = open();
        replica.check_invariants();
        prop_assert_eq!((replica.view().version(), replica.view().digest()), (version, digest));
    }
}

/// Length of the header of a checkpoint, which contains its position in the history.
const HEADER: usize = Stamp::SIZE + 4 * 8 + 4;
