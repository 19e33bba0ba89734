//! A server with simulated workers.

use std::ops::Deref;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use controlapi_rpc::dispatcher_client::DispatcherClient;
use controlapi_rpc::log_broker_client::LogBrokerClient;
use prost_types::Timestamp;
use stated::server::root_certificate;
use stated_testing::loopback::own_loopback;
use stated_testing::worker::{Worker, certify, connect};
use stated_testing::{Stated, until_blocking};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{ListenSubscriptionsRequest, LogContext, LogMessage, PublishLogsMessage};
use tokio::runtime::Runtime;
use tokio::task::JoinHandle;
use tokio::time::sleep;
use tonic::Status;
use tonic::transport::Channel;

use crate::statectl::Terminal;

pub(crate) struct Cluster {
    terminal: Terminal,
    pub(crate) runtime: Runtime,
}

/// A worker. It connects again after a restart of the server.
pub(crate) struct Machine {
    pub(crate) id: String,
    pub(crate) channel: Channel,
    /// The times of its log lines. `None` once it answers no more.
    pub(crate) log: Arc<Mutex<Option<Vec<i64>>>>,
    session: JoinHandle<()>,
}

impl Cluster {
    pub(crate) fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let address = own_loopback();
        let server = Stated::start_with(directory.path(), &[("STATED_LISTEN_REMOTE", &address)]);
        Self {
            terminal: Terminal { server, directory },
            runtime: Runtime::new().unwrap(),
        }
    }

    /// Needs Linux, where the server has an address of its own.
    pub(crate) fn restart(&mut self, settings: &[(&str, &str)]) {
        let Terminal { server, directory } = &mut self.terminal;
        server.kill();
        *server = Stated::start_with(
            directory.path(),
            &[&[("STATED_LISTEN_REMOTE", server.remote())], settings].concat(),
        );
    }

    pub(crate) fn join(&self, name: &'static str) -> Machine {
        let (address, token) = (
            self.server.remote(),
            self.ok("cluster join-token worker -q"),
        );
        let (id, channel) = self.runtime.block_on(async {
            let root = root_certificate(address, token.trim()).await.unwrap();
            let own = certify(
                connect(address, &root, None).await.unwrap(),
                token.trim(),
                Availability::Active,
            )
            .await
            .unwrap();
            (
                own.node.clone(),
                connect(address, &root, Some(&own)).await.unwrap(),
            )
        });
        let client = DispatcherClient::new(channel.clone());
        let session = self.runtime.spawn(async move {
            loop {
                if let Ok(worker) = Worker::open(client.clone(), name, "").await {
                    worker.run().await;
                }
                sleep(Duration::from_millis(200)).await;
            }
        });
        let log = Arc::new(Mutex::new(Some(Vec::new())));
        let (mut client, node, lines) = (
            LogBrokerClient::new(channel.clone()),
            id.clone(),
            Arc::clone(&log),
        );
        self.runtime.spawn(async move {
            loop {
                // Fails while the server restarts.
                let _ = publish(&mut client, &node, &lines).await;
                sleep(Duration::from_millis(200)).await;
            }
        });
        until_blocking("the node is ready", || {
            self.json(&format!("node inspect {id}"))["status"]["state"] == "READY"
        });
        Machine {
            id,
            channel,
            log,
            session,
        }
    }

    /// Runs a command that must fail with exit code 1 and this text.
    #[track_caller]
    pub(crate) fn ends_with(&self, words: &str, text: &str) {
        let ended = self.run(words);
        let error = ended.err.split_once("error: ").unwrap_or_default().1;
        assert!(
            ended.code == 1 && error.contains(text),
            "{words}: {ended:?}"
        );
    }

    /// Runs a command that must succeed and print this text.
    #[track_caller]
    pub(crate) fn shows(&self, words: &str, text: &str) {
        let ended = self.run(words);
        assert!(
            ended.code == 0 && (ended.out.contains(text) || ended.err.contains(text)),
            "{words}: {ended:?}"
        );
    }
}

impl Deref for Cluster {
    type Target = Terminal;

    fn deref(&self) -> &Terminal {
        &self.terminal
    }
}

impl Machine {
    /// Falls silent without closing its connection, like a machine that loses power.
    pub(crate) fn lose(&self) {
        self.session.abort();
        *self.log.lock().unwrap() = None;
    }
}

/// Answers each subscription with all lines.
async fn publish(
    client: &mut LogBrokerClient<Channel>,
    node: &str,
    log: &Mutex<Option<Vec<i64>>>,
) -> Result<(), Status> {
    let mut subscriptions = client
        .listen_subscriptions(ListenSubscriptionsRequest {})
        .await?
        .into_inner();
    while let Some(subscription) = subscriptions.message().await? {
        let Some(times) = log.lock().unwrap().clone().filter(|_| !subscription.close) else {
            continue;
        };
        let line = |seconds| LogMessage {
            context: Some(LogContext {
                node_id: node.to_owned(),
                task_id: node.to_owned(),
                ..LogContext::default()
            }),
            timestamp: Some(Timestamp { seconds, nanos: 0 }),
            data: format!("{seconds}\n").into_bytes(),
            ..LogMessage::default()
        };
        let parts = [
            (times.into_iter().map(line).collect(), false),
            (Vec::new(), true),
        ];
        let parts = parts.map(|(messages, close)| PublishLogsMessage {
            subscription_id: subscription.id.clone(),
            messages,
            close,
        });
        client.publish_logs(tokio_stream::iter(parts)).await?;
    }
    Ok(())
}
