//! Tests what a restore keeps, and its warnings, on pairs of states.

use std::cell::Cell;
use std::time::SystemTime;

use controlapi::Control;
use controlapi::internal::{new_key, remove_node};
use controlapi_authority::{Issuer, rotated, signing_request};
use proposer::Loopback;
use proposer::testing::{Random, for_each_seed};
use stated_manager::bootstrap::bootstrap;
use store_core::Store;
use store_objects::IdSource;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    self, Annotations, Cluster, EncryptionKey, NetworkAttachmentSpec, NodeSpec, SecretSpec,
    ServiceSpec, Shared, TaskSpec, TaskState, TaskStatus, UpdateClusterRequest,
};

use super::*;
use crate::store::restore::amend;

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
            description: Some(Shared::default()),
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

    /// Turns autolock on, or rotates its key.
    fn lock(&self) {
        let mut cluster = self.cluster();
        cluster.unlock_keys = vec![new_key()];
        let spec = cluster.spec.as_mut().unwrap();
        spec.encryption_config
            .get_or_insert_default()
            .auto_lock_managers = true;
        self.put(&cluster);
    }

    fn save(&self) -> Vec<u8> {
        let mut saved = Vec::new();
        self.0.save(&mut saved).unwrap();
        saved
    }

    /// Returns the warnings about the backup's access.
    fn restore(&self, saved: &[u8]) -> Vec<String> {
        let warnings = Cell::default();
        self.0.restore_amended(saved, &amend(&warnings)).unwrap();
        warnings.take()
    }

    /// Returns all that decides who has access, for the nodes with these numbers.
    fn access(&self, nodes: &[u32]) -> impl PartialEq + std::fmt::Debug + use<> {
        let (view, cluster) = (self.0.view(), self.cluster());
        let rights = |number: &u32| {
            let id = format!("n{number}");
            let (node, is_revoked) = (view.get::<Node>(Id::new(&id)), is_revoked(&view, &id));
            assert!(!is_revoked || node.is_none(), "{id} is back");
            let manager = node.filter(|node| is_manager_process(node));
            (
                is_revoked,
                node.is_some(),
                manager.map(|node| is_to_be_worker(node)),
            )
        };
        let rights: Vec<_> = nodes.iter().map(rights).collect();
        (cluster.root_ca, cluster.unlock_keys, cluster.spec, rights)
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

/// Regression: a restore expelled the newer workers, and deleted the tasks that their successors had to wait for.
#[test]
fn a_restore_keeps_the_present_nodes_and_the_tasks_that_may_run() {
    let swarm = Swarm::new();
    swarm.engine("old");
    swarm.service("db", "db");
    swarm.task("stopping", "db", "old", TaskState::Running);
    let saved = swarm.save();
    swarm.engine("new");
    swarm.task("stopping", "db", "old", TaskState::Shutdown);
    swarm.task("newer", "db", "new", TaskState::Running);
    swarm.task("attached", "", "new", TaskState::Running);
    swarm.restore(&saved);
    let view = swarm.0.view();
    assert!(view.get::<Node>(Id::new("new")).is_some());
    let desired = |id| view.get::<Task>(Id::new(id)).unwrap().desired_state();
    assert_eq!(
        ["stopping", "newer", "attached"].map(desired),
        [TaskState::Shutdown, TaskState::Remove, TaskState::Running]
    );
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

#[test]
fn the_backup_of_another_cluster_brings_its_root_but_leaves_autolock_on() {
    let (swarm, other) = (Swarm::new(), Swarm::new());
    swarm.engine("w1");
    swarm.manager("m1", NodeRole::Manager);
    other.manager("m1", NodeRole::Worker);
    swarm.lock();
    let expected = [
        ("removes these nodes", "w1"),
        ("stop being managers", "m1"),
        ("join tokens", ""),
        ("of another cluster", ""),
    ];
    swarm.warns(&other.0.view(), &expected);
    let before = swarm.cluster();
    swarm.restore(&other.save());
    assert_eq!(swarm.cluster().root_ca, other.cluster().root_ca);
    assert_eq!(swarm.cluster().unlock_keys, before.unlock_keys);
}

/// Regression: a restore revived revoked certificates and rotated tokens, and ended autolock.
#[test]
fn no_restore_of_its_own_backups_changes_the_access_to_a_cluster() {
    let command = "cargo test --workspace --lib no_restore_of_its_own";
    for_each_seed(command, 10, |seed| {
        let (random, swarm) = (&mut Random::new(seed), Swarm::new());
        let runtime = tokio::runtime::Builder::new_current_thread()
            .build()
            .unwrap();
        let mut backups = vec![swarm.save()];
        // Each was added once, and may have been removed.
        let mut nodes = Vec::new();
        for step in 0..40 {
            let known = random.pick(&nodes).map(|step| format!("n{step}"));
            let known = known.filter(|id| swarm.0.view().get::<Node>(Id::new(id)).is_some());
            match (random.below(9), known) {
                (0, _) => backups.push(swarm.save()),
                (1, _) => swarm.lock(),
                (2, _) => runtime.block_on(swarm.rotate_root("rotated")),
                (3, Some(id)) => {
                    let removed = swarm
                        .0
                        .update(|tx| remove_node(tx, &id, true, tx.now().into()));
                    removed.unwrap();
                }
                (4, Some(id)) => swarm.manager(&id, NodeRole::Worker),
                (3..7, _) => {
                    nodes.push(step);
                    if random.one_in(2) {
                        swarm.engine(&format!("n{step}"));
                    } else {
                        swarm.manager(&format!("n{step}"), NodeRole::Manager);
                    }
                }
                _ => {
                    let before = swarm.access(&nodes);
                    swarm.restore(&backups[random.below(backups.len())]);
                    assert_eq!(swarm.access(&nodes), before, "step {step}");
                }
            }
        }
    });
}

#[tokio::test]
async fn a_later_backup_on_a_restored_cluster_names_the_access_that_it_does_not_bring() {
    let (lost, new) = (Swarm::new(), Swarm::new());
    assert!(new.restore(&lost.save()).is_empty());
    lost.rotate_root("w1").await;
    lost.lock();
    let [root, autolock] = &new.restore(&lost.save())[..] else {
        panic!()
    };
    assert!(root.contains("on a new server") && autolock.contains("stays off"));
}

#[test]
fn a_dry_run_names_a_leader_of_another_release() {
    let swarm = Swarm::new();
    swarm.manager("m1", NodeRole::Manager);
    for (release, is_named) in [("0.2.14", true), (env!("CARGO_PKG_VERSION"), false)] {
        let lead = |node: &mut Node| {
            node.set_role(NodeRole::Manager);
            node.manager_status.get_or_insert_default().leader = true;
            let engine = node
                .description
                .get_or_insert_default()
                .engine
                .get_or_insert_default();
            engine.engine_version = format!("{PROGRAM}{release}");
        };
        swarm.0.update(|tx| tx.modify(Id::new("m1"), lead)).unwrap();
        assert_eq!(of_other_leader(&swarm.0.view()).is_some(), is_named);
    }
}

#[test]
fn a_dry_run_names_another_unlock_key() {
    let swarm = Swarm::new();
    let [off, one, other] = [None, Some(1), Some(2)].map(|byte| {
        let key = byte.map(|byte| EncryptionKey {
            subsystem: controlapi::internal::MANAGERS.to_owned(),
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
