//! Records which engine belongs to which manager; see [`store_objects::pairing`].
//!
//! A manager names its engine in the description that it reports under its own certificate. The leader copies that to the engine's node.
//! A pair ends when the manager is demoted, is removed or starts without an engine, but not while it is down.

use std::collections::BTreeMap;

use store_core::Read;
use store_objects::pairing::{
    self, DOCKER_SOCKET_KEY, ENGINE_LABEL, MANAGER_KEY, SOCKET_ID_KEY, is_manager_process,
};
use store_objects::wire::{IndexEntry, Node, NodeDescription, NodeRole};
use store_objects::{Id, Orchestration, node};

/// What a manager says about the engine on its machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Claim {
    #[default]
    NoEngine,
    /// The engine has not answered yet, so the stored claim stays.
    Unchanged,
    Engine {
        node: String,
        docker_socket: Option<String>,
        socket_id: String,
    },
}

impl Claim {
    /// Adds the claim to the description of a manager, whose node is `stored`.
    pub fn add_to(&self, description: &mut NodeDescription, stored: Option<&Node>) {
        let labels = &mut description.engine.get_or_insert_default().labels;
        match self {
            Self::NoEngine => {}
            Self::Unchanged => {
                *labels = stored.and_then(engine_labels).cloned().unwrap_or_default();
            }
            Self::Engine {
                node,
                docker_socket,
                socket_id,
            } => {
                labels.insert(ENGINE_LABEL.to_owned(), node.clone());
                labels.insert(SOCKET_ID_KEY.to_owned(), socket_id.clone());
                labels.extend(
                    docker_socket
                        .clone()
                        .map(|path| (DOCKER_SOCKET_KEY.to_owned(), path)),
                );
            }
        }
    }
}

/// What the node of an engine records about its manager. All fields are `None` if the engine is not paired.
#[derive(Default, PartialEq, Eq)]
struct Pairing<'a> {
    manager: Option<&'a str>,
    docker_socket: Option<&'a str>,
    socket_id: Option<&'a str>,
}

/// Returns the engines whose pairing differs from what the managers claim, corrected.
pub fn corrections(state: &impl Read<Schema = Orchestration>) -> Vec<Node> {
    let any_manager = IndexEntry {
        key: MANAGER_KEY.to_owned(),
        val: String::new(),
    };
    let mut wanted: BTreeMap<_, _> = state
        .find(node::BY_CUSTOM.prefix(&any_manager))
        .map(|engine| (&engine.id, Pairing::default()))
        .collect();
    let mut managers: Vec<_> = state
        .find(node::BY_ROLE.eq(&NodeRole::Manager.into()))
        .filter(|node| is_manager_process(node))
        .collect();
    // A manager that replaces a lost one on the same machine takes over its engine.
    managers.sort_by_key(|manager| {
        manager
            .meta
            .and_then(|meta| meta.created_at)
            .map(|time| time.seconds)
    });
    for manager in managers {
        let label = |key| engine_labels(manager)?.get(key);
        if let Some(engine) = label(ENGINE_LABEL) {
            wanted.insert(
                engine,
                Pairing {
                    manager: Some(&manager.id),
                    docker_socket: label(DOCKER_SOCKET_KEY).map(String::as_str),
                    socket_id: label(SOCKET_ID_KEY).map(String::as_str),
                },
            );
        }
    }
    let corrected = wanted.into_iter().filter_map(|(id, wanted)| {
        let engine = state.get::<Node>(Id::new(id))?;
        let stored = Pairing {
            manager: pairing::manager_of(engine),
            docker_socket: pairing::docker_socket(engine),
            socket_id: pairing::socket_id(engine),
        };
        (stored != wanted).then(|| {
            let mut engine = Node::clone(engine);
            pairing::set(
                engine.spec.get_or_insert_default(),
                wanted.manager,
                wanted.docker_socket,
                wanted.socket_id,
            );
            engine
        })
    });
    corrected.collect()
}

fn engine_labels(node: &Node) -> Option<&BTreeMap<String, String>> {
    Some(&node.description.as_ref()?.engine.as_ref()?.labels)
}
