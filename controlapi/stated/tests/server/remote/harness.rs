//! A server with a remote port on a store in memory, and nodes that connect to it.

use std::process::Command;

use proposer::Loopback;
use stated::bootstrap;
use stated::server::{self, Limits, Listeners, Remote, bind};
use stated_testing::managers::Manager;
use stated_testing::worker::{Credentials, certify, connect};
use stated_testing::{Stated, command, create_config, until};
use store_core::{Query, Read as _, Store};
use store_objects::wire::node_spec::Availability;
use store_objects::wire::{Cluster, JoinTokens, Node, RootCa};
use store_objects::{Id, IdSource, Orchestration};
use tempfile::TempDir;
use tonic::Status;
use tonic::transport::Channel;

/// A running server.
pub(crate) struct Server {
    pub(crate) store: Store<Orchestration>,
    pub(crate) address: String,
    _directory: TempDir,
}

impl Server {
    pub(crate) fn start() -> Self {
        let store = Store::new(Loopback::new()).unwrap();
        bootstrap(&store, &IdSource::new()).unwrap();
        Self::serve(store)
    }

    /// Starts a server on a store. It runs as long as the test.
    pub(crate) fn serve(store: Store<Orchestration>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let (local, file) = bind(&directory.path().join("s")).unwrap();
        let remote = Remote::bind("127.0.0.1:0", None).unwrap();
        let address = remote.address().to_owned();
        let listeners = Listeners {
            remote: Some(remote),
            ..local.into()
        };
        let serving = server::serve(
            store.clone(),
            listeners,
            std::future::pending(),
            Limits::default(),
        );
        tokio::spawn(async move {
            serving.await.unwrap();
            drop(file);
        });
        Self {
            store,
            address,
            _directory: directory,
        }
    }

    pub(crate) fn cluster(&self) -> Cluster {
        let view = self.store.view();
        let cluster = view.find(Query::<Cluster>::all()).next().unwrap();
        Cluster::clone(cluster)
    }

    pub(crate) fn root(&self) -> RootCa {
        self.cluster().root_ca.unwrap()
    }

    pub(crate) fn tokens(&self) -> JoinTokens {
        self.root().join_tokens.unwrap()
    }

    pub(crate) fn node(&self, id: &str) -> Option<Node> {
        let view = self.store.view();
        view.get::<Node>(Id::new(id)).map(|node| Node::clone(node))
    }

    /// Changes the cluster as an administrator would.
    pub(crate) fn change_cluster(&self, change: impl Fn(&mut Cluster)) {
        self.store
            .update(|tx| {
                let mut cluster = Cluster::clone(tx.find(Query::all()).next().unwrap());
                change(&mut cluster);
                tx.update(cluster)
            })
            .unwrap();
    }

    /// Connects to the remote port, with or without a certificate.
    pub(crate) async fn connect(
        &self,
        credentials: Option<&Credentials>,
    ) -> Result<Channel, tonic::transport::Error> {
        connect(&self.address, &self.root().ca_cert, credentials).await
    }

    /// Requests a certificate with a token, and returns it with its key.
    pub(crate) async fn join(&self, token: &str) -> Result<Credentials, Status> {
        let channel = self.connect(None).await.unwrap();
        certify(channel, token, Availability::Drain).await
    }
}

/// Kills a manager's process, and starts it at the same address with other options.
pub(crate) fn restart(manager: &mut Manager, configure: impl FnOnce(&mut Command) -> &mut Command) {
    manager.kill();
    let socket = manager.server.socket().to_owned();
    let mut command = command(&manager.directory.path().join("state"), &socket);
    configure(command.args(["--listen-remote", manager.server.remote()]));
    manager.server = Stated::start_by(command, socket);
}

/// Waits until a write through this server succeeds. An election may be in progress.
pub(crate) async fn until_writable(server: &Stated) {
    let mut control = server.control().await;
    until("a write succeeds", async || {
        let request = create_config(&IdSource::new().next(), 1);
        control.create_config(request).await.is_ok()
    })
    .await;
}
