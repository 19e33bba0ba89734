//! [`Manager`]: what the handlers cannot read from the store.

use std::future::ready;
use std::pin::Pin;

use store_objects::wire::Node;

/// The future that a method of [`Manager`] returns.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// What only a running manager of a cluster knows. The defaults suit a program that has no other managers and no Docker Engine.
pub trait Manager: Send + Sync + 'static {
    /// Corrects the status of managers before a client gets their nodes. Only a leader stores that status, so it is old while none leads.
    fn correct_managers(&self, nodes: &mut [Node]) {
        let _ = nodes;
    }

    /// Returns the id of the network with this name on the engine beside this manager. The cluster cannot use that name, too.
    fn local_network<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Option<String>> {
        let _ = name;
        Box::pin(ready(None))
    }

    /// Whether this manager leads, and sends its log to the manager with this node.
    fn replicates_to(&self, node: &str) -> bool {
        let _ = node;
        false
    }

    /// Whether the program encrypts its stored data with the managers' unlock key, as soon as the cluster has one.
    ///
    /// If not, `update_cluster` refuses to turn on `auto_lock_managers`.
    fn supports_autolock(&self) -> bool {
        false
    }

    /// Waits a moment for the leader to carry out a demotion. Returns false at once if nobody carries out demotions.
    fn wait_for_demotion(&self) -> BoxFuture<'_, bool> {
        Box::pin(ready(false))
    }
}

/// Has only the defaults.
pub(crate) struct NoManager;

impl Manager for NoManager {}
