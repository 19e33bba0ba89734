//! Logs of tasks: from the nodes through the server to a client.

use controlapi_rpc::log_broker_client::LogBrokerClient;
use controlapi_rpc::logs_client::LogsClient;
use stated_testing::PATIENCE;
use store_objects::Id;
use store_objects::wire::{
    ListenSubscriptionsRequest, LogContext, LogMessage, LogSelector, LogSubscriptionOptions,
    PublishLogsMessage, SubscribeLogsMessage, SubscribeLogsRequest, SubscriptionMessage, Task,
    TaskState,
};
use tokio::time::timeout;
use tonic::transport::Channel;
use tonic::{Code, Status, Streaming};

use super::dispatcher::{create, next, task};
use super::harness::Server;

/// A node that sends logs.
struct Node {
    id: String,
    client: LogBrokerClient<Channel>,
    subscriptions: Streaming<SubscriptionMessage>,
}

impl Node {
    async fn start(server: &Server) -> Self {
        let credentials = server.join(&server.tokens().worker).await.unwrap();
        let channel = server.connect(Some(&credentials)).await.unwrap();
        let mut client = LogBrokerClient::new(channel);
        let listen = client.listen_subscriptions(ListenSubscriptionsRequest {});
        Self {
            id: credentials.node,
            subscriptions: listen.await.unwrap().into_inner(),
            client,
        }
    }

    /// Sends a line for each text, then says that this was everything.
    async fn publish(&mut self, id: &str, node: &str, lines: &[&str]) -> Result<(), Status> {
        let message = |line: Option<&&str>| PublishLogsMessage {
            subscription_id: id.to_owned(),
            messages: line
                .map(|line| LogMessage {
                    context: Some(LogContext {
                        node_id: node.to_owned(),
                        ..LogContext::default()
                    }),
                    data: line.as_bytes().to_vec(),
                    ..LogMessage::default()
                })
                .into_iter()
                .collect(),
            close: line.is_none(),
        };
        let messages: Vec<_> = lines.iter().map(Some).chain([None]).map(message).collect();
        let stream = tokio_stream::iter(messages);
        self.client.publish_logs(stream).await.map(drop)
    }
}

fn running(id: &str, node: &str) -> Task {
    let mut task = task(id, node);
    task.status.as_mut().unwrap().state = TaskState::Running.into();
    task
}

async fn subscribe(
    server: &Server,
    tasks: &[&str],
    follow: bool,
) -> Result<Streaming<SubscribeLogsMessage>, Status> {
    let manager = server.join(&server.tokens().manager).await.unwrap();
    let mut client = LogsClient::new(server.connect(Some(&manager)).await.unwrap());
    let request = SubscribeLogsRequest {
        selector: Some(LogSelector {
            task_ids: tasks.iter().map(|&id| id.to_owned()).collect(),
            ..LogSelector::default()
        }),
        options: follow.then(|| LogSubscriptionOptions {
            follow,
            ..LogSubscriptionOptions::default()
        }),
    };
    client
        .subscribe_logs(request)
        .await
        .map(tonic::Response::into_inner)
}

fn text(message: &SubscribeLogsMessage) -> &[u8] {
    &message.messages[0].data
}

#[tokio::test]
async fn a_client_receives_the_logs_of_all_nodes_and_learns_what_is_missing() {
    let server = Server::start();
    let (mut one, mut two) = (Node::start(&server).await, Node::start(&server).await);
    create(&server, &running("t1", &one.id));
    create(&server, &running("t2", &two.id));
    let mut logs = subscribe(&server, &["t1", "t2"], false).await.unwrap();
    let subscription = next(&mut one.subscriptions).await;
    assert!(
        subscription.options.is_some(),
        "engines crash without options"
    );
    assert_eq!(next(&mut two.subscriptions).await, subscription);
    for node in [&mut one, &mut two] {
        let id = node.id.clone();
        let lines = node.publish(&subscription.id, &id, &["a", "b"]);
        lines.await.unwrap();
        assert_eq!(text(&next(&mut logs).await), b"a");
        assert_eq!(text(&next(&mut logs).await), b"b");
    }
    assert_eq!(logs.message().await.unwrap(), None, "the stream ends well");
    let error = one
        .publish(&subscription.id, "", &["late"])
        .await
        .unwrap_err();
    assert_eq!(
        (error.code(), error.message()),
        (Code::NotFound, "unknown subscription ID")
    );

    create(&server, &running("t3", "absent"));
    let mut logs = subscribe(&server, &["t3"], false).await.unwrap();
    let error = timeout(PATIENCE, logs.message())
        .await
        .unwrap()
        .unwrap_err();
    assert_eq!(error.code(), Code::Unknown);
    assert!(
        error
            .message()
            .ends_with("reasons: node absent is not available"),
        "{error}"
    );
    let error = subscribe(&server, &[], false).await.err().unwrap();
    assert_eq!(error.message(), "log selector must not be empty");
    let error = subscribe(&server, &["t1"; 1_001], false)
        .await
        .err()
        .unwrap();
    assert_eq!(error.code(), Code::InvalidArgument);
}

/// Regression: the status named every node, and its size closed the connection, also that of a follower.
#[tokio::test]
async fn the_list_of_missing_logs_fits_into_a_status() {
    let server = Server::start();
    let ids: Vec<_> = (0..100).map(|number| format!("t{number}")).collect();
    for id in &ids {
        create(&server, &running(id, &format!("{id:-<1000}")));
    }
    let ids: Vec<_> = ids.iter().map(String::as_str).collect();
    let mut logs = subscribe(&server, &ids, false).await.unwrap();
    let error = logs.message().await.unwrap_err();
    assert!(
        error.message().starts_with("warning: incomplete"),
        "{error}"
    );
}

#[tokio::test]
async fn a_client_that_follows_gets_logs_until_it_disconnects() {
    let server = Server::start();
    let mut node = Node::start(&server).await;
    let mut logs = subscribe(&server, &["t1"], true).await.unwrap();
    // The task starts later.
    create(&server, &running("t1", &node.id));
    let subscription = next(&mut node.subscriptions).await;
    assert!(!subscription.close);
    let error = node.publish(&subscription.id, "another", &["a"]).await;
    assert_eq!(error.unwrap_err().code(), Code::PermissionDenied);
    let id = node.id.clone();
    node.publish(&subscription.id, &id, &["b"]).await.unwrap();
    assert_eq!(text(&next(&mut logs).await), b"b");
}

/// Regression: if many tasks started at once, the logs ended.
#[tokio::test]
async fn a_client_that_follows_gets_the_logs_of_many_new_tasks() {
    let server = Server::start();
    let (mut node, mut last) = (Node::start(&server).await, Node::start(&server).await);
    let ids: Vec<_> = (0..5_000).map(|number| format!("t{number}")).collect();
    let selected = [&ids[0], &ids[4_999]].map(String::as_str);
    let _logs = subscribe(&server, &selected, true).await.unwrap();
    // The test has one thread, so the server cannot read the changes in between.
    create(&server, &running(&ids[0], &node.id));
    for _ in 0..5_000 {
        let stop = |task: &mut Task| task.node_id = String::new();
        let start = |task: &mut Task| task.node_id.clone_from(&node.id);
        let tasks = &server.store;
        tasks
            .update(|tx| tx.modify(Id::new(&ids[0]), stop).map(drop))
            .unwrap();
        tasks
            .update(|tx| tx.modify(Id::new(&ids[0]), start).map(drop))
            .unwrap();
    }
    create(&server, &running(&ids[4_999], &last.id));
    let subscription = next(&mut node.subscriptions).await;
    assert_eq!(next(&mut last.subscriptions).await, subscription);
}

/// Regression: the node had not read the subscription on its old stream, and the client waited forever.
#[tokio::test]
async fn a_node_that_listens_again_gets_its_open_subscriptions() {
    let server = Server::start();
    let mut node = Node::start(&server).await;
    create(&server, &running("t1", &node.id));
    let mut logs = subscribe(&server, &["t1"], false).await.unwrap();
    let subscription = next(&mut node.subscriptions).await;
    let listen = node
        .client
        .listen_subscriptions(ListenSubscriptionsRequest {});
    let mut subscriptions = listen.await.unwrap().into_inner();
    assert_eq!(next(&mut subscriptions).await, subscription);
    let id = node.id.clone();
    node.publish(&subscription.id, &id, &["a"]).await.unwrap();
    assert_eq!(text(&next(&mut logs).await), b"a");
}

#[tokio::test]
async fn a_stream_of_logs_belongs_to_one_subscription() {
    let server = Server::start();
    let mut node = Node::start(&server).await;
    create(&server, &running("t1", &node.id));
    let (one, two) = (
        subscribe(&server, &["t1"], true).await.unwrap(),
        subscribe(&server, &["t1"], true).await.unwrap(),
    );
    let messages = [
        next(&mut node.subscriptions).await,
        next(&mut node.subscriptions).await,
    ]
    .map(|subscription| PublishLogsMessage {
        subscription_id: subscription.id,
        ..PublishLogsMessage::default()
    });
    let error = node.client.publish_logs(tokio_stream::iter(messages)).await;
    let error = error.unwrap_err();
    assert_eq!(error.code(), Code::InvalidArgument);
    assert!(
        error.message().starts_with("different subscription IDs"),
        "{error}"
    );
    drop((one, two));
}

#[tokio::test]
async fn a_node_learns_that_a_client_has_disconnected() {
    let server = Server::start();
    let mut node = Node::start(&server).await;
    create(&server, &running("t1", &node.id));
    let logs = subscribe(&server, &["t1"], true).await.unwrap();
    let subscription = next(&mut node.subscriptions).await;
    drop(logs);
    let close = next(&mut node.subscriptions).await;
    assert_eq!((close.id, close.close), (subscription.id, true));
}
