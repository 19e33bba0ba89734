//! Shows a manager and the engine beside it as one node, like a manager of Docker.
//!
//! The pair has the engine's ID, which tasks name, and the manager's role. The manager's ID finds it too.

use std::collections::BTreeMap;

use store_objects::pairing::manager_of;
use store_objects::wire::{Node, NodeRole};

use crate::control::Control;
use crate::error::Result;
use crate::lookup::{self, Listed as _, Selection};

/// The stored nodes behind one node of Docker's API.
pub(crate) struct Machine {
    pub(crate) node: Node,
    /// The manager, if `node` is a paired engine.
    pub(crate) manager: Option<Node>,
}

impl Machine {
    pub(crate) async fn all(control: &Control) -> Result<Vec<Self>> {
        let nodes = Node::list(control, Selection::default()).await?;
        let (mut engines, mut others) = (Vec::new(), BTreeMap::new());
        for node in nodes {
            if manager_of(&node).is_some() {
                engines.push(node);
            } else {
                others.insert(node.id.clone(), node);
            }
        }
        let mut machines = Vec::new();
        for node in engines {
            let manager = manager_of(&node).and_then(|id| others.remove(id));
            machines.push(Self { node, manager });
        }
        machines.extend(others.into_values().map(Self::single));
        Ok(machines)
    }

    /// Returns the one machine that an ID or a host name means.
    pub(crate) async fn find(control: &Control, text: &str) -> Result<Self> {
        let nodes: Vec<Node> = lookup::candidates(control, text).await?;
        let may_be_paired =
            |node: &Node| node.role() == NodeRole::Manager || manager_of(node).is_some();
        let machines = if nodes.iter().any(may_be_paired) {
            let mut all = Self::all(control).await?;
            all.retain(|machine| nodes.iter().any(|node| machine.has(&node.id)));
            all
        } else {
            nodes.into_iter().map(Self::single).collect()
        };
        lookup::only(machines, "node", text)
    }

    pub(crate) fn has(&self, id: &str) -> bool {
        self.node.id == id
            || self
                .manager
                .as_ref()
                .is_some_and(|manager| manager.id == id)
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
