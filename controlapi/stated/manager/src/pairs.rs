//! Records which engine belongs to which manager; see [`store_objects::pairing`].
//!
//! A manager names its engine in the description that it reports under its own certificate. The leader copies that to the engine's node.
//! A pair ends when the manager is demoted, is removed or starts without an engine, but not while it is down.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use controlapi::internal::shortened;
use store_core::Read;
use store_objects::pairing::{
    self, DOCKER_SOCKET_KEY, ENGINE_LABEL, FORMER_ADDRESSES_LABEL, LOCAL_ADDRESSES_LABEL,
    MANAGER_KEY, PROBLEM_LABEL, SOCKET_ID_KEY, is_manager_process,
};
use store_objects::wire::{IndexEntry, Node, NodeDescription, NodeRole};
use store_objects::{Id, Orchestration, node};

use super::addresses::Advertised;

/// The number of former addresses that a manager remembers.
const FORMER_MAX: usize = 8;

/// What a manager says about the engine on its machine.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Claim {
    pub engine: Claimed,
    /// The addresses that this manager has advertised before, the latest first. The engine may still use one of them.
    pub former_addresses: Vec<IpAddr>,
    /// What is wrong with the engine.
    pub problem: Option<String>,
}

/// Which node the engine is.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Claimed {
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
    /// Returns the claim of a manager with an engine when it starts. `stored` is its node, which still has the previous address.
    pub fn at_start(advertised: &Advertised, stored: Option<&Node>) -> Self {
        let last = stored.and_then(|node| node.manager_status.as_ref()?.addr.parse().ok());
        let earlier = stored.and_then(|node| pairing::label(node, FORMER_ADDRESSES_LABEL));
        let earlier = earlier
            .into_iter()
            .flat_map(|list| list.split(','))
            .flat_map(str::parse);
        let former = last.as_ref().map(SocketAddr::ip).into_iter().chain(earlier);
        Self {
            engine: Claimed::Unchanged,
            former_addresses: former
                .filter(|ip| *ip != advertised.ip())
                .take(FORMER_MAX)
                .collect(),
            problem: None,
        }
    }

    /// Adds the claim to the description of a manager, whose node is `stored`. The engine reaches it at the `local` addresses.
    pub fn add_to(
        &self,
        description: &mut NodeDescription,
        stored: Option<&Node>,
        local: &[SocketAddr],
    ) {
        let labels = &mut description.engine.get_or_insert_default().labels;
        let old = |key| pairing::label(stored?, key).map(str::to_owned);
        let [node, socket, socket_id] = match self.engine.clone() {
            Claimed::NoEngine => return,
            Claimed::Unchanged => [ENGINE_LABEL, DOCKER_SOCKET_KEY, SOCKET_ID_KEY].map(old),
            Claimed::Engine {
                node,
                docker_socket,
                socket_id,
            } => [Some(node), docker_socket, Some(socket_id)],
        };
        for (key, value) in [
            (ENGINE_LABEL, node),
            (DOCKER_SOCKET_KEY, socket),
            (SOCKET_ID_KEY, socket_id),
            (LOCAL_ADDRESSES_LABEL, list(local)),
            (FORMER_ADDRESSES_LABEL, list(&self.former_addresses)),
            (PROBLEM_LABEL, self.problem.clone().map(shortened)),
        ] {
            labels.extend(value.map(|value| (key.to_owned(), value)));
        }
    }
}

/// Returns the value of a label that lists these items, if there are any.
fn list(items: &[impl ToString]) -> Option<String> {
    let texts: Vec<_> = items.iter().map(ToString::to_string).collect();
    Some(texts.join(",")).filter(|list| !list.is_empty())
}

/// Returns the engine that is paired with a manager. With an empty ID, returns all paired engines.
pub(super) fn paired_engines<'a>(
    state: &'a impl Read<Schema = Orchestration>,
    manager: &str,
) -> impl Iterator<Item = &'a Node> {
    let entry = IndexEntry {
        key: MANAGER_KEY.to_owned(),
        val: manager.to_owned(),
    };
    let engines: Vec<_> = state.find(node::BY_CUSTOM.prefix(&entry)).collect();
    engines.into_iter().map(|engine| &**engine)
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
    let mut wanted: BTreeMap<_, _> = paired_engines(state, "")
        .map(|engine| (&*engine.id, Pairing::default()))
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
        let label = |key| pairing::label(manager, key);
        if let Some(engine) = label(ENGINE_LABEL) {
            wanted.insert(
                engine,
                Pairing {
                    manager: Some(&manager.id),
                    docker_socket: label(DOCKER_SOCKET_KEY),
                    socket_id: label(SOCKET_ID_KEY),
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
