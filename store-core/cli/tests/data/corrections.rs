//! `get` and then `put` changes nothing, and an edit changes only its field, for all kinds of value and through a tool that rounds.

use std::collections::{BTreeMap, HashMap};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use proposer::Loopback;
use proptest::collection::{btree_map, hash_map, vec};
use proptest::option;
use proptest::prelude::*;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_cli::{AdminServer, AdminSocket};
use store_core::{Meta, Object, Read as _, Store, StoreOptions, Stowed, schema};

use crate::admin::assert_fails;
use crate::objects::{put_text, run};
use crate::support::{Site, assert_has};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Inner {
    signed: i128,
    small: f32,
    hashed: HashMap<String, u8>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, Object)]
struct Row {
    #[key]
    id: u64,
    meta: Meta,
    note: String,
    serial: u64,
    prefix: u128,
    max: Option<f64>,
    text: String,
    #[serde(with = "serde_bytes")]
    bytes: Vec<u8>,
    pairs: BTreeMap<(u8, u8), bool>,
    extra: Value,
    inner: Inner,
    stowed: Option<Stowed<(u64, f64)>>,
}

schema! { struct Tables { Row } }

struct Operator {
    store: Store<Tables>,
    socket: PathBuf,
    _parts: (AdminServer, Site),
}

impl Operator {
    fn of(row: &Row) -> Self {
        let site = Site::new();
        let store = Store::new(Loopback::new().with_payload_bytes_max(3 << 19)).unwrap();
        store.update(|tx| tx.create(row.clone())).unwrap();
        let socket = site.path("admin.sock");
        let server = AdminSocket::new(&store).listen(&socket).unwrap();
        Self {
            store,
            socket,
            _parts: (server, site),
        }
    }

    fn run(&self, line: &str) -> String {
        run(&self.socket, line).unwrap()
    }

    fn put(&self, text: &str) -> Result<String, String> {
        put_text(&self.socket, "row", text, " --yes")
    }

    /// Returns the row in a form that compares `NaN` and `-0.0` exactly.
    fn row(&self) -> (String, Option<u64>, Row) {
        let mut row = Row::clone(self.store.view().get::<Row>(&0).unwrap());
        row.meta = Meta::default();
        (
            std::mem::take(&mut row.note),
            row.max.take().map(f64::to_bits),
            row,
        )
    }
}

/// Does to the numbers what jq 1.6 does.
fn rounded(text: &str) -> String {
    fn round(value: &mut Value) {
        match value {
            Value::Number(number) => {
                *value = format!("{}", number.as_f64().unwrap()).parse().unwrap();
            }
            Value::Array(items) => items.iter_mut().for_each(round),
            Value::Object(fields) => fields.values_mut().for_each(round),
            _ => {}
        }
    }
    let mut value = text.parse().unwrap();
    round(&mut value);
    value.to_string()
}

fn inner() -> impl Strategy<Value = Inner> {
    let signed = prop_oneof![3 => -9..9_i128, 1 => any::<i128>()];
    (signed, -9.0..9_f32, hash_map(".{0,3}", any::<u8>(), 0..4)).prop_map(
        |(signed, small, hashed)| Inner {
            signed,
            small,
            hashed,
        },
    )
}

fn row() -> impl Strategy<Value = Row> {
    let float = prop_oneof![3 => any::<f64>(), 1 => prop::num::f64::INFINITE | prop::num::f64::QUIET_NAN, 2 => Just(1.0)];
    let extra = prop::sample::select(vec![
        json!(null),
        json!([1, 1.0]),
        json!({ "$guard": u64::MAX }),
        json!("\u{202e}\u{7f}"),
    ]);
    let pairs = prop_oneof![9 => Just(BTreeMap::new()), 1 => btree_map(any::<(u8, u8)>(), any::<bool>(), 1..3)];
    let numbers = (
        prop_oneof![0..9_u64, any::<u64>()],
        prop_oneof![3 => 0..9_u128, 1 => any::<u128>()],
        option::of(float),
    );
    let rest = (
        any::<String>(),
        "[\u{7f}-\u{9f}\u{2066}\u{1b}]?",
        vec(any::<u8>(), 0..4),
        pairs,
        extra,
    );
    (numbers, rest, inner(), option::of(any::<(u64, f64)>())).prop_map(
        |((serial, prefix, max), (text, control, bytes, pairs, extra), inner, stowed)| {
            let (note, stowed) = (
                "<old>".to_owned(),
                stowed.map(|it| Stowed::new(&it).unwrap()),
            );
            Row {
                note,
                serial,
                prefix,
                max,
                text: text + &control,
                bytes,
                pairs,
                extra,
                inner,
                stowed,
                ..Row::default()
            }
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn only_the_edited_field_changes(row in row()) {
        let operator = Operator::of(&row);
        let (before, shown) = (operator.row(), operator.run("get row 0"));
        let is_representable = row.max.is_none_or(f64::is_finite) && row.pairs.is_empty();
        for text in [&shown, &operator.run("list row")] {
            let said = operator.put(text);
            // The text of `Debug` has another order for each copy of a `HashMap`.
            prop_assert!(said.as_ref().map_or(!is_representable, |it| it.contains("has these values already")), "{said:?}");
        }
        let edited = shown.replace("<old>", "<new>");
        let through_tool = operator.put(&rounded(&edited));
        if through_tool.is_err() {
            prop_assert_eq!(&operator.row(), &before);
            prop_assert_eq!(operator.put(&edited).is_ok(), is_representable);
        }
        let note = if is_representable { "<new>" } else { "<old>" };
        prop_assert_eq!(operator.row(), (note.to_owned(), before.1, before.2));
        for output in [shown, operator.run("list row"), operator.run("history row 0")] {
            let is_raw = |it: char| it.is_control() && it != '\n' || "\u{202e}\u{2066}".contains(it);
            prop_assert!(!output.contains(is_raw), "{output:?}");
        }
    }
}

#[test]
fn a_large_integer_is_corrected_and_one_that_has_lost_its_guard_is_refused() {
    let (prefix, serial) = (0x2001_0db8_u128 << 96, 1_234_567_890_123_456_789);
    let operator = Operator::of(&Row {
        serial,
        prefix,
        ..Row::default()
    });
    let shown = operator.run("list row");
    let unguarded = shown.replace(r#","$guard":9007199254740993"#, "");
    assert_fails(
        operator.put(&unguarded.replace("456789,", "456800,")),
        "may have rounded the number 1234567890123456800",
    );
    let said = operator.put(&unguarded.replace(&prefix.to_string(), &(prefix + 1).to_string()));
    assert_has(
        &said.unwrap(),
        &format!("  ~ prefix: {prefix} -> {}\n", prefix + 1),
    );
    assert_eq!(operator.row().2.prefix, prefix + 1);
}

#[test]
fn a_line_of_an_export_brings_an_object_back_with_its_guards() {
    let operator = Operator::of(&Row::default());
    let object = serde_json::to_value(Row {
        id: 1,
        extra: json!(1.0),
        ..Row::default()
    })
    .unwrap();
    let line =
        json!({ "table": "row", "object": object, "float_guard": 1.0, "hash": "0" }).to_string();
    assert_fails(operator.put(&rounded(&line)), "whole floats");
    assert_fails(
        operator.put(&line.replace("\"row\"", "\"job\"")),
        "a line of table `job`",
    );
    assert_has(&operator.put(&line).unwrap(), "  + extra: 1.0\n");
}

#[test]
fn a_trial_refuses_what_no_transaction_holds_with_a_short_message() {
    let operator = Operator::of(&Row::default());
    let shown = operator.run("get row 0");
    let (long, many) = (
        format!("\"{}\"", "x".repeat(2 << 20)),
        format!("[{}0]", r#"{"a":0},"#.repeat(600_000)),
    );
    for (from, value, expected) in [
        (r#""serial": 0"#, &long, "(field `serial`, column "),
        (r#""note": """#, &long, "but a transaction has at most"),
        (r#""extra": null"#, &many, "but a transaction has at most"),
    ] {
        let edited = shown.replace(
            from,
            &format!("{}: {value}", from.split_once(':').unwrap().0),
        );
        let refusal = put_text(&operator.socket, "row", edited, "").unwrap_err();
        assert!(
            refusal.contains(expected) && refusal.len() < 1_000,
            "{refusal:.1000}"
        );
    }
}

#[test]
fn the_form_of_an_object_is_that_of_the_fixture() {
    #[derive(Clone, Debug, Serialize, Deserialize, Object)]
    struct Gauge {
        #[key]
        id: u64,
        meta: Meta,
        level: Option<f64>,
        extra: Value,
    }
    schema! { struct Gauges { Gauge } }

    let (site, clock) = (Site::new(), Arc::new(|| UNIX_EPOCH));
    let store = Store::<Gauges>::with_options(
        Loopback::new(),
        StoreOptions {
            clock,
            ..StoreOptions::default()
        },
    )
    .unwrap();
    for (id, level, extra) in [
        (1, None, json!(1)),
        (2, Some(f64::INFINITY), json!(1)),
        (u64::MAX, None, json!(1.0)),
    ] {
        let gauge = Gauge {
            id,
            meta: Meta::default(),
            level,
            extra,
        };
        store.update(|tx| tx.create(gauge.clone())).unwrap();
    }
    let socket = &site.path("admin.sock");
    let (_server, recorded) = (
        AdminSocket::new(&store).listen(socket).unwrap(),
        include_str!("../fixtures/objects-1.jsonl"),
    );
    assert_eq!(run(socket, "list gauge").unwrap(), recorded);
    for line in recorded.lines() {
        assert_has(
            &put_text(socket, "gauge", line, "").unwrap(),
            "has these values already",
        );
    }
}
