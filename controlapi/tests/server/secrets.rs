//! Secrets never leave the server: not in responses, watches or errors, nor in the `Debug` output of objects.
//!
//! Regression: `statectl watch secret` showed the data of secrets, and `watch cluster` the root certificate's private key.

use std::cell::RefCell;

use control_rpc::control_server::Control as _;
use control_rpc::watch_server::Watch as _;
use control_testing::PATIENCE;
use controlapi::{ControlService, WatchService, bootstrap, shutdown};
use proposer::Loopback;
use prost::Message;
use store_core::{Query, Read as _, Store};
use store_objects::wire::watch_request::WatchEntry;
use store_objects::wire::{
    Annotations, CaConfig, Cluster, CreateSecretRequest, Driver, EncryptionConfig, EncryptionKey,
    GetClusterRequest, GetSecretRequest, KeyRotation, ListClustersRequest, ListSecretsRequest,
    RemoveSecretRequest, Secret, SecretSpec, UpdateClusterRequest, UpdateSecretRequest, Version,
    WatchRequest,
};
use store_objects::{IdSource, Orchestration, StoreObject};
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::{Request, Response, Status};

/// Everything that clients have received, and all secrets that must not be in it.
#[derive(Default)]
struct Received {
    answers: RefCell<Vec<Vec<u8>>>,
    secrets: RefCell<Vec<Vec<u8>>>,
}

impl Received {
    fn answer<T: Message + std::fmt::Debug>(&self, answer: Result<Response<T>, Status>) -> T {
        let answer = answer.expect("the request is right").into_inner();
        self.message(&answer);
        answer
    }

    fn message(&self, message: &(impl Message + std::fmt::Debug)) {
        let mut answers = self.answers.borrow_mut();
        answers.extend([message.encode_to_vec(), format!("{message:?}").into_bytes()]);
    }

    fn refusal<T: std::fmt::Debug>(&self, answer: Result<T, Status>) {
        let status = answer.expect_err("the request is wrong");
        self.answers
            .borrow_mut()
            .push(format!("{status:?}").into_bytes());
    }

    /// Records all secrets in the store.
    fn note_secrets(&self, store: &Store<Orchestration>) {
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

/// Creates, changes and reads a secret. Returns its id.
async fn use_secrets(
    received: &Received,
    control: &ControlService,
    store: &Store<Orchestration>,
) -> String {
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
    let made = received.answer(control.create_secret(Request::new(request.clone())).await);
    received.note_secrets(store);
    received.refusal(control.create_secret(Request::new(request)).await);
    let secret = made.secret.unwrap();
    let update = |data: SecretSpec| UpdateSecretRequest {
        secret_id: secret.id.clone(),
        secret_version: secret.meta.unwrap().version,
        spec: Some(data),
    };
    received.refusal(
        control
            .update_secret(Request::new(update(data("other"))))
            .await,
    );
    received.answer(
        control
            .update_secret(Request::new(update(data("hunter2"))))
            .await,
    );
    let secret_id = secret.id.clone();
    let get = Request::new(GetSecretRequest { secret_id });
    received.answer(control.get_secret(get).await);
    received.answer(
        control
            .list_secrets(Request::new(ListSecretsRequest::default()))
            .await,
    );
    secret.id
}

/// Sets every key that a cluster can have, and reads the cluster.
async fn use_cluster(received: &Received, control: &ControlService, store: &Store<Orchestration>) {
    let list = || control.list_clusters(Request::new(ListClustersRequest::default()));
    let cluster = received.answer(list().await).clusters.remove(0);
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
        let current = received.answer(list().await).clusters.remove(0);
        let mut spec = current.spec.unwrap();
        spec.encryption_config = Some(EncryptionConfig {
            auto_lock_managers: true,
        });
        spec.ca_config = Some(CaConfig {
            signing_ca_cert,
            signing_ca_key,
            force_rotate,
            ..spec.ca_config.unwrap()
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
        received.answer(control.update_cluster(Request::new(request.clone())).await);
        received.refusal(control.update_cluster(Request::new(request)).await);
        received.note_secrets(store);
    }
    received.answer(
        control
            .get_cluster(Request::new(GetClusterRequest { cluster_id }))
            .await,
    );
}

#[tokio::test]
async fn no_response_contains_a_secret() {
    let store: Store<Orchestration> = Store::new(Loopback::new()).unwrap();
    bootstrap(&store, &IdSource::new()).unwrap();
    let begin = store.view().version().get();
    let control = ControlService::new(store.clone());
    let (_running, shutdown) = shutdown();
    let watches = WatchService::new(store.clone(), shutdown);
    let mut live = watches.watch(watch(None)).await.unwrap().into_inner();
    let received = Received::default();

    let secret_id = use_secrets(&received, &control, &store).await;
    use_cluster(&received, &control, &store).await;

    // The event of the removal contains the secret's last state.
    let request = RemoveSecretRequest { secret_id };
    received.answer(control.remove_secret(Request::new(request)).await);
    let end = store.view().version().get();
    let resumed = watches.watch(watch(Some(Version { index: begin }))).await;
    for stream in [&mut live, &mut resumed.unwrap().into_inner()] {
        loop {
            let message = timeout(PATIENCE, stream.next()).await.expect("it comes");
            let message = message.expect("the stream goes on").unwrap();
            received.message(&message);
            if message.version.is_some_and(|version| version.index == end) {
                break;
            }
        }
    }
    received.check();
}

/// `swarmctl` reads these parts without checking that they exist.
#[tokio::test]
async fn responses_are_complete() {
    use store_objects::wire::{ListNetworksRequest, ListNodesRequest, Network, Node};
    let store: Store<Orchestration> = Store::new(Loopback::new()).unwrap();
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
    let control = ControlService::new(store);
    let networks = control
        .list_networks(Request::new(ListNetworksRequest::default()))
        .await;
    let network = networks.unwrap().into_inner().networks.remove(0);
    assert_eq!(network.driver_state, Some(Driver::default()));
    assert!(network.meta.unwrap().created_at.is_some());
    let nodes = control
        .list_nodes(Request::new(ListNodesRequest::default()))
        .await;
    let node = nodes.unwrap().into_inner().nodes.remove(0);
    assert!(node.spec.is_some_and(|spec| spec.annotations.is_some()) && node.status.is_some());
    let clusters = control
        .list_clusters(Request::new(ListClustersRequest::default()))
        .await;
    let cluster = clusters.unwrap().into_inner().clusters.remove(0);
    assert!(cluster.spec.is_some_and(|spec| spec.ca_config.is_some()));
    assert!(
        cluster
            .root_ca
            .is_some_and(|root| root.join_tokens.is_some())
    );
}
