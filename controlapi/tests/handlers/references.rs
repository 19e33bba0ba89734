//! A table of the program refers to SwarmKit's objects: the removals of the API and of the orchestrator keep the references true.

use std::time::Duration;

use controlapi::{CLUSTER_NAME, Code, Control, Refusal};
use pollster::block_on;
use proposer::testing::Minimal;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, from_value, json};
use store_core::{
    Checked, Kind, Meta, Object, Query, Read as _, ReferenceError, RuleError, Rules, StateView,
    Store, Watch, schema,
};
use store_objects::wire::{
    Cluster, Config, Extension, Network, Node, Resource, Secret, Service, Task, TaskState, Volume,
};
use store_objects::{Id, IdSource, Orchestration};

const LOG_BYTES_MAX: usize = 20_000;

/// Prevents the deletion of some objects, and is deleted with others.
#[derive(Clone, Debug, Default, Serialize, Deserialize, Object)]
#[serde(default)]
struct Link {
    #[key]
    name: String,
    meta: Meta,
    text: String,
    is_protected: bool,
    #[references(Config)]
    config: Option<String>,
    #[references(Extension)]
    extension: Option<String>,
    #[references(Network)]
    network: Option<String>,
    #[references(Node)]
    node: Option<String>,
    #[references(Resource)]
    resource: Option<String>,
    #[references(Secret)]
    secret: Option<String>,
    #[references(Service)]
    service: Option<String>,
    #[references(Task)]
    task: Option<String>,
    #[references(Volume)]
    volume: Option<String>,
    #[references(Node, cascade)]
    of_node: Option<String>,
    #[references(Service, cascade)]
    of_service: Option<String>,
    #[references(Task, cascade)]
    of_task: Option<String>,
    #[references(Volume, cascade)]
    of_volume: Option<String>,
}

schema! { struct Mine: Orchestration { Link with rules } }

impl Rules<Mine> for Link {
    fn check(change: &Checked<'_, Self>, _: &StateView<'_, Mine>) -> Result<(), RuleError> {
        match change {
            Checked::Delete(link) if link.is_protected => Err(RuleError::new("protected")),
            _ => Ok(()),
        }
    }
}

fn parse<T: DeserializeOwned>(value: Value) -> T {
    from_value(value).unwrap()
}

fn create<O: Kind<Mine> + DeserializeOwned>(store: &Store<Mine>, object: &Value) {
    let created = store.update(|tx| tx.create(parse::<O>(object.clone())));
    created.unwrap();
}

fn unlink(store: &Store<Mine>, name: &str) {
    store.update(|tx| tx.delete::<Link>(name)).unwrap();
}

/// Returns a store in which each kind has an object `x1` that can be removed. Its log does not declare its limit.
fn store() -> Store<Mine> {
    let store = Store::new(Minimal::new(LOG_BYTES_MAX)).unwrap();
    let named = |name| json!({ "id": "x1", "spec": { "annotations": { "name": name } } });
    create::<Cluster>(&store, &named(CLUSTER_NAME));
    create::<Config>(&store, &named("a"));
    create::<Network>(&store, &named("a"));
    create::<Node>(&store, &named("a"));
    create::<Secret>(&store, &named("a"));
    create::<Service>(&store, &named("a"));
    create::<Task>(&store, &json!({ "id": "x1" }));
    create::<Volume>(&store, &json!({ "id": "x1", "spec": { "driver": {} } }));
    for id in ["x1", "x2"] {
        create::<Extension>(&store, &json!({ "id": id, "annotations": { "name": id } }));
    }
    create::<Resource>(&store, &json!({ "id": "x1", "kind": "x2" }));
    store
}

fn remove(store: &Store<Mine>, table: &str, id: &str, force: bool) -> Result<(), Refusal> {
    let control = Control::new(store.clone());
    let mut request = json!({ format!("{table}Id"): id });
    if force {
        request["force"] = true.into();
    }
    match table {
        "config" => block_on(control.remove_config(parse(request))).map(drop),
        "extension" => block_on(control.remove_extension(parse(request))).map(drop),
        "network" => block_on(control.remove_network(parse(request))).map(drop),
        "node" => block_on(control.remove_node(parse(request))).map(drop),
        "resource" => block_on(control.remove_resource(parse(request))).map(drop),
        "secret" => block_on(control.remove_secret(parse(request))).map(drop),
        "service" => block_on(control.remove_service(parse(request))).map(drop),
        "task" => block_on(control.remove_task(parse(request))).map(drop),
        "volume" => block_on(control.remove_volume(parse(request))).map(drop),
        _ => unreachable!("no RPC removes a {table}"),
    }
}

/// Returns the refusal of a removal of `x1`, which must change nothing.
#[track_caller]
fn refused(store: &Store<Mine>, table: &str, force: bool) -> Refusal {
    let before = store.view().version();
    let refusal = remove(store, table, "x1", force).unwrap_err();
    assert_eq!(store.view().version(), before, "{refusal}");
    assert_eq!(refusal.code(), Code::FailedPrecondition, "{refusal}");
    refusal
}

#[test]
fn every_removal_is_refused_while_an_object_refers_to_its_target() {
    let tables = "config extension network node resource secret service task volume";
    let plain = tables.split(' ').map(|table| (table, false));
    for (table, force) in plain.chain([("node", true), ("volume", true)]) {
        let store = store();
        create::<Link>(&store, &json!({ "name": "pin", table: "x1" }));
        let refusal = refused(&store, table, force);
        let text = refusal.to_string();
        let names = [format!("{table} x1"), format!("{} pin", Link::TABLE)];
        assert!(names.iter().all(|name| text.contains(name)), "{text}");
        let is_typed = matches!(&refusal, Refusal::Delete(error) if matches!(error.rule(), Some(ReferenceError::InUse { .. })));
        assert!(is_typed, "{refusal:?}");
        unlink(&store, "pin");
        remove(&store, table, "x1", force).unwrap();
    }
}

#[test]
fn a_cascade_is_part_of_the_removal_unless_a_rule_refuses_it() {
    for table in ["node", "service", "task", "volume"] {
        let (store, force) = (store(), ["node", "volume"].contains(&table));
        let link = json!({ "name": "note", format!("of_{table}"): "x1", "is_protected": true });
        create::<Link>(&store, &link);
        assert_eq!(refused(&store, table, force).to_string(), "protected");
        let allow = |link: &mut Link| link.is_protected = false;
        let before = store.update(|tx| tx.modify("note", allow)).unwrap().version;
        remove(&store, table, "x1", force).unwrap();
        assert!(store.view().is_empty::<Link>());
        assert_eq!(store.view().version(), before.next());
    }
}

#[test]
fn a_volume_that_is_only_marked_keeps_the_objects_that_cascade_from_it() {
    let store = store();
    create::<Link>(&store, &json!({ "name": "note", "of_volume": "x1" }));
    let mut events = store.watch(Watch::everything());
    remove(&store, "volume", "x1", false).unwrap();
    let view = store.view();
    assert!(view.get::<Volume>(Id::new("x1")).unwrap().pending_delete);
    assert_eq!(view.len::<Link>(), 1);
    assert_eq!(events.try_recv().unwrap().iter().count(), 1);
}

#[test]
fn a_pair_of_nodes_stays_if_the_second_is_in_use() {
    let store = store();
    create::<Node>(&store, &json!({ "id": "x2" }));
    create::<Link>(&store, &json!({ "name": "pin", "node": "x2" }));
    let control = Control::new(store.clone());
    let removal = block_on(control.remove_node_pair(parse(json!({ "nodeId": "x1" })), "x2"));
    assert_eq!(removal.unwrap_err().code(), Code::FailedPrecondition);
    assert_eq!(store.view().len::<Node>(), 2);
}

/// Creates objects that cascade from one target, and together exceed the limit of the log.
fn create_large_cascade(store: &Store<Mine>, field: &str, id: &str) {
    for name in ["large1", "large2"] {
        let text = "x".repeat(LOG_BYTES_MAX / 2);
        create::<Link>(store, &json!({ "name": name, field: id, "text": text }));
    }
}

/// If the log refuses the removal of a node as too large, the handler makes the node smaller. That must not happen in vain.
#[test]
fn a_node_with_too_large_a_cascade_stays_whole() {
    let store = store();
    create_large_cascade(&store, "of_node", "x1");
    refused(&store, "node", true);
}

#[test]
fn a_reference_to_the_record_of_a_revocation_prevents_no_removal_of_a_node() {
    let (store, record) = (store(), "statehouse.revoked.earlier");
    create::<Extension>(&store, &json!({ "id": record }));
    create::<Link>(&store, &json!({ "name": "pin", "extension": record }));
    remove(&store, "node", "x1", true).unwrap();
    let view = store.view();
    let cluster = view.get::<Cluster>(Id::new("x1")).unwrap();
    assert_eq!(cluster.blacklisted_certificates.len(), 2);
}

#[test]
fn the_orchestrator_deletes_a_task_once_nothing_keeps_it_and_the_others_at_once() {
    let store = Store::<Mine>::new(Minimal::new(LOG_BYTES_MAX)).unwrap();
    for id in ["a", "b", "c", "d"] {
        let desired = i32::from(TaskState::Remove);
        create::<Task>(&store, &json!({ "id": id, "desiredState": desired }));
    }
    create::<Link>(&store, &json!({ "name": "pin", "task": "a" }));
    create_large_cascade(&store, "of_task", "b");
    create::<Link>(&store, &json!({ "name": "note", "of_task": "c" }));
    let mut events = store.watch(Watch::table::<Task>());
    let mut wait_for = |expected: &[&str]| loop {
        let view = store.view();
        let tasks = view.find(Query::<Task>::all());
        if tasks
            .map(|task| task.id.as_str())
            .eq(expected.iter().copied())
        {
            break;
        }
        events.recv_timeout(Duration::from_mins(1)).unwrap();
    };
    let loops = orchestrator::start(store.clone(), IdSource::new()).unwrap();
    wait_for(&["a", "b"]);
    assert!(store.view().get::<Link>("note").is_none());
    unlink(&store, "pin");
    unlink(&store, "large1");
    wait_for(&[]);
    assert!(store.view().is_empty::<Link>());
    assert_eq!(loops.failure(), None);
}
