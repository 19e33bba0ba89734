//! Fields that the program does not know: stored by another release, or typed into an export.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::Loopback;
use proposer_journal::{Journal, JournalOptions};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{Meta, Object, Read as _, Store, schema};

use crate::support::*;

/// Another release, which stores any fields.
#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "node")]
struct AnyNode {
    #[key]
    id: u8,
    meta: Meta,
    #[serde(flatten)]
    fields: Value,
}
schema! { struct Other { AnyNode } }

#[derive(Debug, Serialize, Deserialize, Object)]
#[object(exact)]
struct Node {
    #[key]
    id: u8,
    meta: Meta,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<String>,
    #[serde(default, skip_serializing_if = "Vec::is_empty", alias = "rules")]
    routes: Vec<Route>,
    #[serde(default)]
    labels: BTreeMap<String, Value>,
}
schema! { struct Nodes { Node } }

#[derive(Debug, Serialize, Deserialize)]
#[serde(tag = "type")]
enum Route {
    Drop,
    Proxy { port: u16 },
}

fn put(store: &Store<Other>, id: u8, fields: &Value) {
    let meta = Meta::default();
    let node = || AnyNode {
        id,
        meta,
        fields: fields.clone(),
    };
    store.update(|tx| tx.upsert(node())).unwrap();
}

/// Returns the fields that a report lists, each after its count.
fn listed(report: &str) -> Vec<&str> {
    let lines = report
        .lines()
        .skip_while(|line| !line.ends_with("FIELD"))
        .skip(1);
    lines
        .take_while(|line| !line.is_empty())
        .map(str::trim)
        .collect()
}

/// All three commands dropped them without a word.
#[test]
fn check_predicts_the_refusal_of_an_unknown_field_and_an_export_keeps_that_field() {
    let site = Site::new();
    let journal =
        Arc::new(Journal::open_or_create(site.path("data"), JournalOptions::default()).unwrap());
    let store = Store::new(Arc::clone(&journal)).unwrap();
    for id in 0..4 {
        put(&store, id, &json!({"zone": {"name": "a"}}));
    }
    journal.compact_now().unwrap();
    put(&store, 0, &json!({"owner": "ann"}));
    store.update(|tx| tx.delete::<AnyNode>(&1)).unwrap();
    put(&store, 4, &json!({"zone": "b"}));
    site.export(&store).unwrap();
    store.close();
    for source in ["data", "saved"] {
        let refusal = site.run::<Nodes>(&format!("check {source}")).unwrap_err();
        assert_has(&refusal, "the field `zone` of node `");
        assert_has(&refusal, "` (3 objects in all) is not read");
        let export = site.run::<Nodes>(&format!("export {source}")).unwrap();
        site.import::<Nodes>(export).unwrap();
        let view = site.restored::<Other>("new.backup").view();
        let zones = [2, 4].map(|id| view.get::<AnyNode>(&id).unwrap().fields["zone"].clone());
        assert_eq!(zones, [json!({"name": "a"}), json!("b")]);
    }
}

#[test]
fn check_counts_the_objects_of_a_retired_table() {
    #[derive(Debug, Serialize, Deserialize, Object)]
    struct Rack {
        #[key]
        id: u8,
        meta: Meta,
    }
    schema! { struct Racks { Rack } const RETIRED_TABLES: &[&str] = &["node"]; }

    let site = Site::new();
    let store = site.journal();
    (0..3).for_each(|id| put(&store, id, &json!({})));
    store.update(|tx| tx.delete::<AnyNode>(&1)).unwrap();
    site.export(&store).unwrap();
    store.close();
    for source in ["data", "saved"] {
        let report = site.run::<Racks>(&format!("check {source}")).unwrap();
        assert_has(&report, "2             -  node, which is retired");
    }
}

#[test]
fn a_field_is_unknown_only_if_its_value_does_not_matter() {
    let (proxy, drop) = (
        json!({"type": "Proxy", "port": 80}),
        json!({"type": "Drop", "port": 80}),
    );
    for (fields, dropped) in [
        (json!({"owner": null, "routes": []}), None),
        (json!({"rules": [proxy]}), None),
        (json!({"labels": {"a\"}": [{"b": null}], "": 1}}), None),
        (json!({"routes": [], "ownr": "ann"}), Some("ownr")),
        (json!({"routes": [proxy, drop]}), Some("routes.port")),
        (
            json!({"rules": [{"type": "Proxy", "port": 1, "tls": [true]}]}),
            Some("rules.tls"),
        ),
    ] {
        let site = Site::new();
        // Its backup has no list of builds, like one of release 0.2.
        let store = Store::new(Loopback::new()).unwrap();
        put(&store, 1, &fields);
        let export = site.export(&store).unwrap();
        let report = site.run::<Nodes>("check saved").unwrap();
        let expected = dropped.map(|path| format!("1  node.{path}"));
        assert_eq!(listed(&report), expected.as_slice(), "{fields}");
        let expected = dropped.map(|path| format!("the field `{path}` is unknown"));
        match (site.import::<Nodes>(export), expected) {
            (Err(error), Some(expected)) => assert_has(&error, &expected),
            (imported, expected) => assert!(
                imported.is_ok() && expected.is_none(),
                "{fields}: {imported:?}"
            ),
        }
    }
}

/// Returns an export with one node, which has this JSON after its ID.
fn with_fields(site: &Site, fields: &str) -> String {
    let store = site.journal();
    put(&store, 1, &json!({}));
    site.export(&store)
        .unwrap()
        .replace(r#""id":1"#, &format!(r#""id":1,{fields}"#))
}

#[test]
fn an_import_refuses_a_mistyped_null_and_a_key_that_occurs_twice() {
    for (fields, error) in [
        (r#""ownr":null"#, "the field `ownr` is unknown"),
        (
            r#""labels":{"a":1,"a":2}"#,
            "the key `labels.a` occurs twice",
        ),
    ] {
        let site = Site::new();
        assert_has(
            &site
                .import::<Nodes>(with_fields(&site, fields))
                .unwrap_err(),
            error,
        );
    }
}

/// Each of the inner keys got a copy of the long one, which took 4 GB.
#[test]
fn a_long_key_above_many_others_is_imported() {
    let (site, inner) = (
        Site::new(),
        (0..20_000).rev().map(|key| format!(r#""{key}":0"#)),
    );
    let inner = inner.collect::<Vec<_>>().join(",");
    let export = with_fields(
        &site,
        &format!(r#""labels":{{"{}":{{{inner}}}}}"#, "k".repeat(200_000)),
    );
    assert_has(&site.import::<Nodes>(export).unwrap(), "node 1 is edited");
}

/// It was imported, and could then not even be deleted.
#[test]
fn an_edited_object_must_fit_into_a_transaction() {
    let site = Site::new();
    let export = with_fields(&site, &format!(r#""owner":"{}""#, "x".repeat(2 << 20)));
    assert_has(
        &site.import::<Nodes>(export).unwrap_err(),
        "but a transaction has at most 1572864",
    );
    site.run::<Nodes>("import in.jsonl large.backup --payload-bytes-max 3000000")
        .unwrap();
    // A store has accepted what is unchanged.
    site.import::<Nodes>(site.run::<Nodes>("export large.backup").unwrap())
        .unwrap();
}
