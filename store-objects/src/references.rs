//! The objects that the spec of a service refers to.

use crate::Annotated as _;
use crate::wire::task_spec::Runtime;
use crate::wire::{Config, Network, NetworkAttachmentConfig, Secret, ServiceSpec};

/// A secret, config or network that tasks need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Reference<'a> {
    /// The [kind](crate::Annotated::KIND) of the object.
    pub kind: &'static str,
    /// Its id.
    pub id: &'a str,
    /// Its name. For a network, the spec has only the id.
    pub name: &'a str,
}

/// Returns the secrets, configs and networks of a service.
pub fn all(spec: &ServiceSpec) -> impl Iterator<Item = Reference<'_>> {
    let (secrets, configs) = match spec.task.as_ref().and_then(|task| task.runtime.as_ref()) {
        Some(Runtime::Container(container)) => (&container.secrets[..], &container.configs[..]),
        _ => Default::default(),
    };
    let secrets = secrets
        .iter()
        .map(|secret| (Secret::KIND, &secret.secret_id, &secret.secret_name));
    let configs = configs
        .iter()
        .map(|config| (Config::KIND, &config.config_id, &config.config_name));
    let networks = networks(spec)
        .iter()
        .map(|network| (Network::KIND, &network.target, &network.target));
    secrets
        .chain(configs)
        .chain(networks)
        .map(|(kind, id, name)| Reference { kind, id, name })
}

/// Returns the networks of a service. If the spec of its tasks names none, its own deprecated list counts.
#[must_use]
pub fn networks(spec: &ServiceSpec) -> &[NetworkAttachmentConfig] {
    match &spec.task {
        Some(task) if !task.networks.is_empty() => &task.networks,
        _ => &spec.networks,
    }
}
