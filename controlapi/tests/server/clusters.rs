//! Updates of a cluster's settings, tokens and keys: what the recorded cases do not cover.

use control_rpc::ca_server::Ca as _;
use control_rpc::control_server::Control as _;
use controlapi::{CaService, ControlService, bootstrap};
use proposer::Loopback;
use store_core::{Query, Read as _, Store};
use store_objects::wire::{
    Cluster, ClusterSpec, EncryptionConfig, EncryptionKey, GetRootCaCertificateRequest,
    GetUnlockKeyRequest, JoinTokens, KeyRotation, RootCa, UpdateClusterRequest,
};
use store_objects::{IdSource, Orchestration};
use tonic::{Code, Request, Status};

type TestStore = Store<Orchestration>;

/// Returns a store after the first start of a server.
fn started() -> TestStore {
    let store = Store::new(Loopback::new()).unwrap();
    bootstrap(&store, &IdSource::new()).unwrap();
    store
}

/// Returns the stored cluster, including its secrets.
fn stored(store: &TestStore) -> Cluster {
    let view = store.view();
    let cluster = view.find(Query::<Cluster>::all()).next().unwrap();
    Cluster::clone(cluster)
}

fn root(cluster: &Cluster) -> &RootCa {
    cluster.root_ca.as_ref().unwrap()
}

fn tokens(cluster: &Cluster) -> JoinTokens {
    root(cluster).join_tokens.clone().unwrap()
}

/// Updates the stored cluster, and returns the response.
async fn update(
    store: &TestStore,
    rotation: KeyRotation,
    change: impl FnOnce(&mut ClusterSpec),
) -> Result<Cluster, Status> {
    let cluster = stored(store);
    let mut spec = cluster.spec.unwrap();
    change(&mut spec);
    let request = UpdateClusterRequest {
        cluster_id: cluster.id,
        cluster_version: cluster.meta.unwrap().version,
        spec: Some(spec),
        rotation: Some(rotation),
    };
    let service = ControlService::new(store.clone());
    let answer = service.update_cluster(Request::new(request)).await?;
    Ok(answer.into_inner().cluster.unwrap())
}

#[tokio::test]
async fn tokens_rotate_on_request_and_contain_the_digest_of_the_root() {
    let store = started();
    let rotation = |worker, manager| KeyRotation {
        worker_join_token: worker,
        manager_join_token: manager,
        ..KeyRotation::default()
    };
    let mut before = tokens(&stored(&store));
    let digest = |token: &str| token.rsplit_once('-').unwrap().0.to_owned();
    for (worker, manager) in [(false, false), (true, false), (false, true), (true, true)] {
        let response = update(&store, rotation(worker, manager), |_| {}).await;
        let after = tokens(&response.unwrap());
        assert_eq!(after, tokens(&stored(&store)));
        assert_eq!(after.worker != before.worker, worker);
        assert_eq!(after.manager != before.manager, manager);
        assert_eq!(digest(&after.worker), digest(&before.manager));
        before = after;
    }
}

#[tokio::test]
async fn clients_can_read_the_root_certificate_and_the_unlock_key() {
    let store = started();
    let service = CaService::new(store.clone());
    let certificate = service
        .get_root_ca_certificate(Request::new(GetRootCaCertificateRequest {}))
        .await
        .unwrap()
        .into_inner()
        .certificate;
    assert!(certificate.starts_with(b"-----BEGIN CERTIFICATE-----"));
    assert_eq!(certificate, root(&stored(&store)).ca_cert);

    for locked in [false, true, false] {
        update(&store, KeyRotation::default(), |spec| {
            spec.encryption_config = Some(EncryptionConfig {
                auto_lock_managers: locked,
            });
        })
        .await
        .unwrap();
        let request = Request::new(GetUnlockKeyRequest {});
        let response = service.get_unlock_key(request).await.unwrap().into_inner();
        let cluster = stored(&store);
        let key = cluster.unlock_keys.first().map(|key| key.key.clone());
        assert_eq!(key.is_some(), locked);
        assert_eq!(response.unlock_key, key.unwrap_or_default());
        assert_eq!(response.version, cluster.meta.unwrap().version);
    }
}

#[tokio::test]
async fn a_store_without_a_cluster_has_no_root_certificate() {
    let service = CaService::new(Store::new(Loopback::new()).unwrap());
    let request = Request::new(GetRootCaCertificateRequest {});
    let status = service.get_root_ca_certificate(request).await.unwrap_err();
    assert_eq!(status.code(), Code::Internal);
}

#[tokio::test]
async fn the_unlock_key_follows_the_autolock_setting() {
    let store = started();
    let other = EncryptionKey {
        subsystem: "other".to_owned(),
        key: b"zzz".to_vec(),
        ..EncryptionKey::default()
    };
    store
        .update(|tx| {
            let mut cluster = stored(&store);
            cluster.unlock_keys.push(other.clone());
            tx.update(cluster)
        })
        .unwrap();
    let rotate = KeyRotation {
        manager_unlock_key: true,
        ..KeyRotation::default()
    };
    let keep = KeyRotation::default();
    let mut before = None;
    for (lock, rotation, expected) in [
        (false, rotate, "none"),
        (true, keep, "new"),
        (true, keep, "same"),
        (true, rotate, "new"),
        (false, rotate, "none"),
        (true, rotate, "new"),
        (false, keep, "none"),
    ] {
        let response = update(&store, rotation, |spec| {
            spec.encryption_config = Some(EncryptionConfig {
                auto_lock_managers: lock,
            });
        })
        .await
        .unwrap();
        assert!(response.unlock_keys.is_empty(), "responses contain no keys");
        let keys = stored(&store).unlock_keys;
        assert!(keys.contains(&other), "other keys stay");
        let key = keys
            .into_iter()
            .find(|key| key.subsystem == "swarm-manager");
        let key = key.map(|key| key.key);
        match expected {
            "none" => assert_eq!(key, None),
            "same" => assert_eq!(key, before),
            _ => {
                assert_ne!(key, before);
                assert_eq!(key.as_ref().map(Vec::len), Some(32));
            }
        }
        before = key;
    }
}

#[tokio::test]
async fn a_forced_rotation_returns_certificates_but_no_keys() {
    let store = started();
    let force = |spec: &mut ClusterSpec| {
        spec.ca_config.get_or_insert_default().force_rotate = 1;
    };
    let before = stored(&store);
    let response = update(&store, KeyRotation::default(), force).await.unwrap();
    let after = stored(&store);
    let rotation = root(&after).root_rotation.as_ref().unwrap();
    assert_eq!(root(&after).ca_cert, root(&before).ca_cert);
    assert!(!rotation.ca_key.is_empty());

    let shown = root(&response).root_rotation.as_ref().unwrap();
    assert_eq!(shown.ca_cert, rotation.ca_cert);
    assert_eq!(shown.cross_signed_ca_cert, rotation.cross_signed_ca_cert);
    let text = format!("{response:?}{}", serde_json::to_string(&response).unwrap());
    assert!(!text.contains("PRIVATE"));
    assert!(shown.ca_key.is_empty() && root(&response).ca_key.is_empty());

    // Sending the returned settings back does not start another rotation.
    let again = update(&store, KeyRotation::default(), |spec| {
        *spec = response.spec.clone().unwrap();
    })
    .await
    .unwrap();
    assert_eq!(root(&again), root(&response));
}

#[tokio::test]
async fn a_cluster_of_an_earlier_release_gets_a_root_at_the_next_start() {
    let store = started();
    let rootless = store
        .update(|tx| {
            let cluster = Cluster {
                root_ca: None,
                ..stored(&store)
            };
            tx.update(cluster)
        })
        .unwrap();
    let refused = update(&store, KeyRotation::default(), |_| {}).await;
    let status = refused.unwrap_err();
    assert_eq!(status.code(), tonic::Code::Internal);
    assert!(
        status
            .message()
            .starts_with("error loading cluster rootCA for update; "),
        "{}",
        status.message()
    );

    bootstrap(&store, &IdSource::new()).unwrap();
    let cluster = stored(&store);
    assert_eq!(cluster.spec, rootless.value.spec);
    update(&store, KeyRotation::default(), |_| {})
        .await
        .unwrap();
    let version = store.view().version();
    bootstrap(&store, &IdSource::new()).unwrap();
    assert_eq!(store.view().version(), version, "it gets a root only once");
}
