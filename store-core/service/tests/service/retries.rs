//! A true retry gets the first reply whatever the order of its collections, and another command with the same ID is refused.

use std::collections::{HashMap, HashSet};

use ring::digest::{SHA256, digest};
use rmpv::Value;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use serde_json::json;
use store_core::{Meta, Object as _, Store, WriteTx};
use store_service::{CommandError, Commands, ExecuteError, Receipt, TypedCommand};

use crate::forwarding::following;
use crate::support::*;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Deploy {
    steps: Vec<u8>,
    tags: HashSet<String>,
    ports: HashMap<u16, u8>,
    labels: HashMap<String, u8>,
    nested: Vec<HashMap<i8, HashSet<(u8, u8)>>>,
    /// serde hides the collections within it from the encoder.
    #[serde(flatten)]
    hidden: Option<Hidden>,
    is_refused: bool,
}

#[derive(Serialize, Deserialize)]
enum Hidden {
    Zones { zones: HashSet<u8> },
}

/// [`Deploy`] in a release with one more field.
#[derive(Serialize, Deserialize)]
struct Later {
    #[serde(flatten)]
    deploy: Deploy,
    note: Option<u8>,
}

macro_rules! increments {
    ($($command:ident: |$this:ident| $is_refused:expr),+) => {$(
        impl TypedCommand for $command {
            type Schema = Tables;
            type Reply = String;
            type Error = String;

            fn execute(&self, tx: &mut WriteTx<'_, Tables>) -> Result<String, ExecuteError<String>> {
                let ($this, reply) = (self, Increment::Plain.execute(tx).unwrap());
                if $is_refused { Err(reply.into()) } else { Ok(reply) }
            }
        }
    )+};
}

increments!(Deploy: |this| this.is_refused, Later: |this| this.deploy.is_refused);

/// Returns requests in which one collection has the numbers up to `len`, and `last`.
fn bodies(len: u8, last: u8) -> [serde_json::Value; 5] {
    let numbers = || (1..len).chain([last]);
    let map = || {
        numbers()
            .map(|key| (key.to_string(), 1))
            .collect::<HashMap<_, _>>()
    };
    let pairs: Vec<_> = numbers().map(|number| (number, 0)).collect();
    [
        json!({ "tags": numbers().map(|tag| tag.to_string()).collect::<Vec<_>>() }),
        json!({ "ports": map() }),
        json!({ "nested": [{ "-1": pairs }] }),
        json!({ "labels": map() }),
        json!({ "Zones": { "zones": numbers().collect::<Vec<_>>() } }),
    ]
}

/// Parses a request anew, as an HTTP handler does. So each collection gets another order.
fn parsed(body: &serde_json::Value, steps: [u8; 2], is_refused: bool) -> Deploy {
    Deploy {
        steps: steps.into(),
        is_refused,
        ..serde_json::from_value(body.clone()).unwrap()
    }
}

async fn send<C>(store: &Store<Tables>, command: C) -> Result<String, CommandError<String>>
where
    C: TypedCommand<Schema = Tables, Reply = String, Error = String>,
{
    let done = Commands::new(store).send(&id(1), &command).await;
    done.map(|done| done.value)
}

/// Such a retry was told to use a new ID, which would have applied it twice.
#[tokio::test]
async fn the_order_of_a_set_or_a_map_does_not_count_but_its_content_and_the_order_of_a_list_do() {
    for (len, is_refused) in [(2, false), (10, false), (10, true)] {
        for (body, other) in bodies(len, 50).iter().zip(&bodies(len, 51)) {
            let (store, _) = following(Vec::new());
            let first = send(&store, parsed(body, [1, 2], is_refused)).await;
            for _ in 0..4 {
                assert_eq!(
                    send(&store, parsed(body, [1, 2], is_refused)).await,
                    first,
                    "{body}"
                );
            }
            let (deploy, note) = (parsed(body, [1, 2], is_refused), None);
            assert_eq!(send(&store, Later { deploy, note }).await, first, "{body}");
            let mut others = vec![parsed(other, [1, 2], is_refused)];
            // A large hidden set leaves no way to compare the order of a list.
            if len == 2 || body.get("Zones").is_none() {
                others.push(parsed(body, [2, 1], is_refused));
            }
            for other in others {
                assert_eq!(
                    send(&store, other).await,
                    Err(CommandError::IdReused),
                    "{body}"
                );
            }
            assert_eq!(value(&store), u32::from(!is_refused));
        }
    }
}

#[tokio::test]
async fn a_large_set_does_not_pass_for_a_command_without_one() {
    for is_refused in [false, true] {
        for body in &bodies(10, 50) {
            let store = store();
            drop(send(&store, parsed(&json!({}), [1, 2], is_refused)).await);
            let other = send(&store, parsed(body, [1, 2], is_refused)).await;
            assert_eq!(other, Err(CommandError::IdReused), "{body}");
        }
    }
}

/// Returns a store with the receipt that release 0.2.6 writes for a command. Its reply or refusal is "old".
fn answered_by_0_2_6(command: &Deploy) -> Store<Tables> {
    #[derive(Serialize)]
    struct Old {
        offset: u64,
        id: &'static str,
        command: ByteBuf,
        outcome: Outcome,
        meta: Meta,
    }
    #[derive(Serialize)]
    enum Outcome {
        Reply(ByteBuf),
        Refused(&'static str),
    }
    fn sort(value: &mut Value) {
        match value {
            Value::Array(values) => values.iter_mut().for_each(sort),
            Value::Map(entries) => {
                entries.sort_by(|(one, _), (other, _)| one.as_str().cmp(&other.as_str()));
                for (_, value) in entries {
                    sort(value);
                }
            }
            _ => {}
        }
    }
    let fingerprint = |bytes: &[u8]| ByteBuf::from(&digest(&SHA256, bytes).as_ref()[..16]);
    let (sent, mut sorted) = (rmp_serde::to_vec_named(command).unwrap(), Vec::new());
    let mut value = rmpv::decode::read_value(&mut &sent[..]).unwrap();
    sort(&mut value);
    rmpv::encode::write_value(&mut sorted, &value).unwrap();
    let notes = HashMap::from([("sorted", fingerprint(&sorted))]);
    let reply = [
        rmp_serde::to_vec("old").unwrap(),
        rmp_serde::to_vec(&notes).unwrap(),
    ];
    let receipt = Old {
        offset: 0,
        id: "1",
        command: fingerprint(&sent),
        outcome: if command.is_refused {
            Outcome::Refused("old")
        } else {
            Outcome::Reply(reply.concat().into())
        },
        meta: Meta::default(),
    };
    with_receipt(&rmp_serde::to_vec_named(&receipt).unwrap())
}

#[tokio::test]
async fn a_receipt_of_release_0_2_6_recognizes_a_retry_and_refuses_what_it_can_tell_apart() {
    for (len, is_refused) in [(1, false), (3, false), (10, false), (10, true)] {
        for (body, other) in bodies(len, 50).iter().zip(&bodies(len, 51)) {
            let store = answered_by_0_2_6(&parsed(body, [1, 2], is_refused));
            let old = "old".to_owned();
            let first = if is_refused {
                Err(CommandError::Refused(old))
            } else {
                Ok(old)
            };
            assert_eq!(
                send(&store, parsed(body, [1, 2], is_refused)).await,
                first,
                "{body}"
            );
            // Too many orders cannot be tried, but that release has sorted the keys that are text.
            if len < 10 || (body.get("labels").is_some() && !is_refused) {
                let other = send(&store, parsed(other, [1, 2], is_refused)).await;
                assert_eq!(other, Err(CommandError::IdReused), "{body}");
            }
            assert_eq!(
                send(&store, Deploy::default()).await,
                Err(CommandError::IdReused)
            );
            assert_eq!(value(&store), 0);
        }
    }
}

#[tokio::test]
async fn receipts_of_every_format_answer_their_requests() {
    let replies = [
        &include_bytes!("../fixtures/receipt-1")[..],
        include_bytes!("../fixtures/receipt-2"),
    ];
    for receipt in replies {
        let store = with_receipt(receipt);
        let reply = Commands::new(&store).send(&id(1), &Increment::Plain).await;
        assert_eq!((reply.unwrap().value.as_str(), value(&store)), ("1", 0));
    }
    let refusals = [
        &include_bytes!("../fixtures/refusal-receipt-1")[..],
        include_bytes!("../fixtures/refusal-receipt-2"),
    ];
    for receipt in refusals {
        let store = with_receipt(receipt);
        set(&store, 0, 7);
        let refusal = Commands::new(&store).send(&id(1), &Increment::Refuse).await;
        assert_eq!(refusal, Err(CommandError::Refused(Unwanted::Value(1))));
    }
}

fn with_receipt(receipt: &[u8]) -> Store<Tables> {
    let store = store();
    store
        .update(|tx| tx.create(Receipt::decode(receipt).unwrap()))
        .unwrap();
    store
}
