//! Services: what to run, and how many times.
//!
//! The indexes contain only the current spec, not the previous one.

use store_core::plumbing::Indexes;
use store_core::{Index, Key, KeyBuf, Object};

use super::{ById, extract, runtime};
use crate::wire::port_config::PublishMode;
use crate::wire::{
    Config, IndexEntry, Network, PortConfig, Secret, Service, ServiceSpec, TaskSpec,
};
use crate::{FoldedName, Id, references};

/// The id.
pub const BY_ID: ById<Service> = ById::NEW;

/// The name in the spec; unique.
pub const BY_NAME: Index<Service, FoldedName> = Index::unique("name", extract::name);

/// Each custom index entry of the spec.
pub const BY_CUSTOM: Index<Service, IndexEntry> = Index::non_unique("custom", extract::custom);

/// The runtime of the service's tasks: `attachment`, `container`, or the kind of a generic runtime in lower case.
///
/// Queries are case-sensitive, so use lower case.
pub const BY_RUNTIME: Index<Service, str> = Index::non_unique("runtime", |service, keys| {
    runtime::runtime(task(service), keys);
});

/// Each network that the tasks are attached to. If the task spec lists none, the service's own deprecated list counts.
pub const BY_NETWORK: Index<Service, Id<Network>> =
    Index::non_unique("network", |service, keys| {
        let spec = service.spec.as_deref();
        runtime::networks(spec.map_or_default(references::networks), keys);
    });

/// Each secret that the tasks' container uses.
pub const BY_SECRET: Index<Service, Id<Secret>> = Index::non_unique("secret", |service, keys| {
    runtime::secrets(task(service), keys);
});

/// Each config that the tasks' container uses.
pub const BY_CONFIG: Index<Service, Id<Config>> = Index::non_unique("config", |service, keys| {
    runtime::configs(task(service), keys);
});

/// Each of the [`published_ports`]. Not unique, because services may share a port in host mode.
pub const BY_PUBLISHED_PORT: Index<Service, PublishedPort> =
    Index::non_unique("publishedport", |service, keys| {
        published_ports(service).for_each(|port| keys.push(&PublishedPort::of(port)));
    });

/// `true` for a service that [`needs_ingress`]. Other services are not in the index.
pub const BY_INGRESS: Index<Service, bool> = Index::non_unique("ingress", |service, keys| {
    if service.spec.as_deref().is_some_and(needs_ingress) {
        keys.push(&true);
    }
});

/// A published port of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct PublishedPort {
    /// The number of the publish mode; see [`PublishMode`].
    pub mode: i32,
    /// The number of the protocol; see [`Protocol`](crate::wire::port_config::Protocol).
    pub protocol: i32,
    /// The port on the nodes. SwarmKit accepts and stores numbers above 65535.
    pub port: u32,
}

impl PublishedPort {
    /// Returns the index key of a port.
    #[must_use]
    pub const fn of(port: &PortConfig) -> Self {
        Self {
            mode: port.publish_mode,
            protocol: port.protocol,
            port: port.published_port,
        }
    }
}

impl Key for PublishedPort {
    fn encode(&self, out: &mut KeyBuf) {
        (self.mode, self.protocol, self.port).encode(out);
    }
}

/// Returns the published ports of a service: first those in its spec, then those that were allocated.
///
/// Leaves out ports that have no number yet.
pub fn published_ports(service: &Service) -> impl Iterator<Item = &PortConfig> {
    let spec = service.spec.as_ref();
    let asked = spec.and_then(|spec| spec.endpoint.as_ref());
    let asked = asked.into_iter().flat_map(|endpoint| &endpoint.ports);
    let given = service.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
    asked.chain(given).filter(|port| port.published_port != 0)
}

/// Whether a spec publishes a port through the ingress network.
#[must_use]
pub fn needs_ingress(spec: &ServiceSpec) -> bool {
    let mut ports = spec.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
    ports.any(|port| port.publish_mode == i32::from(PublishMode::Ingress))
}

impl Object for Service {
    type Key = Id<Self>;

    fn indexes(list: &mut Indexes<Self>) {
        list.add(BY_NAME)
            .add(BY_CUSTOM)
            .add(BY_RUNTIME)
            .add(BY_NETWORK)
            .add(BY_SECRET)
            .add(BY_CONFIG)
            .add(BY_PUBLISHED_PORT)
            .add(BY_INGRESS);
    }

    stored_as_message!();
}

encoded_as_message!(Service);

/// Returns the spec of the service's tasks.
fn task(service: &Service) -> Option<&TaskSpec> {
    service.spec.as_ref()?.task.as_deref()
}
