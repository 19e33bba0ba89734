//! The options for the traffic of overlay networks, named as in `docker swarm init`.

use std::ops::RangeInclusive;

use controlapi::internal::{Public as _, cluster_object};
use store_core::{Query, Read as _, Store};
use store_objects::wire::{Cluster, Node, NodeRole};
use store_objects::{Id, Orchestration};

use super::error::RunError;

/// The ports that Docker accepts.
pub(super) const PORTS: RangeInclusive<i64> = 1_024..=49_151;

#[derive(Clone, Debug, Default, clap::Args)]
pub(super) struct DataPath {
    /// UDP port for the traffic of overlay networks, from 1024 to 49151; fixed once a second node has joined. Default: 4789
    #[arg(long = "data-path-port", env = "STATED_DATA_PATH_PORT", value_name = "PORT", value_parser = clap::value_parser!(u32).range(PORTS))]
    pub(super) port: Option<u32>,

    /// IP address or interface on which the engine of `--engine` carries the traffic of overlay networks
    ///
    /// The engine takes it when it joins the cluster, and keeps it until it leaves. Default: the address that the engine advertises.
    #[arg(
        long = "data-path-addr",
        env = "STATED_DATA_PATH_ADDR",
        value_name = "IP|INTERFACE",
        value_parser = address
    )]
    pub(super) address: Option<String>,
}

impl DataPath {
    /// Stores the port, before an engine joins. An engine on another port could not reach the others.
    ///
    /// A manager that `joins` only warns of another port. It may have a vote by now, so its exit could cost the cluster its quorum.
    pub(super) fn store(&self, store: &Store<Orchestration>, joins: bool) -> Result<(), RunError> {
        let view = store.partial_view();
        let (Some(port), Ok(cluster)) = (self.port, cluster_object(&view)) else {
            return Ok(());
        };
        let stored = cluster.public().vxlanudp_port;
        if port == stored {
            return Ok(());
        }
        if joins {
            tracing::warn!("{}", RunError::DataPathPort(stored));
            return Ok(());
        }
        let mut nodes = view.find(Query::<Node>::all());
        let own = nodes.next();
        if nodes.next().is_some() || own.is_some_and(|node| node.role() != NodeRole::Manager) {
            return Err(RunError::DataPathPort(stored));
        }
        store
            .update(|tx| {
                if let Some(own) = own {
                    tx.modify::<Node>(Id::new(&own.id), |node| node.vxlanudp_port = port)?;
                }
                let set = |cluster: &mut Cluster| cluster.vxlanudp_port = port;
                Ok(tx.modify(Id::new(&cluster.id), set)?)
            })
            .map_err(RunError::Bootstrap)?;
        Ok(())
    }
}

/// Accepts an IP address, or what Linux accepts as the name of an interface. Only the engine knows whether it has that interface.
fn address(text: &str) -> Result<String, &'static str> {
    let is_interface = (1..16).contains(&text.len())
        && !text.contains(|letter: char| letter.is_whitespace() || ['/', ':'].contains(&letter));
    if is_interface || text.parse::<std::net::IpAddr>().is_ok() {
        Ok(text.to_owned())
    } else {
        Err("write an IP address without a port, or the name of an interface such as eth1")
    }
}
