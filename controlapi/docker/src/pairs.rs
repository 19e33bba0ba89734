//! Shows a manager and the engine beside it as one node, like a manager of Docker.
//!
//! The pair has the engine's ID, which tasks name, and the manager's role. The manager's ID finds it too.
//! A demotion does not separate them.

use store_objects::pairing::{ENGINE_LABEL, engine_problem, is_manager_process, manager_beside};
use store_objects::wire::Node;

use crate::control::Control;
use crate::error::Result;
use crate::lookup::{self, Listed as _, Selection};

/// The stored nodes behind one node of Docker's API.
pub(crate) struct Machine {
    pub(crate) node: Node,
    /// The manager, if `node` is the engine beside one.
    pub(crate) manager: Option<Node>,
}

impl Machine {
    pub(crate) async fn all(control: &Control) -> Result<Vec<Self>> {
        Ok(Self::group(
            Node::list(control, Selection::default()).await?,
        ))
    }

    /// Returns the one machine that an ID or a host name means.
    pub(crate) async fn find(control: &Control, text: &str) -> Result<Self> {
        let nodes: Vec<Node> = lookup::candidates(control, text).await?;
        let mut machines = if nodes.iter().any(is_manager_process) {
            Self::all(control).await?
        } else {
            // Clients look up each node of a service, so this must not list all workers.
            let with_engine = Selection {
                labels: [(ENGINE_LABEL.to_owned(), String::new())].into(),
                ..Selection::default()
            };
            let mut managers = Node::list(control, with_engine).await?;
            managers.retain(is_manager_process);
            Self::group([managers, nodes.clone()].concat())
        };
        machines.retain(|machine| nodes.iter().any(|node| machine.has(&node.id)));
        lookup::only(machines, "node", text)
    }

    fn group(nodes: Vec<Node>) -> Vec<Self> {
        let (mut managers, others): (Vec<_>, Vec<_>) =
            nodes.into_iter().partition(is_manager_process);
        let mut machines = Vec::new();
        for node in others {
            let manager = manager_beside(&node, &managers).cloned();
            managers.retain(|other| {
                manager
                    .as_ref()
                    .is_none_or(|manager| manager.id != other.id)
            });
            machines.push(Self { node, manager });
        }
        machines.extend(managers.into_iter().map(Self::single));
        machines
    }

    pub(crate) fn has(&self, id: &str) -> bool {
        self.node.id == id
            || self
                .manager
                .as_ref()
                .is_some_and(|manager| manager.id == id)
    }

    /// Returns what the manager has found wrong with its engine, also before the two are paired.
    pub(crate) fn engine_problem(&self) -> Option<String> {
        engine_problem(self.manager.as_ref().unwrap_or(&self.node)).map(str::to_owned)
    }

    /// Returns the node that clients see.
    pub(crate) fn shown(self) -> Node {
        let Self { mut node, manager } = self;
        if let Some(manager) = manager {
            node.role = manager.role;
            node.spec.get_or_insert_default().desired_role =
                manager.spec.unwrap_or_default().desired_role;
            node.manager_status = manager.manager_status;
        }
        node
    }

    const fn single(node: Node) -> Self {
        Self {
            node,
            manager: None,
        }
    }
}
