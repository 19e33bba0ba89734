//! Checks a service's spec against the state.

use controlapi_rules::{self as validate, Invalid};
use store_core::{Query, Read};
use store_objects::service::PublishedPort;
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{
    Config, ContainerSpec, Network, Secret, Service, ServiceSpec, task_spec,
};
use store_objects::{Annotated, Id, Orchestration, network, references, service};

use crate::refusal::Refusal;

/// Returns an error if a service attaches to the ingress network explicitly. Ignores networks that do not exist, and those
/// in the deprecated list.
pub(super) fn attachment(
    state: &impl Read<Schema = Orchestration>,
    spec: &ServiceSpec,
) -> Result<(), Refusal> {
    let asked = spec.task.iter().flat_map(|task| &task.networks);
    for network in asked.filter_map(|attachment| state.get::<Network>(Id::new(&attachment.target)))
    {
        if network::is_ingress(network) {
            let (id, name) = (network.id.clone(), network.name().to_owned());
            return Err(Refusal::IngressAttachment { name, id });
        }
    }
    Ok(())
}

/// Returns an error if another service publishes one of the ports. Two services may share a port only if both publish it
/// in host mode: the scheduler then places their tasks on different nodes. `own` is the id of the service to update.
///
/// If several services conflict, the error names the first by id.
pub(super) fn ports(
    state: &impl Read<Schema = Orchestration>,
    spec: &ServiceSpec,
    own: Option<&str>,
) -> Result<(), Refusal> {
    let [ingress, host] = [PublishMode::Ingress, PublishMode::Host].map(i32::from);
    let wanted = spec.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
    let wanted = wanted.filter(|port| port.published_port != 0);
    let colliding = wanted.flat_map(|port| {
        let modes = match port.publish_mode {
            mode if mode == ingress => [Some(ingress), Some(host)],
            mode if mode == host => [Some(ingress), None],
            _ => [None, None],
        };
        let wanted = PublishedPort::of(port);
        let modes = modes.into_iter().flatten();
        modes.map(move |mode| PublishedPort { mode, ..wanted })
    });
    let holder = colliding
        .filter_map(|port| {
            let mut holders = state.find(service::BY_PUBLISHED_PORT.eq(&port));
            holders.find(|holder| own != Some(&holder.id))
        })
        .min_by_key(|holder| &holder.id);
    match holder {
        Some(holder) => Ok(validate::ports_free(spec, holder)?),
        None => Ok(()),
    }
}

/// Returns an error if a service publishes a port through the ingress network and there is none.
pub(super) fn ingress(
    state: &impl Read<Schema = Orchestration>,
    spec: &ServiceSpec,
) -> Result<(), Refusal> {
    if service::needs_ingress(spec) && network::ingress(state).is_none() {
        Err(Refusal::NoIngressNetwork)
    } else {
        Ok(())
    }
}

/// Returns an error if a secret or config does not exist with the id and name that the service gives.
pub(super) fn references(
    state: &impl Read<Schema = Orchestration>,
    spec: &ServiceSpec,
) -> Result<(), Refusal> {
    let Some(ContainerSpec {
        secrets, configs, ..
    }) = container(spec)
    else {
        return Ok(());
    };
    let secrets = secrets.iter().map(|secret| {
        let stored = state.get::<Secret>(Id::new(&secret.secret_id));
        (
            &*secret.secret_name,
            stored.is_some_and(|stored| stored.name() == secret.secret_name),
        )
    });
    all_exist("secret", secrets)?;
    let configs = configs.iter().map(|config| {
        let stored = state.get::<Config>(Id::new(&config.config_id));
        (
            &*config.config_name,
            stored.is_some_and(|stored| stored.name() == config.config_name),
        )
    });
    all_exist("config", configs)
}

/// Returns an error if an update under way may roll back to a spec that needs a secret, config or network.
pub(in crate::handlers) fn require_no_rollback_to<O: Annotated>(
    state: &impl Read<Schema = Orchestration>,
    object: &O,
    id: &str,
) -> Result<(), Refusal> {
    let needs = |spec: &ServiceSpec| {
        references::all(spec).any(|needed| (needed.kind, needed.id) == (O::KIND, id))
    };
    let mut services = state.find(Query::<Service>::all());
    let Some(service) = services.find(|service| {
        service.previous_spec.as_deref().is_some_and(needs)
            && store_specs::may_roll_back(state, service)
    }) else {
        return Ok(());
    };
    let text = format!(
        "{} '{}' is in use by the following service: {}",
        O::KIND,
        object.name(),
        service.name()
    );
    Err(Invalid::argument(text)
        .advise("its update may still roll back to it; try again when the update is complete")
        .into())
}

/// Returns an error with the names of all references that do not exist.
fn all_exist<'a>(
    kind: &str,
    references: impl Iterator<Item = (&'a str, bool)>,
) -> Result<(), Refusal> {
    let missing: Vec<&str> = references
        .filter(|(_, exists)| !exists)
        .map(|(name, _)| name)
        .collect();
    if missing.is_empty() {
        Ok(())
    } else {
        Err(validate::not_found(kind, &missing).into())
    }
}

fn container(spec: &ServiceSpec) -> Option<&ContainerSpec> {
    match spec.task.as_ref()?.runtime.as_ref()? {
        task_spec::Runtime::Container(container) => Some(container),
        task_spec::Runtime::Attachment(_) | task_spec::Runtime::Generic(_) => None,
    }
}
