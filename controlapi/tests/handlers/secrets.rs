//! Secrets never leave the handlers: not in responses or errors, nor in the `Debug` output of objects.

use std::cell::RefCell;

use controlapi::{Control, Refusal};
use pollster::block_on;
use prost::Message;
use store_core::{Query, Read as _};
use store_objects::StoreObject;
use store_objects::wire::{
    Annotations, CaConfig, Cluster, CreateSecretRequest, Driver, EncryptionConfig, EncryptionKey,
    GetClusterRequest, GetSecretRequest, KeyRotation, ListClustersRequest, ListSecretsRequest,
    RemoveSecretRequest, Secret, SecretSpec, UpdateClusterRequest, UpdateSecretRequest,
};

use crate::stores::{TestStore, store, with_autolock, with_cluster};

/// Everything that clients have received, and all secrets that must not be in it.
#[derive(Default)]
struct Received {
    answers: RefCell<Vec<Vec<u8>>>,
    secrets: RefCell<Vec<Vec<u8>>>,
}

impl Received {
    fn answer<T: Message + std::fmt::Debug>(
        &self,
        call: impl Future<Output = Result<T, Refusal>>,
    ) -> T {
        let answer = block_on(call).expect("the request is right");
        let mut answers = self.answers.borrow_mut();
        answers.extend([answer.encode_to_vec(), format!("{answer:?}").into_bytes()]);
        answer
    }

    fn refusal<T: std::fmt::Debug>(&self, call: impl Future<Output = Result<T, Refusal>>) {
        let refusal = block_on(call).expect_err("the request is wrong");
        self.answers
            .borrow_mut()
            .push(format!("{refusal} {refusal:?}").into_bytes());
    }

    /// Records all secrets in the store.
    fn note_secrets(&self, store: &TestStore) {
        let mut secrets = self.secrets.borrow_mut();
        let mut note = |bytes: &[u8]| {
            if !bytes.is_empty() {
                // Also in the format in which `Debug` prints bytes.
                secrets.extend([bytes.to_vec(), format!("{bytes:?}").into_bytes()]);
            }
        };
        let view = store.view();
        for secret in view.find(Query::<Secret>::all()) {
            note(&secret.spec.as_ref().unwrap().data);
        }
        for cluster in view.find(Query::<Cluster>::all()) {
            let root = cluster.root_ca.as_ref().unwrap();
            note(&root.ca_key);
            note(root.root_rotation.as_ref().map_or(&[], |next| &next.ca_key));
            let config = cluster.spec.as_ref().unwrap().ca_config.as_ref();
            note(config.map_or(&[], |config| &config.signing_ca_key));
            let keys = cluster
                .unlock_keys
                .iter()
                .chain(&cluster.network_bootstrap_keys);
            keys.for_each(|key| note(&key.key));
        }
        // Logs may contain the `Debug` output of objects.
        let mut answers = self.answers.borrow_mut();
        view.for_each(|object: StoreObject| answers.push(format!("{object:?}").into_bytes()));
    }

    fn check(&self) {
        let (answers, secrets) = (self.answers.borrow(), self.secrets.borrow());
        assert!(secrets.len() >= 2 * 8, "all kinds of secrets were recorded");
        for answer in &*answers {
            for secret in &*secrets {
                let shows = answer.windows(secret.len()).any(|part| part == secret);
                let text = String::from_utf8_lossy(answer);
                assert!(!shows, "{} is in {text}", String::from_utf8_lossy(secret));
            }
        }
    }
}

/// Creates, changes and reads a secret. Returns its id.
fn use_secrets(received: &Received, control: &Control, store: &TestStore) -> String {
    let data = |data: &str| SecretSpec {
        annotations: Some(Annotations {
            name: "s".to_owned(),
            ..Annotations::default()
        }),
        data: data.into(),
        ..SecretSpec::default()
    };
    let request = CreateSecretRequest {
        spec: Some(data("hunter2")),
    };
    let made = received.answer(control.create_secret(request.clone()));
    received.note_secrets(store);
    received.refusal(control.create_secret(request));
    let secret = made.secret.unwrap();
    let update = |data: SecretSpec| UpdateSecretRequest {
        secret_id: secret.id.clone(),
        secret_version: secret.meta.unwrap().version,
        spec: Some(data),
    };
    received.refusal(control.update_secret(update(data("other"))));
    received.answer(control.update_secret(update(data("hunter2"))));
    let secret_id = secret.id.clone();
    let get = GetSecretRequest { secret_id };
    received.answer(control.get_secret(get));
    received.answer(control.list_secrets(ListSecretsRequest::default()));
    secret.id
}

/// Sets every key that a cluster can have, and reads the cluster.
fn use_cluster(received: &Received, control: &Control, store: &TestStore) {
    let list = || control.list_clusters(ListClustersRequest::default());
    let cluster = received.answer(list()).clusters.remove(0);
    let cluster_id = cluster.id.clone();
    store
        .update(|tx| {
            let stored = tx.find(Query::<Cluster>::all()).next().unwrap();
            let mut cluster = Cluster::clone(stored);
            cluster.network_bootstrap_keys = vec![EncryptionKey {
                key: b"gossip key".to_vec(),
                ..EncryptionKey::default()
            }];
            tx.update(cluster)
        })
        .unwrap();
    received.note_secrets(store);
    let stored = store
        .view()
        .find(Query::<Cluster>::all())
        .next()
        .unwrap()
        .clone();
    let root = stored.root_ca.clone().unwrap();
    for (force_rotate, signing_ca_cert, signing_ca_key) in
        [(0, root.ca_cert, root.ca_key), (1, Vec::new(), Vec::new())]
    {
        let current = received.answer(list()).clusters.remove(0);
        let mut spec = current.spec.unwrap();
        spec.encryption_config = Some(EncryptionConfig {
            auto_lock_managers: true,
        });
        spec.ca_config = Some(CaConfig {
            signing_ca_cert,
            signing_ca_key,
            force_rotate,
            ..spec.ca_config.unwrap_or_default()
        });
        let request = UpdateClusterRequest {
            cluster_id: cluster_id.clone(),
            cluster_version: current.meta.unwrap().version,
            spec: Some(spec),
            rotation: Some(KeyRotation {
                manager_unlock_key: true,
                ..KeyRotation::default()
            }),
        };
        received.answer(control.update_cluster(request.clone()));
        received.refusal(control.update_cluster(request));
        received.note_secrets(store);
    }
    received.answer(control.get_cluster(GetClusterRequest { cluster_id }));
}

#[test]
fn no_response_contains_a_secret() {
    let store = with_cluster();
    let control = with_autolock(&store);
    let received = Received::default();

    let secret_id = use_secrets(&received, &control, &store);
    use_cluster(&received, &control, &store);

    let request = RemoveSecretRequest { secret_id };
    received.answer(control.remove_secret(request));
    received.check();
}

/// `swarmctl` reads these parts without checking that they exist.
#[test]
fn responses_are_complete() {
    use store_objects::wire::{ListNetworksRequest, ListNodesRequest, Network, Node};
    let store = store();
    let id = || "x".to_owned();
    store
        .update(|tx| {
            tx.create(Network {
                id: id(),
                ..Network::default()
            })?;
            tx.create(Node {
                id: id(),
                ..Node::default()
            })?;
            tx.create(Cluster {
                id: id(),
                ..Cluster::default()
            })
        })
        .unwrap();
    let control = Control::new(store);
    let networks = block_on(control.list_networks(ListNetworksRequest::default()));
    let network = networks.unwrap().networks.remove(0);
    assert_eq!(network.driver_state, Some(Driver::default()));
    assert!(network.meta.unwrap().created_at.is_some());
    let nodes = block_on(control.list_nodes(ListNodesRequest::default()));
    let node = nodes.unwrap().nodes.remove(0);
    assert!(node.spec.is_some_and(|spec| spec.annotations.is_some()) && node.status.is_some());
    let clusters = block_on(control.list_clusters(ListClustersRequest::default()));
    let cluster = clusters.unwrap().clusters.remove(0);
    assert!(cluster.spec.is_some_and(|spec| spec.ca_config.is_some()));
    assert!(
        cluster
            .root_ca
            .is_some_and(|root| root.join_tokens.is_some())
    );
}
