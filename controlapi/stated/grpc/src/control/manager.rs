//! Tells the handlers of the control API what only this manager knows.

use std::path::PathBuf;
use std::time::Duration;

use controlapi::{BoxFuture, Manager};
use stated_manager::cluster::{Cluster, Leader};
use stated_manager::node::presence;
use store_objects::wire::Node;
use tokio::time::sleep;

/// Pause before a request looks again whether a demotion is complete.
const RETRY_AFTER: Duration = Duration::from_millis(50);

/// The manager that serves the API.
pub(super) struct ThisManager {
    pub(super) cluster: Cluster,
    /// The socket of the engine beside this manager.
    pub(super) engine: Option<PathBuf>,
}

impl Manager for ThisManager {
    /// Without a leader, nobody stores the state of the managers. Then shows them as this one sees them.
    fn correct_managers(&self, nodes: &mut [Node]) {
        let cluster = &self.cluster;
        if cluster.leader() != Leader::Unknown {
            return;
        }
        for manager in cluster.members() {
            let Some(node) = nodes.iter_mut().find(|node| node.id == manager.node) else {
                continue;
            };
            let (reachability, state) = presence(manager.is_in_contact);
            if let Some(status) = &mut node.manager_status {
                (status.leader, status.reachability) = (false, reachability.into());
            }
            let status = node.status.get_or_insert_default();
            status.state = state.into();
            status.message = format!("as manager {} sees it; there is no leader", cluster.node());
        }
    }

    fn local_network<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Option<String>> {
        Box::pin(async { controlapi_docker::local_network(self.engine.as_ref()?, name).await })
    }

    fn replicates_to(&self, node: &str) -> bool {
        let cluster = &self.cluster;
        cluster.members().iter().any(|member| member.node == node)
            && cluster.node() != node
            && cluster.leader() == Leader::Here
    }

    fn supports_autolock(&self) -> bool {
        true
    }

    fn wait_for_demotion(&self) -> BoxFuture<'_, bool> {
        Box::pin(async {
            sleep(RETRY_AFTER).await;
            true
        })
    }
}
