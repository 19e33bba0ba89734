//! Watches never send a secret: neither in the new object nor in the old one, live or resumed.
//!
//! Regression: `statectl watch secret` showed the data of secrets, and `watch cluster` the root certificate's private key.

use controlapi_rpc::watch_server::Watch as _;
use proposer::Loopback;
use prost::Message as _;
use stated::{WatchService, shutdown};
use stated_testing::PATIENCE;
use store_core::Store;
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    CaConfig, Cluster, ClusterSpec, EncryptionKey, RootCa, RootRotation, Secret, SecretSpec,
    Version, WatchRequest,
};
use store_objects::{Id, Orchestration};
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::Request;

/// The value of every field that is secret.
const SECRET: &[u8] = b"hunter2";

fn watch(resume_from: Option<Version>) -> Request<WatchRequest> {
    let entry = |kind: &str| WatchEntry {
        kind: kind.to_owned(),
        action: 7,
        filters: Vec::new(),
    };
    Request::new(WatchRequest {
        entries: ["secret", "cluster"].map(entry).into(),
        resume_from,
        include_old_object: true,
    })
}

fn secret() -> Secret {
    Secret {
        id: "s".to_owned(),
        spec: Some(SecretSpec {
            data: SECRET.into(),
            ..SecretSpec::default()
        }),
        ..Secret::default()
    }
}

/// Returns a cluster with every key that a cluster can have.
fn cluster() -> Cluster {
    let key = EncryptionKey {
        key: SECRET.into(),
        ..EncryptionKey::default()
    };
    Cluster {
        id: "c".to_owned(),
        spec: Some(ClusterSpec {
            ca_config: Some(CaConfig {
                signing_ca_key: SECRET.into(),
                ..CaConfig::default()
            }),
            ..ClusterSpec::default()
        }),
        root_ca: Some(RootCa {
            ca_key: SECRET.into(),
            root_rotation: Some(RootRotation {
                ca_key: SECRET.into(),
                ..RootRotation::default()
            }),
            ..RootCa::default()
        }),
        unlock_keys: vec![key.clone()],
        network_bootstrap_keys: vec![key],
        ..Cluster::default()
    }
}

#[tokio::test]
async fn no_event_contains_a_secret() {
    let store: Store<Orchestration> = Store::new(Loopback::new()).unwrap();
    let begin = store.view().version().get();
    let (_running, shutdown) = shutdown();
    let watches = WatchService::new(store.clone(), shutdown);
    let mut live = watches.watch(watch(None)).await.unwrap().into_inner();

    let secret = store.update(|tx| tx.create(secret())).unwrap().value;
    let cluster = store.update(|tx| tx.create(cluster())).unwrap().value;
    store
        .update(|tx| tx.update(Secret::clone(&secret)))
        .unwrap();
    store
        .update(|tx| tx.update(Cluster::clone(&cluster)))
        .unwrap();
    // The event of a removal contains the object's last state.
    store
        .update(|tx| tx.delete::<Secret>(Id::new("s")))
        .unwrap();
    store
        .update(|tx| tx.delete::<Cluster>(Id::new("c")))
        .unwrap();

    let resumed = watches.watch(watch(Some(Version { index: begin }))).await;
    for stream in [&mut live, &mut resumed.unwrap().into_inner()] {
        let mut events = Vec::new();
        while events.len() < 6 {
            let message = timeout(PATIENCE, stream.next()).await.expect("it comes");
            let message = message.expect("the stream goes on").unwrap();
            let bytes = message.encode_to_vec();
            let shows = bytes.windows(SECRET.len()).any(|part| part == SECRET);
            assert!(!shows, "{}", String::from_utf8_lossy(&bytes));
            events.extend(message.events);
        }
        let old = events.iter().filter(|event| event.old_object.is_some());
        assert_eq!(old.count(), 2, "both updates have their old object");
    }
}
