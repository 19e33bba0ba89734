//! Work that must run once per cluster: on the leader.

use std::time::Duration;

use controlapi_rpc::blocking;
use futures_util::FutureExt as _;
use stated_manager::membership::Membership;
use stated_manager::{network_keys, revocations};
use store_core::Store;
use store_objects::{IdSource, Orchestration};
use store_service::while_leading;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::ca::sign_certificates;
use super::dispatcher::Dispatcher;

/// How often to check whether the control loops still run.
const CHECK_EVERY: Duration = Duration::from_secs(1);

/// What a server does while it leads.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Duties {
    /// Signs certificates, lets the members of the log follow the nodes, and looks after the nodes.
    Nodes,
    /// Also runs the control loops. A program that embeds the server starts them itself.
    NodesAndTasks,
}

/// Starts all work of the leader. Each duty is a task of its own, because a duty that writes blocks its task until the log is done.
pub fn start(
    tasks: &mut JoinSet<()>,
    store: &Store<Orchestration>,
    membership: &Membership,
    dispatcher: &Dispatcher,
    duties: Duties,
) {
    tasks.spawn(duty(store.clone(), store.clone(), sign_certificates).boxed());
    tasks.spawn(duty(store.clone(), membership.clone(), Membership::reconcile).boxed());
    tasks.spawn(duty(store.clone(), dispatcher.clone(), Dispatcher::run).boxed());
    tasks.spawn(duty(store.clone(), dispatcher.clone(), Dispatcher::write_reports).boxed());
    tasks.spawn(duty(store.clone(), store.clone(), network_keys::rotate).boxed());
    tasks.spawn(duty(store.clone(), store.clone(), revocations::keep_listed).boxed());
    if duties == Duties::NodesAndTasks {
        let both = (store.clone(), dispatcher.clone());
        tasks.spawn(duty(store.clone(), both, run_control_loops).boxed());
    }
}

/// Runs the control loops until the future is dropped.
///
/// # Panics
/// If the loops do, or no thread can be started for them.
async fn run_control_loops((store, dispatcher): (Store<Orchestration>, Dispatcher)) {
    let is_reported = move |task: &_| dispatcher.is_reported(task);
    let loops = orchestrator::start_with_reports(store, IdSource::new(), is_reported);
    let loops = ControlLoops(Some(loops.expect("the control loops need a thread")));
    while !loops.have_panicked() {
        sleep(CHECK_EVERY).await;
    }
    panic!("the control loops have panicked");
}

/// Does work whenever this manager leads, and drops its future when the manager no longer does.
async fn duty<T: Clone, W: Future<Output = ()>>(
    store: Store<Orchestration>,
    with: T,
    work: fn(T) -> W,
) {
    while_leading(&store, move |_| work(with.clone())).await;
}

/// Control loops whose end may take a moment: they wait until the log has their last changes.
struct ControlLoops(Option<orchestrator::Handle>);

impl ControlLoops {
    fn have_panicked(&self) -> bool {
        let loops = self.0.as_ref();
        loops.is_some_and(orchestrator::Handle::has_panicked)
    }
}

impl Drop for ControlLoops {
    fn drop(&mut self) {
        blocking(|| drop(self.0.take()));
    }
}
