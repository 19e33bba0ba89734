//! The managers of a cluster, ours or Docker's, as a client sees them.

use std::path::Path;

use controlapi_rpc::control_client::ControlClient;
use stated::server::root_certificate;
use stated_testing::managers::{Host, Manager, are_complete, tokens};
use stated_testing::network::Network;
use stated_testing::usage::Usage;
use stated_testing::worker::{Credentials, certify, connect};
use stated_testing::{stated, until};
use store_objects::wire::node_spec::Availability;
use tonic::transport::Channel;

use crate::dockerd::Dockerd;

/// The name of Docker's manager in the results.
pub(crate) const DOCKER: &str = "Docker";

/// Where managers run. By default on the loopback interface, where several clusters have room.
#[derive(Default)]
pub(crate) struct Site {
    /// `None` without root. Our managers then use the loopback interface.
    network: Option<Network>,
    has_docker: bool,
}

impl Site {
    /// Makes a network if possible, and moves this thread there.
    pub(crate) fn enter(wants_docker: bool) -> Self {
        let network = Network::new();
        #[cfg(target_os = "linux")]
        network.iter().for_each(Network::enter);
        let has_docker = wants_docker && network.is_some() && Dockerd::is_installed();
        if wants_docker && !has_docker {
            println!("Docker's manager is skipped: it needs root, `dockerd` and `ip`");
        }
        Self {
            network,
            has_docker,
        }
    }

    /// Starts managers of ours. The first one leads.
    pub(crate) async fn ours(&self, count: usize) -> Swarm<Manager> {
        self.running(stated(), count).await
    }

    /// Like [`Self::ours`], with any build of `stated`.
    pub(crate) async fn running(&self, program: &Path, count: usize) -> Swarm<Manager> {
        let host = |number| {
            self.network
                .as_ref()
                .map_or(Host::Here, |network| network.host(number))
        };
        let mut managers = vec![Manager::running(program, host(0), None)];
        let tokens = tokens(&managers[0]).await;
        for number in 1..count {
            managers.push(Manager::running(
                program,
                host(number),
                Some((&managers[0], &tokens.manager)),
            ));
        }
        until("all have a vote", async || {
            managers[0]
                .nodes()
                .await
                .is_ok_and(|nodes| are_complete(&nodes, count))
        })
        .await;
        let addresses = managers
            .iter()
            .map(|manager| manager.server.remote().to_owned());
        Swarm {
            access: Access::new(addresses.collect(), &tokens.manager, tokens.worker).await,
            first: managers[0].server.usage(),
            managers,
        }
    }

    /// Starts managers of Docker, if that is possible. The first one leads.
    pub(crate) async fn docker(&self, count: usize) -> Option<Swarm<Dockerd>> {
        let network = self.network.as_ref().filter(|_| self.has_docker)?;
        let mut managers = Vec::new();
        for number in 0..count {
            managers.push(Dockerd::start(network, number, managers.first()).await);
        }
        let addresses = managers.iter().map(|manager| manager.address.clone());
        Some(Swarm {
            access: Access::new(
                addresses.collect(),
                &managers[0].token("Manager"),
                managers[0].token("Worker"),
            )
            .await,
            first: managers[0].usage(),
            managers,
        })
    }
}

/// Running managers. Dropping them ends them.
pub(crate) struct Swarm<M> {
    pub(crate) access: Access,
    /// The process of the first manager.
    pub(crate) first: Usage,
    pub(crate) managers: Vec<M>,
}

/// What clients need to reach the managers.
#[derive(Clone)]
pub(crate) struct Access {
    pub(crate) addresses: Vec<String>,
    pub(crate) root: Vec<u8>,
    pub(crate) worker_token: String,
    operator: Credentials,
}

impl Access {
    async fn new(addresses: Vec<String>, manager_token: &str, worker_token: String) -> Self {
        let root = root_certificate(&addresses[0], manager_token)
            .await
            .unwrap();
        let channel = connect(&addresses[0], &root, None).await.unwrap();
        Self {
            operator: certify(channel, manager_token, Availability::Drain)
                .await
                .unwrap(),
            addresses,
            root,
            worker_token,
        }
    }

    /// Connects to a manager as an operator.
    pub(crate) async fn control(&self, manager: usize) -> Control {
        let channel = connect(&self.addresses[manager], &self.root, Some(&self.operator)).await;
        ControlClient::new(channel.unwrap()).max_decoding_message_size(usize::MAX)
    }
}

pub(crate) type Control = ControlClient<Channel>;
