//! The `docker.swarmkit.v1.Logs` service, which clients call.

use std::sync::Arc;

use store_core::{Change, Event, Store, Watch, WatchEnd};
use store_objects::wire::{SubscribeLogsMessage, SubscribeLogsRequest, SubscriptionMessage, Task};
use store_objects::{IdSource, Orchestration};
use tokio::sync::mpsc;
use tokio_stream::StreamExt as _;
use tonic::{Code, Request, Response, Status};

use super::broker::Broker;
use super::selection::Selector;
use crate::manager::shutdown::Shutdown;
use crate::refusal::NodeRefusal;
use crate::services::streams::{End, Messages, Sender, messages};
use control_rpc::logs_server::Logs;

/// Messages that wait for a client. Then the nodes wait.
const WAITING_MAX: usize = 16;

/// Serves `docker.swarmkit.v1.Logs`.
pub(crate) struct LogsService {
    store: Store<Orchestration>,
    broker: Broker,
    ids: IdSource,
    shutdown: Shutdown,
}

impl LogsService {
    pub(crate) fn new(store: Store<Orchestration>, broker: Broker, shutdown: Shutdown) -> Self {
        Self {
            store,
            broker,
            ids: IdSource::new(),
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
    /// - `Unknown`, at the end of the stream: some logs are missing, with the reasons.
    async fn subscribe_logs(
        &self,
        request: Request<SubscribeLogsRequest>,
    ) -> Result<Response<Self::SubscribeLogsStream>, Status> {
        let SubscribeLogsRequest { selector, options } = request.into_inner();
        let follow = options.as_ref().is_some_and(|options| options.follow);
        let wanted = selector.unwrap_or_default();
        let selector = Arc::new(Selector::new(&wanted, follow)?);
        let subscribed = Subscribed {
            id: self.ids.next(),
            broker: self.broker.clone(),
        };
        let request = SubscriptionMessage {
            id: subscribed.id.clone(),
            selector: Some(wanted),
            options,
            close: false,
        };
        let (store, shutdown) = (self.store.clone(), self.shutdown.clone());
        Ok(messages(|sender| async move {
            let forwarding = forward(&store, &subscribed, request, &selector, &sender);
            tokio::select! {
                end = forwarding => end,
                () = shutdown.begun() => NodeRefusal::MustDisconnect.into(),
            }
        }))
    }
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
    selector: &Arc<Selector>,
    client: &Sender<SubscribeLogsMessage>,
) -> End {
    let (sender, mut logs) = mpsc::channel(WAITING_MAX);
    let (view, tasks) = store.view_and_watch(new_tasks(selector));
    let mut tasks = tasks.into_stream();
    let selection = selector.select(&view);
    drop(view);
    let changed = broker.subscribe(request, sender, selection.problems);
    broker.ask(id, selection.nodes);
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
            event = tasks.next() => match event {
                Some(Ok(batch)) => {
                    let tasks = batch.iter().filter_map(Event::of::<Task>);
                    broker.ask(id, tasks.map(|task| task.object().node_id.clone()));
                }
                // Too many new tasks at once: look at all of them again.
                Some(Err(WatchEnd::Lagged { .. })) => {
                    let (view, again) = store.view_and_watch(new_tasks(selector));
                    tasks = again.into_stream();
                    broker.ask(id, selector.select(&view).nodes);
                }
                Some(Err(_)) | None => return NodeRefusal::MustDisconnect.into(),
            },
        }
    }
}

/// Returns a watch of the selected tasks that nodes get from now on. Matches nothing if the client does not follow.
fn new_tasks(selector: &Arc<Selector>) -> Watch<Orchestration> {
    let selector = Arc::clone(selector);
    Watch::table::<Task>().filter(move |event| {
        selector.follow
            && event
                .of::<Task>()
                .is_some_and(|change| is_new_on_node(&change) && selector.selects(change.object()))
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
        format!(
            "warning: incomplete log stream. some logs could not be retrieved for the following reasons: {problems}"
        ),
    ))
}
