//! The `docker.swarmkit.v1.Logs` service, which clients call.

use std::time::Duration;

use controlapi::internal::shortened;
use controlapi_rpc::logs_server::Logs;
use stated_manager::cluster::{Cluster, Leader};
use stated_manager::shutdown::Shutdown;
use store_core::{Change, Event, Followed, Read as _, Snapshot, Store, Watch};
use store_objects::wire::node_status::State;
use store_objects::wire::{
    Node, SubscribeLogsMessage, SubscribeLogsRequest, SubscriptionMessage, Task,
};
use store_objects::{Id, IdSource, Orchestration};
use tokio::sync::mpsc;
use tokio::time::interval;
use tonic::{Code, Request, Response, Status};

use super::broker::Broker;
use super::selection::Selector;
use crate::streams::{End, Messages, Sender, messages};

/// Messages that wait for a client. Then the nodes wait.
const WAITING_MAX: usize = 16;
/// How often to look whether the nodes that still have to answer are up.
const CHECK_NODES_EVERY: Duration = Duration::from_secs(1);

/// Serves `docker.swarmkit.v1.Logs`.
pub struct LogsService {
    store: Store<Orchestration>,
    broker: Broker,
    ids: IdSource,
    cluster: Cluster,
    shutdown: Shutdown,
}

impl LogsService {
    pub fn new(
        store: Store<Orchestration>,
        broker: Broker,
        cluster: Cluster,
        shutdown: Shutdown,
    ) -> Self {
        Self {
            store,
            broker,
            ids: IdSource::new(),
            cluster,
            shutdown,
        }
    }
}

#[tonic::async_trait]
impl Logs for LogsService {
    type SubscribeLogsStream = Messages<SubscribeLogsMessage>;

    /// Returns the logs of the selected tasks.
    ///
    /// - `InvalidArgument`: the selector has no ids, or too many.
    /// - `Unavailable`: the manager stops, or no longer leads.
    /// - `Unknown`, at the end of the stream: some logs are missing, with the reasons.
    async fn subscribe_logs(
        &self,
        request: Request<SubscribeLogsRequest>,
    ) -> Result<Response<Self::SubscribeLogsStream>, Status> {
        let SubscribeLogsRequest { selector, options } = request.into_inner();
        let follow = options.as_ref().is_some_and(|options| options.follow);
        let wanted = selector.unwrap_or_default();
        let selector = Selector::new(&wanted, follow)?;
        let subscribed = Subscribed {
            id: self.ids.next(),
            broker: self.broker.clone(),
        };
        let request = SubscriptionMessage {
            id: subscribed.id.clone(),
            selector: Some(wanted),
            // Docker Engines crash without options.
            options: Some(options.unwrap_or_default()),
            close: false,
        };
        let (store, cluster, shutdown) = (
            self.store.clone(),
            self.cluster.clone(),
            self.shutdown.clone(),
        );
        Ok(messages(|sender| async move {
            let forwarding = forward(&store, &subscribed, request, &selector, &sender);
            tokio::select! {
                end = forwarding => end,
                () = shutdown.begun() => interrupted(),
                () = stops_leading(cluster) => interrupted(),
            }
        }))
    }
}

/// Waits until this manager no longer leads. The nodes then send their logs to another one.
async fn stops_leading(mut cluster: Cluster) {
    while cluster.leader() == Leader::Here {
        cluster.changed().await;
    }
}

fn interrupted() -> End {
    End::Failed(Status::unavailable(
        "the logs were interrupted, because the manager stops or no longer leads; subscribe again",
    ))
}

/// A subscription. Dropping it tells the nodes to stop.
struct Subscribed {
    id: String,
    broker: Broker,
}

impl Drop for Subscribed {
    fn drop(&mut self) {
        self.broker.unsubscribe(&self.id);
    }
}

/// Sends logs to a client until there are no more, and returns how the stream ends.
async fn forward(
    store: &Store<Orchestration>,
    Subscribed { id, broker }: &Subscribed,
    request: SubscriptionMessage,
    selector: &Selector,
    client: &Sender<SubscribeLogsMessage>,
) -> End {
    let (sender, mut logs) = mpsc::channel(WAITING_MAX);
    let mut tasks = store.follow(new_tasks(selector)).skipping_ahead();
    let Ok(Followed::Snapshot(view)) = tasks.recv_async().await else {
        return interrupted();
    };
    let selection = selector.select(&view);
    drop(view);
    let changed = broker.subscribe(request, sender, selection.problems);
    broker.ask(id, selection.nodes);
    let mut check = interval(CHECK_NODES_EVERY);
    loop {
        if !selector.follow
            && let Some(problems) = broker.finished(id)
        {
            // The nodes have sent everything. Some of it may still wait here.
            while let Ok(message) = logs.try_recv() {
                let _ = client.send(message).await;
            }
            return end(&problems);
        }
        tokio::select! {
            Some(message) = logs.recv() => {
                // Fails if the client has disconnected, which drops this future.
                let _ = client.send(message).await;
            }
            () = changed.notified() => {}
            _ = check.tick(), if !selector.follow => {
                let view = store.view();
                broker.give_up(id, |node| is_gone(&view, node));
            }
            event = tasks.recv_async() => match event {
                Ok(Followed::Changes(batch)) => {
                    let tasks = batch.iter().filter_map(Event::of::<Task>);
                    broker.ask(id, tasks.map(|task| task.object().node_id.clone()));
                }
                // Too many new tasks at once: look at all of them again.
                Ok(Followed::Snapshot(view)) => broker.ask(id, selector.select(&view).nodes),
                Err(_) => return interrupted(),
            },
        }
    }
}

/// Whether a node is down or was removed.
fn is_gone(view: &Snapshot<Orchestration>, id: &str) -> bool {
    view.get::<Node>(Id::new(id)).is_none_or(|node| {
        node.status
            .as_ref()
            .is_some_and(|status| status.state() == State::Down)
    })
}

/// Returns a watch of the selected tasks that nodes get from now on. Matches nothing if the client does not follow.
fn new_tasks(selector: &Selector) -> Watch<Orchestration> {
    let selected = selector.follow.then(|| Watch::query(selector.query()));
    Watch::any_of(selected).filter(|event| {
        event
            .of::<Task>()
            .is_some_and(|change| is_new_on_node(&change))
    })
}

/// Whether a change assigns a task to a node.
fn is_new_on_node(change: &Change<'_, Task>) -> bool {
    match change {
        Change::Created(task) => !task.node_id.is_empty(),
        Change::Updated { old, new } => {
            !new.node_id.is_empty() && old.is_none_or(|old| old.node_id != new.node_id)
        }
        Change::Deleted(_) => false,
    }
}

/// Returns how a stream ends: well, or with SwarmKit's text about the logs that are missing.
fn end(problems: &[String]) -> End {
    if problems.is_empty() {
        return End::Complete;
    }
    let problems = problems.join(", ");
    End::Failed(Status::new(
        Code::Unknown,
        shortened(format!(
            "warning: incomplete log stream. some logs could not be retrieved for the following reasons: {problems}"
        )),
    ))
}
