//! The subscriptions of all clients, and the nodes that listen for them.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use store_objects::wire::{SubscribeLogsMessage, SubscriptionMessage};
use tokio::sync::{Notify, mpsc};

/// Subscriptions that wait until a node takes them. A node that takes none gets no more.
const WAITING_MAX: usize = 1_024;

/// Passes subscriptions to nodes, and logs to clients. Clones share one broker.
#[derive(Clone, Debug, Default)]
pub struct Broker {
    state: Arc<Mutex<State>>,
}

#[derive(Debug, Default)]
struct State {
    /// The nodes that listen, each with the number of its stream.
    nodes: HashMap<String, (u64, mpsc::Sender<SubscriptionMessage>)>,
    streams: u64,
    subscriptions: HashMap<String, Subscription>,
}

#[derive(Debug)]
struct Subscription {
    request: SubscriptionMessage,
    logs: mpsc::Sender<SubscribeLogsMessage>,
    /// The nodes that were asked and have not finished.
    open: BTreeSet<String>,
    /// The nodes that were asked.
    asked: BTreeSet<String>,
    /// Why logs are missing, by node or task.
    problems: BTreeMap<String, String>,
    changed: Arc<Notify>,
}

impl Broker {
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts a subscription. Returns a notification of changes.
    pub(super) fn subscribe(
        &self,
        request: SubscriptionMessage,
        logs: mpsc::Sender<SubscribeLogsMessage>,
        problems: BTreeMap<String, String>,
    ) -> Arc<Notify> {
        let changed = Arc::new(Notify::new());
        let subscription = Subscription {
            logs,
            open: BTreeSet::new(),
            asked: BTreeSet::new(),
            problems,
            changed: Arc::clone(&changed),
            request,
        };
        let id = subscription.request.id.clone();
        self.state().subscriptions.insert(id, subscription);
        changed
    }

    /// Asks nodes for logs, each once.
    pub(super) fn ask(&self, id: &str, nodes: impl IntoIterator<Item = String>) {
        let state = &mut *self.state();
        let Some(subscription) = state.subscriptions.get_mut(id) else {
            return;
        };
        for node in nodes {
            if subscription.asked.insert(node.clone()) {
                let listener = state.nodes.get(&node).map(|(_, listener)| listener);
                subscription.ask(&node, listener);
            }
        }
    }

    /// Stops waiting for the nodes that are gone. A machine that loses power closes no stream.
    pub(super) fn give_up(&self, id: &str, is_gone: impl Fn(&str) -> bool) {
        if let Some(subscription) = self.state().subscriptions.get_mut(id) {
            let gone: Vec<_> = subscription
                .open
                .iter()
                .filter(|node| is_gone(node))
                .cloned()
                .collect();
            for node in gone {
                subscription.end(&node, Some("is not available"));
            }
        }
    }

    /// Returns why logs are missing, if no node will send any more.
    pub(super) fn finished(&self, id: &str) -> Option<Vec<String>> {
        let state = self.state();
        let subscription = state.subscriptions.get(id)?;
        let problems = subscription.problems.values().cloned();
        subscription.open.is_empty().then(|| problems.collect())
    }

    /// Ends a subscription, and tells the nodes that still send.
    pub(super) fn unsubscribe(&self, id: &str) {
        let state = &mut *self.state();
        let Some(subscription) = state.subscriptions.remove(id) else {
            return;
        };
        let close = SubscriptionMessage {
            close: true,
            ..subscription.request
        };
        for node in &subscription.open {
            if let Some((_, node)) = state.nodes.get(node) {
                // Fails if the node has disconnected, or does not read.
                let _ = node.try_send(close.clone());
            }
        }
    }

    /// Adds a node that listens. Returns the number of its stream, and the subscriptions for it.
    pub(super) fn listen(&self, node: &str) -> (u64, mpsc::Receiver<SubscriptionMessage>) {
        let (sender, receiver) = mpsc::channel(WAITING_MAX);
        let state = &mut *self.state();
        state.streams += 1;
        for subscription in state.subscriptions.values_mut() {
            let options = subscription.request.options.as_ref();
            let follows = options.is_some_and(|options| options.follow);
            // The node may not have read what its previous stream contained. After a disconnect, it can only continue for clients
            // that follow.
            if subscription.open.contains(node) || follows && subscription.asked.contains(node) {
                subscription.ask(node, Some(&sender));
            }
        }
        let listener = (state.streams, sender);
        state.nodes.insert(node.to_owned(), listener);
        (state.streams, receiver)
    }

    /// Removes a node whose stream has ended, unless it has opened another one.
    pub(super) fn leave(&self, node: &str, stream: u64) {
        let state = &mut *self.state();
        if state
            .nodes
            .get(node)
            .is_none_or(|(current, _)| *current != stream)
        {
            return;
        }
        state.nodes.remove(node);
        for subscription in state.subscriptions.values_mut() {
            subscription.end(node, Some("disconnected unexpectedly"));
        }
    }

    /// Returns where to send the logs for a subscription.
    pub(super) fn logs(&self, id: &str) -> Option<mpsc::Sender<SubscribeLogsMessage>> {
        let state = self.state();
        let subscription = state.subscriptions.get(id);
        subscription.map(|subscription| subscription.logs.clone())
    }

    /// Records that a node has sent everything, or that it could not.
    pub(super) fn end(&self, id: &str, node: &str, problem: Option<&str>) {
        if let Some(subscription) = self.state().subscriptions.get_mut(id) {
            subscription.end(node, problem);
        }
    }
}

impl Subscription {
    /// Asks a node for logs, if it listens and reads.
    fn ask(&mut self, node: &str, listener: Option<&mpsc::Sender<SubscriptionMessage>>) {
        if listener.is_some_and(|node| node.try_send(self.request.clone()).is_ok()) {
            self.open.insert(node.to_owned());
            self.problems.remove(node);
        } else {
            self.open.remove(node);
            let problem = format!("node {node} is not available");
            self.problems.insert(node.to_owned(), problem);
            self.changed.notify_one();
        }
    }

    fn end(&mut self, node: &str, problem: Option<&str>) {
        if self.open.remove(node) {
            if let Some(problem) = problem {
                let problem = format!("node {node} {problem}");
                self.problems.insert(node.to_owned(), problem);
            }
            self.changed.notify_one();
        }
    }
}
