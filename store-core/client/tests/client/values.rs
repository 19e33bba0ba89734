//! Keys and numbers that JSON could confuse, and changes that a mirror does not need.

use axum::Router;
use axum::http::HeaderMap;
use axum::routing::get;
use serde::{Deserialize, Serialize};
use statehouse::inspect::Feed;
use statehouse::prelude::*;
use statehouse::store::Key;
use store_client::{ClientError, Mirror, MirrorChange, RemoteCommand, SendError};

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
    assert_eq!(view.get(&pair), Some(&1));
    let collision = put(&store, &Name::Text("80".into()), 4, 0);
    assert_has(
        &soon(mirror.wait_for(collision)).await.unwrap_err(),
        "two keys have the text \"80\"",
    );
}

#[tokio::test]
async fn a_mirror_gives_the_changes_that_it_can_see_with_their_old_objects() {
    use MirrorChange::{Added, Removed};

    let (store, mut mirror) = mirrored().await;
    let names = [1, 2, 3].map(Name::Number);
    put(&store, &names[0], 10, 0);
    assert_eq!(
        soon(mirror.next_changes()).await.unwrap(),
        [Added(10.into())]
    );
    let mut clone = mirror.clone();
    put(&store, &names[1], 20, 0);
    soon(mirror.wait_for(put(&store, &names[2], 30, 0)))
        .await
        .unwrap();
    assert_eq!(mirror.take_changes(), [Added(20.into()), Added(30.into())]);

    put(&store, &names[0], 10, 9);
    store.update(|tx| tx.delete::<Port>(&names[1])).unwrap();
    let view = soon(mirror.wait_for(put(&store, &names[2], 31, 0)))
        .await
        .unwrap();
    let (old, new) = (30.into(), 31.into());
    assert_eq!(
        mirror.take_changes(),
        [Removed(20.into()), MirrorChange::Changed { old, new }]
    );
    assert_eq!((view.get(&2), view.get(&names[2])), (None, Some(&31)));
    assert_eq!(mirror.take_changes(), []);
    assert_eq!(clone.take_changes(), [Added(31.into())]);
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
