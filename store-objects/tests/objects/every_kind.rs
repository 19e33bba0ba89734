//! Behaviour that all kinds have in common: SwarmKit's rules for tables.

use std::assert_matches;
use std::collections::BTreeMap;

use crate::support::*;
use prost_reflect::DescriptorPool;
use store_core::plumbing::KindDef;
use store_core::{CreateError, DeleteError, Query, Read, Schema as _, UpdateError};
use store_objects::phrases::OUT_OF_SEQUENCE;
use store_objects::wire::{self, Extension};
use store_objects::{Id, KINDS, Orchestration, for_kinds};

/// Runs a generic test for each kind that `$filter` accepts, each as a separate test.
macro_rules! tests {
    ($filter:ident $test:ident $($kind:ident $name:ident $details:tt)+) => {
        mod $test {
            use super::*;
            $($filter! { $name #[test] fn $name() { super::$test::<wire::$kind>(); } })+
        }
    };
}

macro_rules! every {
    ($name:ident $($test:tt)*) => { $($test)* };
}

/// Two nodes can have the same hostname, and two tasks the same name.
macro_rules! uniquely_named {
    (node $($test:tt)*) => {};
    (task $($test:tt)*) => {};
    ($name:ident $($test:tt)*) => { $($test)* };
}

/// Extensions cannot be updated.
macro_rules! mutable {
    (extension $($test:tt)*) => {};
    ($name:ident $($test:tt)*) => { $($test)* };
}

macro_rules! renamable {
    (extension $($test:tt)*) => {};
    ($name:ident $($test:tt)*) => { uniquely_named! { $name $($test)* } };
}

/// Returns a store in which resources can be created.
fn store_for_any_kind() -> LocalStore {
    let store = store();
    create(&store, [Extension::sample("registers", "kind")]);
    store
}

/// Returns the ids that a query finds, without the extension that every store here has.
fn found<O: Sample>(store: &LocalStore, query: Query<O>) -> Vec<String> {
    let mut ids = ids(store, query);
    ids.retain(|id| id != "registers");
    ids
}

for_kinds!(tests, every, objects_are_found_by_id_and_name);

fn objects_are_found_by_id_and_name<O: Sample>() {
    let store = store_for_any_kind();
    assert_eq!(found::<O>(&store, Query::all()), Vec::<String>::new());
    let names = [
        ("b", "a"),
        ("a", "Beta"),
        ("e", "ab"),
        ("c", "a.b"),
        ("d", "a-b"),
    ];
    create(&store, names.map(|(id, name)| O::sample(id, name)));

    let stored: O = get(&store, "a").unwrap();
    let mut expected = O::sample("a", "Beta");
    expected.set_meta(stored.meta());
    assert_eq!(stored, expected);
    assert_eq!(stored.meta().version, store.view().version());
    assert!(get::<O>(&store, "A").is_none());

    assert_eq!(found::<O>(&store, Query::all()), ["a", "b", "c", "d", "e"]);
    let prefix = |prefix: &str| found(&store, O::BY_NAME.prefix(prefix));
    assert_eq!(prefix("a"), ["b", "d", "c", "e"], "ordered by name");
    assert_eq!(prefix("A."), ["c"]);
    assert_eq!(found(&store, O::BY_NAME.eq(name("BETA"))), ["a"]);
    assert_eq!(
        found(&store, O::BY_NAME.eq(name("bet"))),
        Vec::<String>::new()
    );
    assert_eq!(found(&store, O::BY_ID.eq(Id::new("b"))), ["b"]);
    assert_eq!(found(&store, O::BY_ID.prefix("a")), ["a"]);
    assert_eq!(found(&store, O::BY_ID.prefix("A")), Vec::<String>::new());
    assert_eq!(
        found(&store, O::BY_ID.prefix("")),
        ["a", "b", "c", "d", "e"]
    );
    store.check_invariants();
}

for_kinds!(tests, every, a_union_returns_each_object_once);

fn a_union_returns_each_object_once<O: Sample>() {
    let store = store_for_any_kind();
    create(
        &store,
        [
            O::sample("id1", "x1"),
            O::sample("id2", "x2"),
            O::sample("id3", "y"),
        ],
    );
    let x = || O::BY_NAME.prefix("x");
    let y = || O::BY_NAME.eq(name("y"));
    assert_eq!(found(&store, Query::<O>::any_of([])), Vec::<String>::new());
    assert_eq!(found(&store, y().or(x())), ["id3", "id1", "id2"]);
    assert_eq!(
        found(&store, x().or(O::BY_ID.prefix("id1"))),
        ["id1", "id2"]
    );
    assert_eq!(
        found(&store, x().or(O::BY_ID.prefix("id5295"))),
        ["id1", "id2"]
    );
    assert_eq!(found(&store, y().or(y()).or(y())), ["id3"]);
}

for_kinds!(tests, every, custom_entries_are_found);

fn custom_entries_are_found<O: Sample>() {
    let store = store_for_any_kind();
    let with = |id: &str, entries: &[(&str, &str)]| {
        let mut object = O::sample(id, id);
        object.annotations_mut().indices =
            entries.iter().map(|(key, val)| entry(key, val)).collect();
        object
    };
    create(
        &store,
        [
            with("id1", &[]),
            with("id2", &[("before", "id1")]),
            with("id3", &[("before", "id1"), ("before", "id2")]),
            with("id4", &[("a|b", "c")]),
        ],
    );
    let exact = |key: &str, val: &str| found(&store, O::BY_CUSTOM.eq(&entry(key, val)));
    assert_eq!(exact("before", "id2"), ["id3"]);
    assert_eq!(exact("before", "id1"), ["id2", "id3"]);
    assert_eq!(exact("before", "id3"), Vec::<String>::new());
    assert_eq!(exact("BEFORE", "id1"), Vec::<String>::new());
    assert_eq!(exact("a|b", "c"), ["id4"]);
    assert_eq!(
        exact("a", "b|c"),
        Vec::<String>::new(),
        "key and value are separate"
    );
    let prefix = |key: &str, val: &str| found(&store, O::BY_CUSTOM.prefix(&entry(key, val)));
    assert_eq!(prefix("before", "id"), ["id2", "id3"], "each object once");
    assert_eq!(prefix("before", "id6"), Vec::<String>::new());
    assert_eq!(prefix("befor", ""), Vec::<String>::new());
}

for_kinds!(tests, mutable, operations_on_missing_ids_are_errors);

fn operations_on_missing_ids_are_errors<O: Sample>() {
    let store = store_for_any_kind();
    create(&store, [O::sample("id1", "name1")]);
    let update = rejection(
        store
            .update(|tx| tx.update(O::sample("absent", "free")))
            .unwrap_err(),
    );
    assert_matches!(update, UpdateError::NotFound { .. });
    assert_eq!(
        update.to_string(),
        format!("object does not exist; {} absent", O::TABLE)
    );
    let delete = rejection(
        store
            .update(|tx| tx.delete::<O>(Id::new("absent")))
            .unwrap_err(),
    );
    assert_matches!(delete, DeleteError::NotFound { .. });

    store.update(|tx| tx.delete::<O>(Id::new("id1"))).unwrap();
    assert!(get::<O>(&store, "id1").is_none());
    assert_eq!(found(&store, O::BY_NAME.prefix("")), Vec::<String>::new());
    assert_eq!(found(&store, O::BY_ID.prefix("")), Vec::<String>::new());
    store.check_invariants();
}

for_kinds!(tests, renamable, an_unnamed_object_has_an_empty_name);

fn an_unnamed_object_has_an_empty_name<O: Sample>() {
    let store = store_for_any_kind();
    create(&store, [O::sample("", "")]);
    assert_eq!(found(&store, O::BY_NAME.eq(name(""))), [""]);
    assert_matches!(
        refusal(&store, &O::sample("id2", "")),
        CreateError::Conflict { .. }
    );
}

for_kinds!(tests, uniquely_named, names_are_unique);

fn names_are_unique<O: Sample>() {
    let store = store_for_any_kind();
    create(&store, [O::sample("id1", "name1"), O::sample("id2", "ΑΣ")]);
    for (id, taken, holder) in [
        ("id3", "name1", "id1"),
        ("id3", "NAME1", "id1"),
        ("x", "ασ", "id2"),
    ] {
        assert_eq!(
            refusal(&store, &O::sample(id, taken)).to_string(),
            format!(
                "name conflicts with an existing object; {} {holder} holds it",
                O::TABLE
            ),
        );
    }
    assert_eq!(
        refusal(&store, &O::sample("id1", "name1")).to_string(),
        format!("object already exists; {} id1", O::TABLE)
    );
    // The sigma at the end of a word is a different letter.
    create(&store, [O::sample("id3", "ας")]);
    assert_eq!(found(&store, O::BY_NAME.prefix("α")), ["id3", "id2"]);
}

for_kinds!(tests, every, keys_with_a_nul_are_compared_completely);

/// SwarmKit finds a name that contains a NUL by the part before it.
fn keys_with_a_nul_are_compared_completely<O: Sample>() {
    let store = store_for_any_kind();
    create(
        &store,
        [O::sample("id", "zz\0tail"), O::sample("id\0", "zz")],
    );
    assert_eq!(found(&store, O::BY_NAME.eq(name("zz"))), ["id\0"]);
    assert_eq!(found(&store, O::BY_NAME.eq(name("ZZ\0Tail"))), ["id"]);
    assert_eq!(found(&store, O::BY_NAME.prefix("z")), ["id\0", "id"]);
    assert_eq!(get::<O>(&store, "id").unwrap().id(), "id");
}

for_kinds!(tests, renamable, renaming_frees_the_old_name);

fn renaming_frees_the_old_name<O: Sample>() {
    let store = store_for_any_kind();
    create(
        &store,
        [O::sample("id1", "name1"), O::sample("id2", "name2")],
    );
    let rename = |id: &str, to: &str| {
        change::<O>(&store, id, |object| {
            object.rename(to);
        })
    };
    for taken in ["name2", "NAME2"] {
        let error = rename("id1", taken).unwrap_err();
        assert_matches!(&error, UpdateError::Conflict { holder, .. } if holder == "id2");
    }
    assert_eq!(found(&store, O::BY_NAME.prefix("name1")), ["id1"]);
    rename("id1", "NAME1").unwrap();
    assert_eq!(
        found(&store, O::BY_NAME.eq(name("name1"))),
        ["id1"],
        "only the case changed"
    );
    rename("id1", "new").unwrap();
    assert_eq!(
        found(&store, O::BY_NAME.prefix("name1")),
        Vec::<String>::new()
    );
    assert_eq!(found(&store, O::BY_NAME.prefix("new")), ["id1"]);

    // The name is checked before the id.
    let error = rejection(
        store
            .update(|tx| tx.update(O::sample("absent", "New")))
            .unwrap_err(),
    );
    assert_matches!(error, UpdateError::Conflict { .. });
    // A name is free once its owner is deleted or renamed.
    store
        .update(|tx| {
            tx.delete::<O>(Id::new("id1"))?;
            let mut other = O::clone(tx.get::<O>(Id::new("id2")).unwrap());
            other.rename("new");
            tx.update(other)?;
            tx.create(O::sample("id3", "name2"))?;
            Ok::<_, Box<dyn std::error::Error>>(())
        })
        .unwrap();
    assert_eq!(found(&store, O::BY_NAME.prefix("n")), ["id3", "id2"]);
    store.check_invariants();
}

for_kinds!(tests, mutable, updates_from_an_old_version_are_errors);

fn updates_from_an_old_version_are_errors<O: Sample>() {
    let store = store_for_any_kind();
    create(&store, [O::sample("id1", "name1")]);
    let first: O = get(&store, "id1").unwrap();
    change::<O>(&store, "id1", |object| {
        object
            .annotations_mut()
            .labels
            .insert("a".to_owned(), "b".to_owned());
    })
    .unwrap();
    let second: O = get(&store, "id1").unwrap();
    assert_eq!(second.meta().created, first.meta().created);
    assert!(second.meta().version > first.meta().version);
    let error = rejection(store.update(|tx| tx.update(first.clone())).unwrap_err());
    assert_matches!(error, UpdateError::OutOfSequence { stored, given, .. }
        if stored == second.meta().version && given == first.meta().version);
    assert!(
        error
            .to_string()
            .starts_with(&format!("{OUT_OF_SEQUENCE}; ")),
        "{error}"
    );
    store.update(|tx| tx.update(second.clone())).unwrap();
}

#[test]
fn tables_are_saved_in_the_order_of_their_names() {
    assert!(KINDS.is_sorted());
    let tables = Orchestration::def().kinds().iter().map(|it| it.table());
    assert!(tables.eq(KINDS.iter().copied()));
}

/// Returns the names and numbers of the fields that contain objects, by the name of the object's message.
fn object_fields(message: &str) -> BTreeMap<String, (String, u32)> {
    let pool = DescriptorPool::decode(wire::FILE_DESCRIPTOR_SET).unwrap();
    let message = pool.get_message_by_name(&format!("docker.swarmkit.v1.{message}"));
    let message = message.unwrap();
    let fields = message.fields().filter_map(|field| {
        let object = field.kind().as_message()?.name().to_owned();
        Some((object, (field.name().to_owned(), field.number())))
    });
    fields.collect()
}

#[test]
fn the_list_of_kinds_agrees_with_the_proto_files() {
    macro_rules! rows {
        ($($kind:ident $name:ident {
            annotations $place:ident, action $action:literal, record $record:literal $($rules:tt)*
        })+) => {
            [$((stringify!($kind), stringify!($name), $action, $record)),+]
        };
    }
    let rows = for_kinds!(rows);
    let fields = |numbers: &dyn Fn(u32, u32) -> u32, plural: &str| {
        rows.iter()
            .map(|&(kind, name, action, record)| {
                let field = format!("{name}{plural}");
                (kind.to_owned(), (field, numbers(action, record)))
            })
            .collect::<BTreeMap<_, _>>()
    };
    assert_eq!(
        object_fields("StoreAction"),
        fields(&|action, _| action, "")
    );
    assert_eq!(
        object_fields("StoreSnapshot"),
        fields(&|_, record| record, "s")
    );
    let watched: Vec<_> = object_fields("Object").into_keys().collect();
    assert_eq!(
        watched,
        rows.map(|(kind, ..)| kind),
        "watches show all kinds"
    );
}
