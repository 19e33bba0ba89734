//! The `docker.swarmkit.v1.LogBroker` service, which nodes call.

use std::sync::Arc;

use controlapi::{NodeRefusal, Refusal};
use controlapi_rpc::log_broker_server::LogBroker;
use controlapi_rules::Invalid;
use stated_manager::peer::Peer;
use stated_manager::shutdown::Shutdown;
use store_objects::wire::{
    ListenSubscriptionsRequest, PublishLogsMessage, PublishLogsResponse, SubscribeLogsMessage,
    SubscriptionMessage,
};
use tonic::{Request, Response, Status, Streaming};

use super::broker::Broker;
use crate::streams::{Messages, messages};

/// Maximum length of the IDs in a log message. Clients print them before each line.
const ID_BYTES_MAX: usize = 255;

/// Serves `docker.swarmkit.v1.LogBroker`.
#[derive(Debug)]
pub struct LogBrokerService {
    broker: Broker,
    shutdown: Shutdown,
}

impl LogBrokerService {
    pub const fn new(broker: Broker, shutdown: Shutdown) -> Self {
        Self { broker, shutdown }
    }

    async fn forward(
        &self,
        peer: &Peer,
        mut published: Streaming<PublishLogsMessage>,
        subscription: &mut Option<String>,
    ) -> Result<(), Status> {
        let node = &peer.identity.node;
        while let Some(PublishLogsMessage {
            subscription_id,
            messages,
            close,
        }) = published.message().await?
        {
            if subscription_id.is_empty() {
                return Err(Refusal::Required("missing subscription ID").into());
            }
            let id = subscription.get_or_insert_with(|| subscription_id.clone());
            if *id != subscription_id {
                return Err(Refusal::from(NodeRefusal::OtherSubscription).into());
            }
            let unknown = || Refusal::from(NodeRefusal::UnknownSubscription);
            let logs = self.broker.logs(id).ok_or_else(unknown)?;
            if close {
                self.broker.end(id, node, None);
                return Ok(());
            }
            // The subscriber would get frames of five bytes, and HTTP/2 closes a connection that has too many of them unread.
            if messages.is_empty() {
                continue;
            }
            let is_own = |context: &store_objects::wire::LogContext| context.node_id == *node;
            let mut contexts = messages.iter().map(|message| message.context.as_ref());
            if !contexts.all(|context| context.is_some_and(is_own)) {
                return Err(Refusal::from(NodeRefusal::LogElsewhere).into());
            }
            let mut contexts = messages
                .iter()
                .filter_map(|message| message.context.as_ref());
            if !contexts.all(|context| is_id(&context.task_id) && is_id(&context.service_id)) {
                let text = format!("IDs have at most {ID_BYTES_MAX} printable ASCII characters");
                return Err(Refusal::from(Invalid::argument(text).at("messages.context")).into());
            }
            let sent = logs.send(SubscribeLogsMessage { messages }).await;
            sent.map_err(|_| unknown())?;
        }
        Ok(())
    }
}

#[tonic::async_trait]
impl LogBroker for LogBrokerService {
    type ListenSubscriptionsStream = Messages<SubscriptionMessage>;

    /// Returns the subscriptions to logs of the node that calls.
    async fn listen_subscriptions(
        &self,
        request: Request<ListenSubscriptionsRequest>,
    ) -> Result<Response<Self::ListenSubscriptionsStream>, Status> {
        let peer = Peer::of(&request).map_err(Refusal::from)?;
        let (stream, mut subscriptions) = self.broker.listen(&peer.identity.node);
        let listener = Listener {
            broker: self.broker.clone(),
            peer,
            stream,
        };
        let shutdown = self.shutdown.clone();
        Ok(messages(|sender| async move {
            let _listener = listener;
            loop {
                tokio::select! {
                    subscription = subscriptions.recv() => match subscription {
                        // Fails if the node has disconnected, which drops this future.
                        Some(subscription) => drop(sender.send(subscription).await),
                        // The node has opened another stream.
                        None => return NodeRefusal::SessionInvalid.into(),
                    },
                    () = shutdown.begun() => return NodeRefusal::MustDisconnect.into(),
                }
            }
        }))
    }

    /// Forwards logs to the client that has subscribed to them.
    ///
    /// - `InvalidArgument`: a message names no subscription, or another one than the first message; its context has a malformed ID.
    /// - `NotFound`: the subscription has ended.
    /// - `PermissionDenied`: a message is from another node.
    async fn publish_logs(
        &self,
        request: Request<Streaming<PublishLogsMessage>>,
    ) -> Result<Response<PublishLogsResponse>, Status> {
        let peer = Peer::of(&request).map_err(Refusal::from)?;
        let mut subscription = None;
        let result = self
            .forward(&peer, request.into_inner(), &mut subscription)
            .await;
        if let Some(id) = subscription {
            // Has no effect if the node has said that it has sent everything.
            let problem = Some("disconnected unexpectedly");
            self.broker.end(&id, &peer.identity.node, problem);
        }
        result.map(|()| Response::new(PublishLogsResponse {}))
    }
}

fn is_id(text: &str) -> bool {
    text.len() <= ID_BYTES_MAX && text.bytes().all(|byte| byte.is_ascii_graphic())
}

/// A node that listens. Dropping it removes the node.
struct Listener {
    broker: Broker,
    peer: Arc<Peer>,
    stream: u64,
}

impl Drop for Listener {
    fn drop(&mut self) {
        self.broker.leave(&self.peer.identity.node, self.stream);
    }
}
