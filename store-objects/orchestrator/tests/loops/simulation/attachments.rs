//! Containers of `docker run` on the cluster's networks. Only their engine and the removal of their node end their attachments.

use std::collections::BTreeMap;

use orchestrator::is_attachment;
use proposer::testing::Random;
use store_core::{Query, Read as _};
use store_objects::Id;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::node_status::State;
use store_objects::wire::task_spec::Runtime;
use store_objects::wire::{
    NetworkAttachment, NetworkAttachmentConfig, NetworkAttachmentSpec, Node, Shared, Task,
    TaskSpec, TaskState, TaskStatus,
};

use crate::support::*;

/// Returns the task that the server creates for a container. `addresses` are those that the container wishes.
pub(crate) fn attachment(id: &str, node: &str, network: &str, addresses: &[&str]) -> Task {
    let spec = TaskSpec {
        runtime: Some(Runtime::Attachment(NetworkAttachmentSpec::default())),
        networks: vec![NetworkAttachmentConfig {
            target: network.to_owned(),
            addresses: addresses.iter().map(ToString::to_string).collect(),
            ..NetworkAttachmentConfig::default()
        }],
        ..TaskSpec::default()
    };
    Task {
        id: id.to_owned(),
        node_id: node.to_owned(),
        spec: Some(Shared::new(spec)),
        status: Some(TaskStatus::default()),
        desired_state: TaskState::Running.into(),
        ..Task::default()
    }
}

/// The attachments that the engines have asked for, by id.
#[derive(Default)]
pub(super) struct Attachments(BTreeMap<String, Attached>);

struct Attached {
    node: String,
    /// Empty until the node has got the attachment.
    networks: Vec<NetworkAttachment>,
}

impl Attachments {
    /// Sometimes attaches or detaches a container, or changes a node in a way that ends no task.
    pub(super) fn change(&mut self, cluster: &Cluster, random: &mut Random) {
        let view = cluster.view();
        let nodes: Vec<_> = view.find(Query::<Node>::all()).collect();
        let node = random.pick(&nodes).unwrap();
        let number = random.number().to_string();
        match random.below(40) {
            0 | 1 if node.spec.as_ref().unwrap().availability() == Availability::Active => {
                cluster.create(attachment(&number, &node.id, "front", &[]));
                let (node, networks) = (node.id.clone(), Vec::new());
                self.0.insert(number, Attached { node, networks });
            }
            2 => self.detach(cluster, 1),
            3 => cluster.node(&node.id, |node| {
                let annotations = node
                    .spec
                    .as_mut()
                    .unwrap()
                    .annotations
                    .get_or_insert_default();
                annotations.labels.insert("note".to_owned(), number.clone());
            }),
            // What the dispatcher of a new leader does, until the node has connected again.
            4 if node.status.as_ref().unwrap().state() == State::Ready => {
                cluster.node(&node.id, set_state(State::Unknown));
                cluster.node(&node.id, set_state(State::Ready));
            }
            _ => {}
        }
    }

    /// An attachment stays as long as its node, and keeps its addresses.
    pub(super) fn check(&mut self, cluster: &Cluster) {
        let view = cluster.view();
        self.0
            .retain(|_, attached| view.get::<Node>(Id::new(&attached.node)).is_some());
        for (id, attached) in &mut self.0 {
            let task = view.get::<Task>(Id::new(id));
            let task = task.unwrap_or_else(|| panic!("attachment {id} is gone"));
            assert_eq!(desired(task), TaskState::Running, "attachment {id}");
            if !attached.networks.is_empty() {
                assert_eq!(task.networks, attached.networks, "attachment {id}");
                // The reports of the simulated workers have no message.
                let message = &task.status.as_ref().unwrap().message;
                assert!(
                    state(task) <= TaskState::Running || message.is_empty(),
                    "attachment {id}: {message}"
                );
            } else if (TaskState::Assigned..=TaskState::Running).contains(&state(task)) {
                attached.networks.clone_from(&task.networks);
            }
        }
    }

    /// At rest, no attachment waits, and none has outlived its node. Then all containers stop.
    pub(super) fn finish(&mut self, cluster: &mut Cluster) {
        let view = cluster.view();
        let all = view.find(Query::<Task>::all());
        for task in all.filter(|task| is_attachment(task)) {
            let is_known = self.0.contains_key(&task.id);
            assert!(is_known && state(task) >= TaskState::Running, "{task:?}");
        }
        self.detach(cluster, usize::MAX);
        cluster.settle();
    }

    fn detach(&mut self, cluster: &Cluster, count: usize) {
        for (id, _) in std::iter::from_fn(|| self.0.pop_first()).take(count) {
            cluster.delete::<Task>(&id);
        }
    }
}
