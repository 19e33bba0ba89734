//! Stores whether nodes are up or down.
//!
//! The tracker counts its own sleeps instead of reading a clock. So no time passes for the nodes while the process stands still or the
//! tracker waits for the store, and it does not matter what the clocks do meanwhile. A leader that is cut off stops the tracker.

use std::mem::replace;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use controlapi::internal::{cluster_object, orphan};
use stated_manager::background::write_each;
use store_core::{Query, Read as _, Snapshot, Store, UpdateError, WriteTx};
use store_objects::pairing::is_manager_process;
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, NodeRole, NodeStatus, TaskState};
use store_objects::{Id, Orchestration, node, task};
use tokio::time::{Instant, sleep};

use super::Dispatcher;
use super::presence::Expired;

/// Heartbeat period if the cluster sets none.
const PERIOD_DEFAULT: Duration = Duration::from_secs(5);
/// How often to look for nodes that are silent: four times in a heartbeat period, within these bounds.
const CHECK_EVERY_MIN: Duration = Duration::from_millis(10);
const CHECK_EVERY_MAX: Duration = Duration::from_millis(500);
/// A longer time between two checks is a pause. Engines drop their connection if an answer takes 5 s.
pub(super) const PAUSE_MIN: Duration = Duration::from_secs(3);

/// Texts of SwarmKit, stored with the state of a node.
const RESTARTED: &str = "Node moved to \"unknown\" state due to leadership change in cluster";
const SILENT: &str = "heartbeat failure";
const MISSING: &str = "heartbeat failure for node in \"unknown\" state";
const LOST: &str = "Node has been down for more than 24 hours";
const SEARCHING: &str = "the other managers were removed; waiting until the node finds this one";
/// A label in the description of an engine. It tells each leader that the engine needs more time, until a session replaces the description.
const SEARCHING_LABEL: &str = store_objects::internal::reserved::SEARCHING_LABEL;

/// Marks all engines that are up, so that they get more time to find the only manager of a forced new cluster.
///
/// # Errors
/// If the store rejects a node.
pub fn let_engines_search(tx: &mut WriteTx<'_, Orchestration>) -> Result<(), UpdateError> {
    let nodes = tx.find(Query::<Node>::all());
    let is_up = |node: &&Arc<Node>| {
        node.description.is_some() && !is_manager_process(node) && !is_down(node)
    };
    for node in nodes.filter(is_up).cloned().collect::<Vec<_>>() {
        let mut node = Node::clone(&node);
        let status = node.status.get_or_insert_default();
        status.set_state(State::Unknown);
        SEARCHING.clone_into(&mut status.message);
        let description = node.description.get_or_insert_default();
        let labels = &mut description.engine.get_or_insert_default().labels;
        labels.insert(SEARCHING_LABEL.to_owned(), String::new());
        tx.update(node)?;
    }
    Ok(())
}

fn is_searching(node: &Node) -> bool {
    let engine = node.description.as_ref().and_then(|it| it.engine.as_ref());
    engine.is_some_and(|engine| engine.labels.contains_key(SEARCHING_LABEL))
}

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
        let store = &self.shared.store;
        let (mut epoch, mut checked) = (store.view().epoch(), Moment::now(store));
        let mut reachable = 0;
        let unknown = |node| Change::State(node, State::Unknown, RESTARTED);
        let expected = self.expect_nodes(&store.view());
        let mut changes: Vec<_> = expected.into_iter().map(unknown).collect();
        while write_each(store, &changes, |tx, change| self.apply(tx, change)).await {
            for change in &changes {
                self.log(change);
            }
            let period = self.period();
            let interval = (period / 4).clamp(CHECK_EVERY_MIN, CHECK_EVERY_MAX);
            sleep(interval).await;
            let view = store.view();
            if replace(&mut epoch, view.epoch()) != view.epoch() {
                self.ask_again(&view);
            }
            let gap = replace(&mut checked, Moment::now(store)).until(&checked);
            let late_ms = gap.saturating_sub(interval).as_millis();
            tracing::trace!(late_ms, "looking for silent nodes");
            if gap >= PAUSE_MIN {
                tracing::warn!(
                    seconds = gap.as_secs(),
                    "this manager stood still, or its clock jumped forward; the time does not count against the nodes"
                );
                self.presences().paused(period);
            }
            let members = self.shared.cluster.members();
            let count = members
                .iter()
                .filter(|it| it.is_reachable == Some(true))
                .count();
            if count < replace(&mut reachable, count) {
                // Sessions through a lost manager end only when their heartbeats are missed.
                self.presences().doubt_connections();
            }
            let expired = self.presences().listened(interval);
            self.presences().listened_at = Some(checked.0);
            changes = expired
                .into_iter()
                .flat_map(|(node, what)| self.changes(node, what))
                .collect();
        }
    }

    /// Expects the nodes that are stored as up to open a session, and returns their IDs.
    fn expect_nodes(&self, view: &Snapshot<Orchestration>) -> Vec<String> {
        let period = self.period();
        let (mut expected, has_lost_managers) = (Vec::new(), self.has_lost_managers(view));
        // Managers run no engine that could open a session.
        let is_worker = |node: &&Arc<Node>| !is_manager_process(node);
        for node in view.find(Query::<Node>::all()).filter(is_worker) {
            self.presences().add(node.id.clone(), is_down(node), period);
            if !is_down(node) {
                expected.push(node.id.clone());
            }
            if has_lost_managers || is_searching(node) {
                self.presences().let_search(&node.id);
            }
        }
        expected
    }

    /// Whether the state has managers that are no members of the log. It comes from a backup then, and engines may know only those.
    fn has_lost_managers(&self, view: &Snapshot<Orchestration>) -> bool {
        let members = self.shared.cluster.members();
        let mut managers = view.find(node::BY_ROLE.eq(&NodeRole::Manager.into()));
        managers.any(|node| is_manager_process(node) && members.iter().all(|it| it.node != node.id))
    }

    /// Ends the sessions after a restore. The restored states of nodes and tasks are old, and a node reports them only in a new session.
    ///
    /// A node that the restore has removed keeps its session, in which it learns to stop its tasks.
    fn ask_again(&self, view: &Snapshot<Orchestration>) {
        tracing::info!("the state was restored; all nodes must connect and report again");
        self.presences().forget(view.epoch(), |node| {
            view.get::<Node>(Id::new(node)).is_some()
        });
        self.expect_nodes(view);
    }

    /// Logs a node that a change has marked as DOWN.
    fn log(&self, change: &Change) {
        let view = self.shared.store.view();
        if let Change::State(id, State::Down, reason) = change
            && let Some(node) = view.get::<Node>(Id::new(id)).filter(|node| is_down(node))
        {
            let hostname = node.description.as_ref().map(|known| &*known.hostname);
            tracing::warn!(node = id, hostname, "a node is DOWN: {reason}");
        }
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
            Change::Orphan(_, task) => orphan(tx, task, tx.now().into(), LOST),
        }
    }
}

/// A time on both clocks. The monotonic clock may stand still with a virtual machine, whose wall clock is corrected afterwards.
struct Moment(Instant, SystemTime);

impl Moment {
    fn now(store: &Store<Orchestration>) -> Self {
        Self(Instant::now(), store.now())
    }

    fn until(&self, later: &Self) -> Duration {
        let shown = later.1.duration_since(self.1).unwrap_or_default();
        shown.max(later.0 - self.0)
    }
}

pub(super) fn is_down(node: &Node) -> bool {
    let status = node.status.as_ref();
    status.is_some_and(|status| status.state() == State::Down)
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

#[cfg(test)]
mod tests {
    use proposer::Loopback;
    use stated_manager::cluster::Cluster;
    use stated_manager::node::new_manager;
    use stated_manager::shutdown::channel;
    use store_objects::pairing::PROGRAM;
    use store_objects::wire::Shared;
    use tokio::time::timeout;

    use super::*;

    /// Returns for how many seconds a leader waits for an engine that stays away, after a change of the state.
    async fn grace(change: impl Fn(&mut WriteTx<'_, Orchestration>)) -> u64 {
        let store = Store::<Orchestration>::new(Loopback::new()).unwrap();
        let prepare = |tx: &mut WriteTx<'_, Orchestration>| {
            let mut engine = Node {
                id: "engine".to_owned(),
                description: Some(Shared::default()),
                ..Node::default()
            };
            engine
                .status
                .get_or_insert_default()
                .set_state(State::Ready);
            tx.create(engine).map(|_| change(tx))
        };
        store.update(prepare).unwrap();
        let (_trigger, shutdown) = channel();
        let dispatcher = Dispatcher::new(store.clone(), Cluster::default(), shutdown);
        // The first leader ends early, which must not shorten the time.
        let _ = timeout(Duration::from_secs(1), dispatcher.clone().run()).await;
        tokio::spawn(dispatcher.run());
        let began = Instant::now();
        while !is_down(store.view().get::<Node>(Id::new("engine")).unwrap()) {
            sleep(Duration::from_millis(400)).await;
        }
        began.elapsed().as_secs()
    }

    /// Regression: after a forced new cluster, engines dialled lost managers for more than 30 s, and their healthy tasks were replaced.
    #[tokio::test(start_paused = true)]
    async fn engines_get_more_time_if_their_managers_are_lost() {
        assert_eq!(grace(|_| {}).await, 30);
        assert_eq!(grace(|tx| let_engines_search(tx).unwrap()).await, 180);
        let mut lost = new_manager("lost");
        let description = lost.description.get_or_insert_default();
        description.engine.get_or_insert_default().engine_version = format!("{PROGRAM}1");
        assert_eq!(
            grace(|tx| drop(tx.create(lost.clone()).unwrap())).await,
            180
        );
    }
}
