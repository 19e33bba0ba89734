//! Identifies the slots of a service, and finds their tasks.

use store_core::Query;
use store_objects::wire::Task;
use store_objects::wire::service_spec::Mode;
use store_objects::{Id, task};

/// Identifies a slot within its service.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SlotKey {
    /// The number of a replica.
    Number(u64),
    /// The id of a node, for services with one task per node.
    Node(String),
}

impl SlotKey {
    /// Returns the slot of a task.
    #[must_use]
    pub fn of(task: &Task, is_per_node: bool) -> Self {
        if is_per_node {
            Self::Node(task.node_id.clone())
        } else {
            Self::Number(task.slot)
        }
    }

    /// Returns a query for the tasks of the slot.
    #[must_use]
    pub fn tasks(&self, service: &str) -> Query<Task> {
        match self {
            Self::Number(slot) => task::BY_SLOT.eq(&task::Slot {
                service: service.to_owned(),
                slot: *slot,
            }),
            Self::Node(node) => {
                let on_node = task::BY_NODE.eq(Id::new(node));
                on_node.and(task::BY_SERVICE.eq(Id::new(service)))
            }
        }
    }
}

/// Whether a service has one task per node.
#[must_use]
pub const fn is_per_node(mode: Option<&Mode>) -> bool {
    matches!(mode, Some(Mode::Global(_) | Mode::GlobalJob(_)))
}
