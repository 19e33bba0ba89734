//! The behaviour of SwarmKit's tables, from its store tests (`manager/state/store/*_test.go`).
//! `swarmkit_transactions.rs` does the same for transactions and the log.
//!
//! [`BEHAVIOURS`] lists each behaviour with the test that checks it; one test ensures that all listed tests exist. This file
//! contains the tests that fit into no other.

use std::assert_matches;

use crate::support::*;
use store_core::{CreateError, Query, Read, UpdateError};
use store_objects::wire::{Node, Service, Task};
use store_objects::{Annotated, Id, node};

/// A behaviour and its test: description, file relative to the workspace, function.
const BEHAVIOURS: &[(&str, &str, &str)] = &[
    // Nodes.
    (
        "an empty store returns empty lists",
        EVERY_KIND,
        "objects_are_found_by_id_and_name",
    ),
    (
        "a transaction can list all objects",
        HERE,
        "a_transaction_finds_everything",
    ),
    ("a taken id", HERE, "an_id_can_be_used_only_once"),
    (
        "a created object is read back unchanged",
        EVERY_KIND,
        "objects_are_found_by_id_and_name",
    ),
    (
        "hostnames, duplicate hostnames, unions, id prefix",
        NODES,
        "nodes_may_share_a_hostname",
    ),
    (
        "role and membership",
        NODES,
        "nodes_are_found_by_role_and_membership",
    ),
    (
        "updates and deletions are visible at once",
        NODES,
        "a_transaction_sees_its_own_changes_of_nodes",
    ),
    // Services.
    (
        "ids and names that are taken, case-insensitively",
        EVERY_KIND,
        "names_are_unique",
    ),
    (
        "prefixes, their unions, id prefix",
        OTHERS,
        "unions_of_service_prefixes",
    ),
    (
        "changed labels are visible at once",
        HERE,
        "changed_labels_are_visible_at_once",
    ),
    (
        "renaming, to taken and to free names",
        EVERY_KIND,
        "renaming_frees_the_old_name",
    ),
    (
        "unknown ids",
        EVERY_KIND,
        "operations_on_missing_ids_are_errors",
    ),
    // Networks.
    ("a taken id", HERE, "an_id_can_be_used_only_once"),
    (
        "exact names",
        EVERY_KIND,
        "objects_are_found_by_id_and_name",
    ),
    (
        "deletion",
        EVERY_KIND,
        "operations_on_missing_ids_are_errors",
    ),
    // Tasks.
    (
        "name, node, service, desired state",
        NODES,
        "tasks_are_found_by_name_node_service_and_desired_state",
    ),
    (
        "renaming updates the index",
        NODES,
        "renaming_a_task_updates_the_name_index",
    ),
    (
        "deletion clears the name",
        EVERY_KIND,
        "operations_on_missing_ids_are_errors",
    ),
    // Custom index.
    (
        "values and prefixes, each object once",
        EVERY_KIND,
        "custom_entries_are_found",
    ),
    // The combinator.
    (
        "unions of zero, one, equal and several queries",
        HERE,
        "unions_of_queries",
    ),
    (
        "unions for every kind",
        EVERY_KIND,
        "a_union_returns_each_object_once",
    ),
];

const HERE: &str = "store-objects/tests/objects/swarmkit_tables.rs";
const EVERY_KIND: &str = "store-objects/tests/objects/every_kind.rs";
const NODES: &str = "store-objects/tests/objects/nodes_and_tasks.rs";
const OTHERS: &str = "store-objects/tests/objects/other_kinds.rs";

#[test]
fn every_behaviour_has_its_test() {
    assert_tests_exist(BEHAVIOURS);
}

#[test]
fn a_transaction_finds_everything() {
    populated()
        .update(|tx| {
            assert_eq!(tx.find(Query::<Node>::all()).count(), 3);
            assert_eq!(tx.count(Query::<Task>::all()), 3);
            Ok::<_, !>(())
        })
        .unwrap();
}

#[test]
fn an_id_can_be_used_only_once() {
    fn taken<O: Sample>(store: &LocalStore) {
        let error = refusal(store, &O::sample("id1", "free"));
        assert_matches!(error, CreateError::Exists { .. });
        assert_eq!(
            error.to_string(),
            format!("object already exists; {} id1", O::TABLE)
        );
    }
    let store = populated();
    taken::<Node>(&store);
    taken::<Task>(&store);
    taken::<store_objects::wire::Network>(&store);
}

#[test]
fn changed_labels_are_visible_at_once() {
    let store = populated();
    let labels = |service: &Service| Annotated::annotations(service).unwrap().labels.clone();
    store
        .update(|tx| {
            let mut service = Service::clone(tx.get::<Service>(Id::new("id1")).unwrap());
            let annotations = service.annotations_mut();
            annotations.labels.insert("a".into(), "b".into());
            tx.update(service)?;
            assert_eq!(labels(tx.get::<Service>(Id::new("id1")).unwrap())["a"], "b");
            Ok::<_, UpdateError>(())
        })
        .unwrap();
    assert_eq!(labels(&get(&store, "id1").unwrap())["a"], "b");
}

#[test]
fn unions_of_queries() {
    let store = populated();
    let by_name = |host: &str| node::BY_NAME.eq(name(host));
    let by_id = |prefix: &str| node::BY_ID.prefix(prefix);
    let found = |branches: Vec<Query<Node>>| ids(&store, Query::any_of(branches)).len();
    assert_eq!(found(vec![]), 0);
    assert_eq!(found(vec![by_name("name1")]), 1);
    assert_eq!(found(vec![by_name("name1"), by_name("name1")]), 1);
    assert_eq!(found(vec![by_name("name1"), by_name("name2")]), 3);
    assert_eq!(found(vec![by_name("name1"), by_id("id1")]), 1);
    assert_eq!(found(vec![by_name("name1"), by_id("id5295")]), 1);
    assert_eq!(found(vec![by_id("id1"), by_id("id2")]), 2);
    assert_eq!(found(vec![by_id("id1"), by_id("id2"), by_id("id3")]), 3);
}
