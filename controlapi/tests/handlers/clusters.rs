//! Updates of a cluster's settings, tokens and keys: what the recorded cases do not cover.

use controlapi::{Code, Control, Refusal};
use pollster::block_on;
use store_objects::wire::{
    Cluster, ClusterSpec, EncryptionConfig, EncryptionKey, JoinTokens, KeyRotation, RootCa,
    UpdateClusterRequest,
};

use crate::stores::{TestStore, stored, with_autolock, with_cluster};

fn root(cluster: &Cluster) -> &RootCa {
    cluster.root_ca.as_ref().unwrap()
}

fn tokens(cluster: &Cluster) -> JoinTokens {
    root(cluster).join_tokens.clone().unwrap()
}

/// Updates the stored cluster, and returns the response.
fn update(
    store: &TestStore,
    rotation: KeyRotation,
    change: impl FnOnce(&mut ClusterSpec),
) -> Result<Cluster, Refusal> {
    let cluster = stored(store);
    let mut spec = cluster.spec.unwrap();
    change(&mut spec);
    let request = UpdateClusterRequest {
        cluster_id: cluster.id,
        cluster_version: cluster.meta.unwrap().version,
        spec: Some(spec),
        rotation: Some(rotation),
    };
    let answer = block_on(with_autolock(store).update_cluster(request))?;
    Ok(answer.cluster.unwrap())
}

#[test]
fn tokens_rotate_on_request_and_contain_the_digest_of_the_root() {
    let store = with_cluster();
    let rotation = |worker, manager| KeyRotation {
        worker_join_token: worker,
        manager_join_token: manager,
        ..KeyRotation::default()
    };
    let mut before = tokens(&stored(&store));
    let digest = |token: &str| token.rsplit_once('-').unwrap().0.to_owned();
    for (worker, manager) in [(false, false), (true, false), (false, true), (true, true)] {
        let response = update(&store, rotation(worker, manager), |_| {});
        let after = tokens(&response.unwrap());
        assert_eq!(after, tokens(&stored(&store)));
        assert_eq!(after.worker != before.worker, worker);
        assert_eq!(after.manager != before.manager, manager);
        assert_eq!(digest(&after.worker), digest(&before.manager));
        before = after;
    }
}

/// Regression: the cluster showed autolock as on, and its secrets stayed in plain text.
#[test]
fn autolock_is_refused_without_a_manager_that_supports_it() {
    let store = with_cluster();
    let before = stored(&store);
    let mut spec = before.spec.clone().unwrap();
    spec.encryption_config = Some(EncryptionConfig {
        auto_lock_managers: true,
    });
    let request = UpdateClusterRequest {
        cluster_id: before.id.clone(),
        cluster_version: before.meta.unwrap().version,
        spec: Some(spec),
        rotation: None,
    };
    let refusal = block_on(Control::new(store.clone()).update_cluster(request)).unwrap_err();
    assert_eq!(refusal.code(), Code::Unimplemented);
    assert!(refusal.to_string().contains("unencrypted"), "{refusal}");
    assert_eq!(stored(&store), before);
}

#[test]
fn the_unlock_key_follows_the_autolock_setting() {
    let store = with_cluster();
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

#[test]
fn a_forced_rotation_returns_certificates_but_no_keys() {
    let store = with_cluster();
    let force = |spec: &mut ClusterSpec| {
        spec.ca_config.get_or_insert_default().force_rotate = 1;
    };
    let before = stored(&store);
    let response = update(&store, KeyRotation::default(), force).unwrap();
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
    .unwrap();
    assert_eq!(root(&again), root(&response));
}

#[test]
fn a_cluster_without_a_root_cannot_be_updated() {
    let store = with_cluster();
    store
        .update(|tx| {
            let cluster = Cluster {
                root_ca: None,
                ..stored(&store)
            };
            tx.update(cluster)
        })
        .unwrap();
    let refusal = update(&store, KeyRotation::default(), |_| {}).unwrap_err();
    assert_eq!(refusal.code(), Code::Internal);
    let text = "error loading cluster rootCA for update; ";
    assert!(refusal.to_string().starts_with(text), "{refusal}");
}
