//! Tests the warnings of a restore on pairs of states.

use std::time::SystemTime;

use control_authority::{Issuer, new_root, rotated, signing_request};
use control_core::Control;
use control_core::plumbing::remove_node;
use controlapi_manager::bootstrap::bootstrap;
use proposer::Loopback;
use store_core::Store;
use store_objects::IdSource;
use store_objects::pairing::PROGRAM;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    self, Annotations, EncryptionKey, NetworkAttachment, NetworkAttachmentSpec, NodeSpec,
    SecretSpec, ServiceSpec, Shared, TaskSpec, TaskState, TaskStatus, UpdateClusterRequest,
};

use super::*;

struct Swarm(Store<Orchestration>);

impl Swarm {
    fn new() -> Self {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        Self(store)
    }

    fn cluster(&self) -> Cluster {
        Cluster::clone(cluster_object(&self.0.view()).unwrap())
    }

    /// Creates or replaces an object.
    fn put<O: Kind<Orchestration> + Clone>(&self, object: &O) {
        let put = self.0.update(|tx| {
            let _ = tx.delete::<O>(object.key());
            tx.create(object.clone())
        });
        put.unwrap();
    }

    /// Stores an engine with a new certificate.
    fn engine(&self, id: &str) {
        let (issuer, (_, csr)) = (
            Issuer::of(&self.cluster()).unwrap(),
            signing_request().unwrap(),
        );
        let text = issuer.issue(&csr, id, NodeRole::Worker, SystemTime::now());
        self.put(&Node {
            id: id.to_owned(),
            certificate: Some(Shared::new(wire::Certificate {
                certificate: text.unwrap(),
                ..wire::Certificate::default()
            })),
            attachments: vec![NetworkAttachment::default()],
            ..Node::default()
        });
    }

    fn manager(&self, id: &str, role: NodeRole) {
        let mut node = Node {
            id: id.to_owned(),
            spec: Some(NodeSpec {
                desired_role: role.into(),
                ..NodeSpec::default()
            }),
            ..Node::default()
        };
        let description = node.description.get_or_insert_default();
        description.engine.get_or_insert_default().engine_version = format!("{PROGRAM}1");
        self.put(&node);
    }

    fn service(&self, id: &str, name: &str) {
        let spec = ServiceSpec {
            annotations: Some(named(name)),
            ..ServiceSpec::default()
        };
        self.put(&Service {
            id: id.to_owned(),
            spec: Some(Shared::new(spec)),
            ..Service::default()
        });
    }

    /// Stores a running task. Without a service, it is an attachment.
    fn task(&self, id: &str, service: &str, node: &str, desired: TaskState) {
        let spec = TaskSpec {
            runtime: service
                .is_empty()
                .then(|| Runtime::Attachment(NetworkAttachmentSpec::default())),
            ..TaskSpec::default()
        };
        self.put(&Task {
            id: id.to_owned(),
            service_id: service.to_owned(),
            node_id: node.to_owned(),
            spec: Some(Shared::new(spec)),
            desired_state: desired.into(),
            status: Some(TaskStatus {
                state: TaskState::Running.into(),
                ..TaskStatus::default()
            }),
            ..Task::default()
        });
    }

    /// Rotates the root, and gives an engine its new certificate meanwhile.
    async fn rotate_root(&self, engine: &str) {
        let mut cluster = self.cluster();
        let config = cluster
            .spec
            .as_mut()
            .unwrap()
            .ca_config
            .get_or_insert_default();
        config.force_rotate += 1;
        let request = UpdateClusterRequest {
            cluster_id: cluster.id,
            cluster_version: cluster.meta.unwrap().version,
            spec: cluster.spec,
            ..UpdateClusterRequest::default()
        };
        Control::new(self.0.clone())
            .update_cluster(request)
            .await
            .unwrap();
        self.engine(engine);
        let mut cluster = self.cluster();
        cluster.root_ca = rotated(cluster.root_ca.as_ref().unwrap(), false);
        self.put(&cluster);
    }

    /// Checks that each warning contains the expected words, and ends with the expected names.
    #[track_caller]
    fn warns(&self, saved: &State, expected: &[(&str, &str)]) {
        let found = warnings(&self.0.view(), saved);
        let is_expected = |(line, (words, names)): (&String, &(&str, &str))| {
            line.contains(words) && line.rsplit_once(": ").map_or("", |(_, names)| names) == *names
        };
        assert!(
            found.len() == expected.len() && found.iter().zip(expected).all(is_expected),
            "{found:#?}"
        );
    }
}

fn named(name: &str) -> Annotations {
    Annotations {
        name: name.to_owned(),
        ..Annotations::default()
    }
}

/// Regression: neither a restore nor its dry run said that an engine that joined after the backup loses its containers at once.
#[test]
fn the_nodes_and_containers_that_stop_are_named() {
    let swarm = Swarm::new();
    swarm.engine("old");
    for service in ["calm", "renamed", "restarted", "revived", "shrunk"] {
        swarm.service(service, service);
        swarm.task(service, service, "old", TaskState::Running);
    }
    swarm.task("revived", "revived", "old", TaskState::Shutdown);
    let saved = swarm.0.view();
    swarm.warns(&saved, &[]);

    swarm.engine("new");
    swarm.service("fresh", "fresh");
    swarm.task("fresh", "fresh", "old", TaskState::Running);
    swarm.service("renamed", "other");
    swarm.task("restarted.2", "restarted", "new", TaskState::Running);
    swarm.task("revived", "revived", "old", TaskState::Running);
    swarm.task("shrunk", "shrunk", "old", TaskState::Shutdown);
    swarm.task("attached", "", "old", TaskState::Running);
    swarm.put(&Secret {
        id: "s1".to_owned(),
        spec: Some(SecretSpec {
            annotations: Some(named("token")),
            ..SecretSpec::default()
        }),
        ..Secret::default()
    });
    let expected = [
        ("removes these nodes", "new"),
        ("removes these services", "fresh"),
        ("go back to their settings", "other"),
        ("lose the containers", "restarted revived"),
        ("docker run", "old"),
        ("removes these secrets", "token"),
    ];
    swarm.warns(&saved, &expected);
}

/// Regression: the dry run was silent about a drained node that became active, and about a removed service that ran again.
#[test]
fn the_nodes_and_services_that_start_are_named() {
    let swarm = Swarm::new();
    swarm.engine("broken");
    swarm.service("s1", "mailer");
    let saved = swarm.0.view();
    let drain = |node: &mut Node| {
        node.spec
            .get_or_insert_default()
            .set_availability(Availability::Drain);
    };
    swarm
        .0
        .update(|tx| tx.modify(Id::new("broken"), drain))
        .unwrap();
    swarm
        .0
        .update(|tx| tx.delete::<Service>(Id::new("s1")))
        .unwrap();
    swarm.warns(
        &saved,
        &[
            ("become active", "broken"),
            ("brings back these services", "mailer"),
        ],
    );
}

/// Regression: the cluster's own backup from before two rotations locked all engines out, without a warning.
#[tokio::test]
async fn an_earlier_root_names_the_engines_that_it_locks_out() {
    let swarm = Swarm::new();
    swarm.engine("w1");
    let saved = swarm.0.view();
    let first = [("join tokens", ""), ("has another root", "")];
    swarm.rotate_root("w1").await;
    swarm.warns(
        &saved,
        &[first[0], first[1], ("only if they are connected", "w1")],
    );
    swarm.rotate_root("w1").await;
    swarm.warns(
        &saved,
        &[first[0], first[1], ("locks these engines out", "w1")],
    );
    let foreign = [
        ("removes these nodes", "w1"),
        first[0],
        ("of another cluster", ""),
    ];
    swarm.warns(&Swarm::new().0.view(), &foreign);
}

#[test]
fn changes_of_managers_certificates_and_keys_are_named() {
    let swarm = Swarm::new();
    swarm.manager("promoted", NodeRole::Worker);
    swarm.manager("demoted", NodeRole::Manager);
    swarm.engine("removed");
    swarm.engine("kept");
    let saved = swarm.0.view();

    swarm.manager("promoted", NodeRole::Manager);
    swarm.manager("demoted", NodeRole::Worker);
    swarm.manager("joined", NodeRole::Manager);
    swarm.manager("joined-and-demoted", NodeRole::Worker);
    swarm.engine("passing");
    for id in ["removed", "passing"] {
        let removed = swarm
            .0
            .update(|tx| remove_node(tx, id, true, tx.now().into()));
        removed.unwrap();
    }
    let mut cluster = swarm.cluster();
    cluster.root_ca.as_mut().unwrap().join_tokens = new_root(false).join_tokens;
    cluster
        .network_bootstrap_keys
        .fill(EncryptionKey::default());
    swarm.put(&cluster);
    let expected = [
        ("stop being managers", "promoted"),
        ("become managers again", "demoted"),
        ("join tokens", ""),
        ("work again", "removed"),
        ("rotate-root", "joined-and-demoted passing"),
        ("network keys", "kept"),
    ];
    swarm.warns(&saved, &expected);
}

#[test]
fn a_dry_run_names_another_unlock_key() {
    let swarm = Swarm::new();
    let [off, one, other] = [None, Some(1), Some(2)].map(|byte| {
        let key = byte.map(|byte| EncryptionKey {
            subsystem: control_core::plumbing::MANAGERS.to_owned(),
            key: vec![byte; 32],
            lamport_time: 1,
            ..EncryptionKey::default()
        });
        swarm.put(&Cluster {
            unlock_keys: key.into_iter().collect(),
            ..swarm.cluster()
        });
        swarm.0.view()
    });
    assert_eq!(of_autolock(&one, &one), None);
    assert!(of_autolock(&one, &off).unwrap().contains("autolock off"));
    assert!(of_autolock(&one, &other).unwrap().contains("unlock key"));
}

#[test]
fn a_warning_is_one_line_of_limited_length() {
    let state = Swarm::new().0.view();
    let mut harm = Harm {
        now: &state,
        saved: &state,
        warnings: Vec::new(),
    };
    harm.warn("many", vec!["a\nb".repeat(1_000); 1_000]);
    let [line] = &harm.warnings[..] else { panic!() };
    assert!(
        line.len() < NAMES_BYTES_MAX + 1_000 && line.ends_with(" more") && !line.contains('\n')
    );
}
