//! A worker and a patient client of a follower. Together they use every kind of its connections to the leader, and tolerate no failure.

use std::time::Duration;

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::log_broker_client::LogBrokerClient;
use controlapi_rpc::logs_client::LogsClient;
use stated::server::root_certificate;
use stated_testing::managers::{Manager, tokens};
use stated_testing::worker::{Credentials, Worker, certify, connect};
use stated_testing::{PATIENCE, create, create_config};
use store_objects::IdSource;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{
    ListenSubscriptionsRequest, LogContext, LogMessage, PublishLogsMessage, SubscribeLogsMessage,
    SubscriptionMessage,
};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Status, Streaming};

use super::{socket, subscription};

pub(super) struct Bystanders {
    node: String,
    worker: JoinHandle<Status>,
    broker: LogBrokerClient<Channel>,
    subscriptions: Streaming<SubscriptionMessage>,
    control: ControlClient<Channel>,
    logs: Logs,
}

/// Both ends of a stream of logs.
pub(super) struct Logs {
    id: String,
    node: String,
    published: mpsc::Sender<PublishLogsMessage>,
    received: Streaming<SubscribeLogsMessage>,
}

/// Returns the cluster's root certificate, and the certificate of a new worker.
pub(super) async fn join(manager: &Manager, availability: Availability) -> (Vec<u8>, Credentials) {
    let (address, token) = (manager.server.remote(), tokens(manager).await.worker);
    let root = root_certificate(address, &token).await.unwrap();
    let channel = connect(address, &root, None).await.unwrap();
    (root, certify(channel, &token, availability).await.unwrap())
}

impl Bystanders {
    pub(super) async fn start(follower: &Manager) -> Self {
        let (root, own) = join(follower, Availability::Active).await;
        let channel = connect(follower.server.remote(), &root, Some(&own)).await;
        let channel = channel.unwrap();
        let worker = Worker::open(DispatcherClient::new(channel.clone()), "patient", "");
        let worker = tokio::spawn(worker.await.unwrap().run());
        let mut control = follower.server.control().await;
        control.create_service(create("web")).await.unwrap();
        let mut broker = LogBrokerClient::new(channel);
        let listen = broker.listen_subscriptions(ListenSubscriptionsRequest {});
        let mut subscriptions = listen.await.unwrap().into_inner();
        Self {
            logs: Logs::open(follower, &own.node, &broker, &mut subscriptions).await,
            node: own.node,
            worker,
            broker,
            subscriptions,
            control,
        }
    }

    /// Returns the ID of the patient client's subscription.
    pub(super) fn subscription(&self) -> &str {
        &self.logs.id
    }

    /// Keeps working until a disturbance has ended, and once more after that.
    pub(super) async fn work_during(&mut self, disturbance: impl Future<Output = ()>) {
        let (ended, has_ended) = tokio::sync::watch::channel(false);
        let working = async {
            while !*has_ended.borrow() {
                self.work().await;
                let mut has_ended = has_ended.clone();
                let _ = timeout(Duration::from_millis(50), has_ended.changed()).await;
            }
        };
        let disturbing = async {
            disturbance.await;
            ended.send_replace(true);
        };
        tokio::join!(working, disturbing);
        self.work().await;
    }

    async fn work(&mut self) {
        let text = IdSource::new().next();
        let line = self.logs.line(text.clone().into_bytes());
        let working = async {
            let write = self.control.create_config(create_config(&text, 1));
            write.await.unwrap();
            self.logs.published.send(line.clone()).await.unwrap();
            let received = self.logs.received.message().await.unwrap();
            assert_eq!(received.unwrap().messages, line.messages);
        };
        tokio::select! {
            biased;
            end = &mut self.worker => panic!("the worker has lost its session: {end:?}"),
            worked = timeout(PATIENCE, working) => worked.unwrap(),
        }
    }

    /// Returns another stream of the worker's logs.
    pub(super) async fn more_logs(&mut self, follower: &Manager) -> Logs {
        Logs::open(follower, &self.node, &self.broker, &mut self.subscriptions).await
    }
}

impl Logs {
    async fn open(
        follower: &Manager,
        node: &str,
        broker: &LogBrokerClient<Channel>,
        subscriptions: &mut Streaming<SubscriptionMessage>,
    ) -> Self {
        let socket = socket(follower).initial_stream_window_size(1 << 16);
        let mut client = LogsClient::new(socket.connect().await.unwrap());
        let received = client.subscribe_logs(subscription(node, true)).await;
        let asked = timeout(PATIENCE, subscriptions.message()).await.unwrap();
        let (mut broker, (published, lines)) = (broker.clone(), mpsc::channel(1));
        tokio::spawn(async move { broker.publish_logs(ReceiverStream::new(lines)).await });
        Self {
            id: asked.unwrap().unwrap().id,
            node: node.to_owned(),
            published,
            received: received.unwrap().into_inner(),
        }
    }

    /// Publishes long lines that nobody reads. Returns true if one has waited this long, and false if the leader has ended the stream.
    pub(super) async fn flood(&self, patience: Duration) -> bool {
        let send = || self.published.send(self.line(vec![0; 60_000]));
        loop {
            match timeout(patience, send()).await {
                Ok(Ok(())) => {}
                ended => return ended.is_err(),
            }
        }
    }

    /// Reads the remaining logs, and returns why they have ended.
    pub(super) async fn status(mut self) -> Status {
        loop {
            match timeout(PATIENCE, self.received.message()).await.unwrap() {
                Ok(message) => assert!(message.is_some()),
                Err(status) => return status,
            }
        }
    }

    fn line(&self, data: Vec<u8>) -> PublishLogsMessage {
        let context = Some(LogContext {
            node_id: self.node.clone(),
            ..LogContext::default()
        });
        PublishLogsMessage {
            subscription_id: self.id.clone(),
            messages: vec![LogMessage {
                context,
                data,
                ..LogMessage::default()
            }],
            close: false,
        }
    }
}
