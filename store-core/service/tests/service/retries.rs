//! A true retry gets the first reply whatever the order of its collections, and another command with the same ID is refused.

use std::collections::{HashMap, HashSet};

use serde::{Deserialize, Serialize};
use serde_json::json;
use store_core::{Store, WriteTx};
use store_service::{CommandError, Commands, ExecuteError, TypedCommand};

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
fn bodies(len: u8, last: u8) -> [serde_json::Value; 4] {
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
            for other in [
                parsed(other, [1, 2], is_refused),
                parsed(body, [2, 1], is_refused),
            ] {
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

/// The encoder cannot sort a set that serde hides. The error must not lead the client to apply the command twice.
#[tokio::test]
async fn a_retry_that_is_not_recognized_is_not_told_to_use_a_new_id() {
    let (store, body) = (
        store(),
        json!({ "Zones": { "zones": (0..100).collect::<Vec<_>>() } }),
    );
    send(&store, parsed(&body, [1, 2], false)).await.unwrap();
    let error = send(&store, parsed(&body, [1, 2], false))
        .await
        .unwrap_err();
    assert_eq!((&error, value(&store)), (&CommandError::IdReused, 1));
    assert!(
        error.to_string().ends_with("do not send it again"),
        "{error}"
    );
}

/// Regression: each collection was sorted whose name ends in `HashMap` or `HashSet`.
#[test]
fn a_collection_with_a_similar_name_keeps_its_order() {
    #[derive(Clone, Deserialize)]
    struct OrderedHashSet<T>(Vec<T>);

    impl<T> Iterator for OrderedHashSet<T> {
        type Item = T;

        fn next(&mut self) -> Option<T> {
            (!self.0.is_empty()).then(|| self.0.remove(0))
        }
    }

    impl Serialize for OrderedHashSet<u8> {
        fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
            serializer.collect_seq(self.clone())
        }
    }

    let sent =
        store_core::__private::messagepack::encode_message(&OrderedHashSet(vec![3, 1, 2])).unwrap();
    assert_eq!(
        store_core::messagepack::decode::<Vec<u8>>(&sent).unwrap(),
        [3, 1, 2]
    );
}
