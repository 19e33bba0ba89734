//! The root certificate and the unlock key: what the service `CA` returns, and how a cluster gets its root.

use controlapi_rpc::ca_server::Ca as _;
use controlapi_rpc::control_server::Control as _;
use proposer::Loopback;
use stated::{CaService, ControlService, bootstrap};
use store_core::{Query, Read as _, Store};
use store_objects::wire::{
    Cluster, ClusterSpec, EncryptionConfig, GetRootCaCertificateRequest, GetUnlockKeyRequest,
    UpdateClusterRequest,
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

/// Updates the stored cluster, and returns the response.
async fn update(
    store: &TestStore,
    change: impl FnOnce(&mut ClusterSpec),
) -> Result<Cluster, Status> {
    let cluster = stored(store);
    let mut spec = cluster.spec.unwrap();
    change(&mut spec);
    let request = UpdateClusterRequest {
        cluster_id: cluster.id,
        cluster_version: cluster.meta.unwrap().version,
        spec: Some(spec),
        rotation: None,
    };
    let service = ControlService::new(store.clone());
    let answer = service.update_cluster(Request::new(request)).await?;
    Ok(answer.into_inner().cluster.unwrap())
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
    assert_eq!(certificate, stored(&store).root_ca.unwrap().ca_cert);

    for locked in [false, true, false] {
        update(&store, |spec| {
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
    update(&store, |_| {}).await.unwrap_err();

    bootstrap(&store, &IdSource::new()).unwrap();
    let cluster = stored(&store);
    assert_eq!(cluster.spec, rootless.value.spec);
    update(&store, |_| {}).await.unwrap();
    let version = store.view().version();
    bootstrap(&store, &IdSource::new()).unwrap();
    assert_eq!(store.view().version(), version, "it gets a root only once");
}
