//! Keys and numbers that JSON could confuse, and changes that a mirror does not need.

use std::collections::BTreeSet;

use axum::Router;
use axum::http::HeaderMap;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use statehouse::inspect::Feed;
use statehouse::prelude::*;
use statehouse::store::Key;
use store_client::{ChangedKeys, ClientError, Mirror, RemoteCommand, SendError};

use crate::service::{assert_has, client, listen, soon};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, Key)]
#[serde(untagged)]
enum Name {
    Number(u64),
    Text(String),
    Pair { space: String, name: String },
}

#[derive(Clone, Debug, Serialize, Deserialize, Object)]
struct Port {
    #[key]
    name: Name,
    shown: u8,
    hidden: u8,
    meta: Meta,
}

schema! { struct Tables { Port } }

fn put(store: &Store<Tables>, name: &Name, shown: u8, hidden: u8) -> store_client::Version {
    let port = Port {
        name: name.clone(),
        shown,
        hidden,
        meta: Meta::default(),
    };
    store.update(|tx| tx.upsert(port.clone())).unwrap().version
}

async fn mirrored() -> (Store<Tables>, Mirror<u8>) {
    let store = Store::new(Loopback::new()).unwrap();
    let feed = Feed::<Port, _>::new(&store)
        .public_keys()
        .map(|it| it.shown);
    let stream = get(async move |headers: HeaderMap| feed.stream(Query::all(), &headers));
    let port = listen(Router::new().route("/", stream)).await;
    (store, client(port).mirror("/").await.unwrap())
}

#[tokio::test]
async fn a_mirror_finds_each_key_by_its_json_and_never_merges_two() {
    let (store, mirror) = mirrored().await;
    let pair = Name::Pair {
        space: "a".into(),
        name: "b".into(),
    };
    put(&store, &pair, 1, 0);
    put(&store, &Name::Number(80), 2, 0);
    let last = put(&store, &Name::Text("443".into()), 3, 0);
    let view = soon(mirror.wait_for(last)).await.unwrap();
    let keys = [&*serde_json::to_string(&pair).unwrap(), "80", "443"];
    assert_eq!(
        keys.map(|key| view.get(key)),
        [Some(&1), Some(&2), Some(&3)]
    );
    let collision = put(&store, &Name::Text("80".into()), 4, 0);
    assert_has(
        &soon(mirror.wait_for(collision)).await.unwrap_err(),
        "two keys have the text \"80\"",
    );
}

#[tokio::test]
async fn a_mirror_names_the_keys_that_have_changed_where_it_can_see() {
    let (store, mut mirror) = mirrored().await;
    let only = |keys: &[&str]| {
        ChangedKeys::Only(
            keys.iter()
                .map(|it| (*it).to_owned())
                .collect::<BTreeSet<_>>(),
        )
    };
    assert_eq!(mirror.take_changes().1, ChangedKeys::All);
    let names = [1, 2, 3].map(Name::Number);
    let versions = names.each_ref().map(|name| put(&store, name, 0, 0));
    soon(mirror.wait_for(versions[2])).await.unwrap();
    let mut clone = mirror.clone();
    assert_eq!(mirror.take_changes().1, only(&["1", "2", "3"]));

    put(&store, &names[0], 0, 9);
    store.update(|tx| tx.delete::<Port>(&names[1])).unwrap();
    soon(mirror.wait_for(put(&store, &names[2], 9, 0)))
        .await
        .unwrap();
    let (view, changed) = mirror.take_changes();
    assert_eq!((changed, view.get("2")), (only(&["2", "3"]), None));
    assert_eq!(mirror.take_changes().1, only(&[]));
    assert_eq!(clone.take_changes().1, only(&["1", "2", "3"]));
}

#[tokio::test]
async fn a_number_that_json_lacks_is_not_sent() {
    #[derive(Serialize)]
    enum Limit {
        Load(Option<f64>),
        Shares { all: Vec<(u128, f32)> },
    }

    impl RemoteCommand for Limit {
        type Reply = ();
        type Refusal = ();
    }

    let client = client(listen(Router::new()).await);
    let shares = |share| Limit::Shares {
        all: vec![(u128::MAX, share)],
    };
    for (command, is_refused) in [
        (Limit::Load(Some(f64::INFINITY)), true),
        (shares(f32::NAN), true),
        (shares(f32::MAX), false),
    ] {
        let error = client
            .send(&RequestId::random(), &command)
            .await
            .unwrap_err();
        assert_eq!(
            matches!(error, SendError::NotApplied(ClientError::Invalid(_))),
            is_refused
        );
    }
}

/// The guide "Agents" advised `#[serde(other)]`, which takes only a variant without fields.
#[tokio::test]
async fn the_advised_last_variant_takes_any_unknown_one() {
    #[derive(Serialize)]
    enum New {
        Waiting,
        Paused,
        Failed { code: u8 },
    }
    #[derive(Deserialize)]
    enum Old {
        Waiting,
        #[serde(untagged)]
        Other(serde::de::IgnoredAny),
    }

    let store = Store::new(Loopback::new()).unwrap();
    for shown in 0..3 {
        put(&store, &Name::Number(shown.into()), shown, 0);
    }
    let feed = Feed::<Port, _>::new(&store)
        .public_keys()
        .map(|it| match it.shown {
            0 => New::Waiting,
            1 => New::Paused,
            code => New::Failed { code },
        });
    let stream = get(async move |headers: HeaderMap| feed.stream(Query::all(), &headers));
    let port = listen(Router::new().route("/", stream)).await;
    let view = client(port).mirror::<Old>("/").await.unwrap().view();
    let states: Vec<_> = view.iter().map(|(_, state)| state).collect();
    assert!(matches!(
        states[..],
        [Old::Waiting, Old::Other(_), Old::Other(_)]
    ));
}
