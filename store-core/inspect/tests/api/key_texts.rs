//! Keys of all types as text: in lookups, in pages, and in the copy of a feed's client.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU8;
use std::time::{Duration, SystemTime};

use axum::Router;
use axum::http::HeaderMap;
use chrono::{DateTime, FixedOffset, NaiveDate};
use futures_util::StreamExt as _;
use proposer::Loopback;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use store_core::{Key, Kind, Meta, Object, Query, Schema, Store, schema};
use store_inspect::{Feed, Inspector};

use crate::get;

/// Writes objects with these keys, of which some may be equal, and then deletes them.
async fn check<S: Schema, O>(keys: Value)
where
    O: Kind<S, Key: Serialize + ToOwned<Owned: DeserializeOwned>>
        + Clone
        + Serialize
        + DeserializeOwned,
{
    let store = Store::<S>::new(Loopback::new()).unwrap();
    let inspector = Inspector::new(&store).table::<O>().without_token().router();
    let feed = Feed::<O, S>::new(&store).stream(Query::all(), &HeaderMap::new());
    let mut client = Client(feed.into_body().into_data_stream(), BTreeSet::new());
    client.read_until("complete").await;
    for key in keys.as_array().unwrap() {
        let object: O =
            serde_json::from_value(json!({ "key": key, "meta": Meta::default() })).unwrap();
        store.update(|tx| tx.upsert(object.clone())).unwrap();
        client.read_until("changes").await;
    }
    assert_eq!(checked_texts(inspector).await, client.1, "{keys}");
    assert_eq!(store.delete_where(Query::<O>::all()).unwrap().count, 2);
    client.read_until("changes").await;
    assert_eq!(client.1, BTreeSet::new(), "{keys}");
}

/// Returns the texts of all keys. Checks that each finds its row, and the rows after it.
async fn checked_texts(inspector: Router) -> BTreeSet<String> {
    let router = Router::new().nest_service("/inspect", inspector);
    let texts = async |query: String| -> Vec<String> {
        let page = get(&router, &format!("/api/tables/row?{query}")).await;
        let rows = page["rows"].as_array().unwrap().iter();
        rows.map(|row| row["key"].as_str().unwrap().to_owned())
            .collect()
    };
    let all = texts(String::new()).await;
    for (at, text) in all.iter().enumerate() {
        let mut escaped = String::new();
        text.bytes()
            .for_each(|byte| write!(escaped, "%{byte:02x}").unwrap());
        assert_eq!(texts(format!("key={escaped}")).await, all[at..=at]);
        assert_eq!(texts(format!("after={escaped}")).await, all[at + 1..]);
    }
    all.into_iter().collect()
}

/// A stream, and the keys of its copy.
struct Client(axum::body::BodyDataStream, BTreeSet<String>);

impl Client {
    async fn read_until(&mut self, kind: &str) {
        loop {
            let frame = self.0.next().await.unwrap().unwrap();
            let Some((_, data)) = str::from_utf8(&frame).unwrap().split_once("data: ") else {
                continue;
            };
            let event: Value = serde_json::from_str(data).unwrap();
            for change in event["changes"].as_array().into_iter().flatten() {
                match change["put"].as_str() {
                    Some(key) => self.1.insert(key.to_owned()),
                    None => self.1.remove(change["delete"].as_str().unwrap()),
                };
            }
            if event["type"] == kind {
                return;
            }
        }
    }
}

macro_rules! cases {
    ($($name:ident: $key:ty = $keys:tt;)+) => {$(
        #[tokio::test]
        async fn $name() {
            #[derive(Clone, Debug, Serialize, Deserialize, Object)]
            struct Row {
                #[key]
                key: $key,
                meta: Meta,
            }
            schema! { struct Rows { Row } }
            check::<Rows, Row>(json!($keys)).await;
        }
    )+};
}

// Each table takes a second to compile. So there is one for each shape of JSON, and the other types are parts of a tuple.
cases! {
    text_that_looks_like_json: String = ["\"a\"", "[1]"];
    bytes: Bytes = [[1], [2]];
    a_number_or_null: Reverse<Option<i128>> = [null, -7];
    a_struct: SystemTime = [SystemTime::UNIX_EPOCH, SystemTime::UNIX_EPOCH + Duration::from_nanos(1)];
    one_instant_in_two_zones: DateTime<FixedOffset> = ["2030-01-01T12:00:00Z", "2030-01-01T13:00:00+01:00", "2031-01-01T12:00:00Z"];
    the_other_types: (Standard, Foreign) = [others(true, 0), others(true, 1), others(false, 0)];
}

/// Serializes like `bytes::Bytes`, whose feature `serde` would make the workspace build most dependencies twice.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Key)]
struct Bytes(#[serde(with = "serde_bytes")] Vec<u8>);

type Standard = (
    bool,
    char,
    NonZeroU8,
    Vec<u8>,
    [u8; 2],
    Duration,
    IpAddr,
    SocketAddr,
);
type Foreign = (
    DateTime<FixedOffset>,
    NaiveDate,
    jiff::Timestamp,
    jiff::civil::Date,
    ipnet::IpNet,
    uuid::Uuid,
);

fn others(flag: bool, offset_hours: i8) -> Value {
    let instant = format!("2030-01-01T0{offset_hours}:00:00+0{offset_hours}:00");
    json!([
        [
            flag,
            "1",
            1,
            [0],
            [1, 2],
            Duration::ZERO,
            "::1",
            "10.0.0.1:80"
        ],
        [
            instant,
            "2030-01-01",
            "2030-01-01T12:00:00Z",
            "2030-01-01",
            "10.0.0.1/8",
            uuid::Uuid::nil()
        ]
    ])
}
