//! Several managers on one machine.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use controlapi_rpc::Freshness;
use controlapi_rpc::control_client::ControlClient;
use store_objects::wire::raft_member_status::Reachability;
use store_objects::wire::{
    JoinTokens, ListClustersRequest, ListNodesRequest, ListServicesRequest, Node,
};
use tempfile::TempDir;
use tonic::Status;

use crate::disk::Disk;
use crate::docker::Api;
use crate::hanging_disk::HangingDisk;
use crate::loopback::own_loopback;
use crate::server::{add_arguments, command_of, with_token};
use crate::{Stated, inside, socket_in, stated, until};

/// A manager that can be started again with the same command line.
#[derive(Debug)]
pub struct Manager {
    /// Holds the state and the socket.
    pub directory: TempDir,
    /// The program for the next start.
    pub program: PathBuf,
    host: Host,
    /// The options for the next start.
    pub arguments: Vec<String>,
    /// The process of the last start.
    pub server: Stated,
}

/// Where a manager runs.
#[derive(Clone, Debug)]
pub enum Host {
    /// On this machine.
    Here,
    /// On this machine, with its state on a small disk.
    OnDisk(Arc<Disk>),
    /// On this machine, with a disk that can hang, and with a port for metrics.
    Hanging(Arc<HangingDisk>),
    /// In a network namespace.
    Namespace {
        /// The name of the namespace.
        name: String,
        /// The address of the manager.
        ip: String,
    },
}

impl Manager {
    /// Starts a manager that founds a cluster, or joins another manager's cluster with a token.
    pub fn start(host: Host, join: Option<(&Manager, &str)>) -> Self {
        Self::running(stated(), host, join)
    }

    /// Like [`Self::start`], for a test without a failover. A busy machine or a slow disk must stall for seconds to change the leader.
    pub fn steady(host: Host, join: Option<(&Manager, &str)>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self::launch(
            stated(),
            host,
            join,
            directory,
            &["--election-timeout-ms=2000"],
        )
    }

    /// Like [`Self::start`], with any build of `stated`.
    pub fn running(program: &Path, host: Host, join: Option<(&Manager, &str)>) -> Self {
        Self::launch(program, host, join, tempfile::tempdir().unwrap(), &[])
    }

    /// Like [`Self::start`], with the socket of [`Self::api`].
    fn with_docker(host: Host, join: Option<(&Manager, &str)>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let socket = api_in(directory.path()).host();
        Self::launch(
            stated(),
            host,
            join,
            directory,
            &["--docker-socket", &socket],
        )
    }

    fn launch(
        program: &Path,
        host: Host,
        join: Option<(&Manager, &str)>,
        directory: TempDir,
        options: &[&str],
    ) -> Self {
        let address = match &host {
            // The system chooses a port, which stays the same after a restart.
            Host::Here | Host::OnDisk(_) | Host::Hanging(_) => own_loopback(),
            Host::Namespace { ip, .. } => format!("{ip}:2377"),
        };
        let mut arguments = vec!["--listen-remote".to_owned(), address];
        if let Some((manager, token)) = join {
            let address = manager.server.remote();
            arguments.extend(["--join", address, &with_token(token)].map(str::to_owned));
        }
        arguments.extend(options.iter().map(ToString::to_string));
        let server = run(program, &host, directory.path(), &arguments);
        server.remote().clone_into(&mut arguments[1]);
        Self {
            directory,
            program: program.to_owned(),
            host,
            arguments,
            server,
        }
    }

    /// Returns the Docker socket of a manager from [`start_with_docker`].
    pub fn api(&self) -> Api {
        api_in(self.directory.path())
    }

    /// Kills the server, and waits until it has ended.
    pub fn kill(&mut self) {
        self.server.kill();
    }

    /// Starts the server again, after it has ended.
    pub fn start_again(&mut self) {
        self.server = run(
            &self.program,
            &self.host,
            self.directory.path(),
            &self.arguments,
        );
    }

    /// Starts the server again at another address.
    pub fn move_to(&mut self, address: &str, join: Option<&str>) {
        let join = join.into_iter().flat_map(|other| ["--join", other]);
        let arguments = ["--listen-remote", address].into_iter().chain(join);
        self.arguments = arguments.map(str::to_owned).collect();
        self.start_again();
    }

    /// Waits until the server has ended, and returns what it has logged.
    pub fn log(&mut self) -> String {
        self.server.ended();
        self.server.logged()
    }

    /// Returns the nodes that this manager has.
    pub async fn nodes(&self) -> Result<Vec<Node>, Status> {
        let request = Freshness::Acknowledged.request(ListNodesRequest::default());
        let mut client = ControlClient::new(self.server.try_channel().await?);
        let nodes = client.list_nodes(request).await?;
        Ok(nodes.into_inner().nodes)
    }

    /// Returns the address of the leader, if this manager runs and knows it.
    pub async fn leader(&self) -> Option<String> {
        let nodes = self.nodes().await.ok()?.into_iter();
        let mut managers = nodes.filter_map(|node| node.manager_status);
        managers
            .find(|manager| manager.leader)
            .map(|leader| leader.addr)
    }

    /// Whether this manager has a service with this name.
    pub async fn has_service(&self, name: &str) -> bool {
        self.services().await.contains(name)
    }

    /// Returns the names of the services that this manager has.
    pub async fn services(&self) -> BTreeSet<String> {
        let mut control = self.server.control().await;
        let services = control
            .list_services(Freshness::Acknowledged.request(ListServicesRequest::default()))
            .await;
        let services = services.unwrap().into_inner().services;
        let names = services.iter().filter_map(|service| {
            let annotations = service.spec.as_ref()?.annotations.as_ref()?;
            Some(annotations.name.clone())
        });
        names.collect()
    }
}

fn api_in(directory: &Path) -> Api {
    Api(directory.join("api.sock"))
}

fn run(program: &Path, host: &Host, directory: &Path, arguments: &[String]) -> Stated {
    let socket = socket_in(directory);
    let mut command = command_of(program, &directory.join("state"), &socket);
    if let Host::Namespace { name, .. } = host {
        let mut enter = Command::new("ip");
        enter.args(["netns", "exec", name]);
        command = inside(enter, &command);
    }
    if let Host::OnDisk(disk) = host {
        command = disk.inside(&command_of(program, &disk.path("state"), &socket));
    }
    if let Host::Hanging(disk) = host {
        disk.attach(command.args(["--listen-metrics", "127.0.0.1:0"]));
    }
    add_arguments(&mut command, arguments);
    Stated::start_by(command, socket)
}

/// Starts three managers, and waits until all have a vote.
pub async fn start_three() -> [Manager; 3] {
    start_on([Host::Here, Host::Here, Host::Here]).await
}

/// Like [`start_three`], with [steady](Manager::steady) managers. The first one leads.
pub async fn start_steady() -> [Manager; 3] {
    start_by(Manager::steady, [Host::Here, Host::Here, Host::Here]).await
}

/// Starts managers on these hosts, and waits until all have a vote.
pub async fn start_on(hosts: [Host; 3]) -> [Manager; 3] {
    start_by(Manager::start, hosts).await
}

/// Like [`start_three`], with any build of `stated`.
pub async fn start_running(program: &Path) -> [Manager; 3] {
    let hosts = [Host::Here, Host::Here, Host::Here];
    start_by(|host, join| Manager::running(program, host, join), hosts).await
}

/// Like [`start_on`], and each manager serves Docker's API.
pub async fn start_with_docker(hosts: [Host; 3]) -> [Manager; 3] {
    start_by(Manager::with_docker, hosts).await
}

async fn start_by(
    start: impl Fn(Host, Option<(&Manager, &str)>) -> Manager,
    [first, second, third]: [Host; 3],
) -> [Manager; 3] {
    let first = start(first, None);
    let token = tokens(&first).await.manager;
    let second = start(second, Some((&first, &token)));
    let third = start(third, Some((&first, &token)));
    let managers = [first, second, third];
    // A follower learns of a commit after the leader, and a test may kill the leader at once.
    for manager in &managers {
        until("all have a vote", async || {
            let nodes = manager.nodes().await;
            nodes.is_ok_and(|nodes| are_complete(&nodes, 3))
        })
        .await;
    }
    managers
}

/// Returns the join tokens of a manager's cluster.
pub async fn tokens(manager: &Manager) -> JoinTokens {
    let mut control = manager.server.control().await;
    let clusters = control.list_clusters(ListClustersRequest::default()).await;
    let cluster = clusters.unwrap().into_inner().clusters.remove(0);
    cluster.root_ca.unwrap().join_tokens.unwrap()
}

/// Whether as many nodes are managers with a vote, and all of them answer the leader.
pub fn are_complete(nodes: &[Node], managers: usize) -> bool {
    let statuses = nodes.iter().filter_map(|node| node.manager_status.as_ref());
    let reachable = i32::from(Reachability::Reachable);
    let statuses: Vec<_> = statuses.collect();
    statuses.len() == managers
        && statuses
            .iter()
            .all(|status| status.reachability == reachable)
        && statuses.iter().filter(|status| status.leader).count() == 1
}
