//! Stores whether nodes are up or down.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_core::{Query, Read as _, UpdateError, WriteTx};
use store_objects::pairing::is_manager_process;
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, NodeStatus, TaskState};
use store_objects::{Id, Orchestration, task};
use tokio::time::{Instant, sleep};

use super::Dispatcher;
use super::presence::Expired;
use crate::manager::background::write_each;
use crate::manager::bootstrap::cluster_object;
use crate::manager::orphans::orphan;

/// Heartbeat period if the cluster sets none.
const PERIOD_DEFAULT: Duration = Duration::from_secs(5);
/// How often to look for nodes that are silent.
const CHECK_EVERY: Duration = Duration::from_millis(500);

/// Texts of SwarmKit, stored with the state of a node.
const RESTARTED: &str = "Node moved to \"unknown\" state due to leadership change in cluster";
const SILENT: &str = "heartbeat failure";
const MISSING: &str = "heartbeat failure for node in \"unknown\" state";
const LOST: &str = "Node has been down for more than 24 hours";

impl Dispatcher {
    /// Returns the time between two heartbeats, as the cluster sets it.
    pub(super) fn period(&self) -> Duration {
        let view = self.shared.store.view();
        let period = cluster_object(&view).ok().and_then(|cluster| {
            let dispatcher = cluster.spec.as_ref()?.dispatcher.as_ref()?;
            Duration::try_from(dispatcher.heartbeat_period?).ok()
        });
        period
            .filter(|period| !period.is_zero())
            .unwrap_or(PERIOD_DEFAULT)
    }

    /// Marks nodes as UNKNOWN when the server starts, and as DOWN when they are silent, until the store accepts no more writes.
    pub(super) async fn track_nodes(&self) {
        let mut changes = self.begin();
        while write_each(&self.shared.store, &changes, |tx, change| {
            self.apply(tx, change)
        })
        .await
        {
            sleep(CHECK_EVERY).await;
            let expired = self.presences().expire(Instant::now());
            changes = expired
                .into_iter()
                .flat_map(|(node, what)| self.changes(node, what))
                .collect();
        }
    }

    /// Expects all nodes that were up to return, and returns their changes to UNKNOWN.
    fn begin(&self) -> Vec<Change> {
        let view = self.shared.store.view();
        let (period, now) = (self.period(), Instant::now());
        let mut unknown = Vec::new();
        // Managers run no engine that could open a session.
        let is_worker = |node: &&Arc<Node>| !is_manager_process(node);
        for node in view.find(Query::<Node>::all()).filter(is_worker) {
            let state = node.status.as_ref().map_or(0, |status| status.state);
            let is_down = state == i32::from(State::Down);
            self.presences().add(node.id.clone(), is_down, period, now);
            if !is_down {
                unknown.push(Change::State(node.id.clone(), State::Unknown, RESTARTED));
            }
        }
        unknown
    }

    /// Returns what to change for a node whose time has run out.
    fn changes(&self, node: String, what: Expired) -> Vec<Change> {
        match what {
            Expired::Silent => vec![Change::State(node, State::Down, SILENT)],
            Expired::Missing => vec![Change::State(node, State::Down, MISSING)],
            Expired::Lost => {
                let view = self.shared.store.view();
                let tasks = view.find(task::BY_NODE.eq(Id::new(&node)));
                let tasks = tasks.filter(|task| task::state(task) >= TaskState::Assigned.into());
                let orphan = |id: &String| Change::Orphan(node.clone(), id.clone());
                tasks.map(|task| orphan(&task.id)).collect()
            }
        }
    }

    /// Applies a change, unless the node has returned in the meantime.
    fn apply(
        &self,
        tx: &mut WriteTx<'_, Orchestration>,
        change: &Change,
    ) -> Result<(), UpdateError> {
        let (Change::State(node, ..) | Change::Orphan(node, _)) = change;
        if self.presences().is_connected(node) {
            return Ok(());
        }
        match change {
            Change::State(node, state, message) => set_state(tx, node, *state, message),
            Change::Orphan(_, task) => orphan(tx, task, SystemTime::now().into(), LOST),
        }
    }
}

/// A change of the stored state.
enum Change {
    /// The state of a node, with the reason.
    State(String, State, &'static str),
    /// A node is lost, and with it this task.
    Orphan(String, String),
}

/// Changes the state of a node, unless the node was deleted.
fn set_state(
    tx: &mut WriteTx<'_, Orchestration>,
    id: &str,
    state: State,
    message: &str,
) -> Result<(), UpdateError> {
    let Some(node) = tx.get::<Node>(Id::new(id)) else {
        return Ok(());
    };
    let status = node.status.clone().unwrap_or_default();
    if status.state == i32::from(state) {
        return Ok(());
    }
    let node = Node {
        status: Some(NodeStatus {
            state: state.into(),
            message: message.to_owned(),
            ..status
        }),
        ..Node::clone(node)
    };
    tx.update(node)?;
    Ok(())
}
