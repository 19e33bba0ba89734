//! [`service_spec`]: applies all rules for services, in the order in which errors are reported.

use store_objects::wire::{ServiceSpec, TaskSpec, task_spec::Runtime};

use crate::{
    Invalid, Steps, constraint, duration, endpoint, mode, name, references, resources, restart,
    runtime,
};

/// Maximum number of published ports of a service. Media servers publish ranges of ten thousand.
const PORTS_MAX: usize = 16_384;
/// Maximum number of networks, secrets and configs of a service, each.
const REFERENCES_MAX: usize = 4_096;

/// Validates the spec of a new or updated service.
///
/// If the spec breaks several rules, the first in SwarmKit's order is reported. Does not
/// look up what the spec refers to: networks, secrets, configs, and ports of other services.
///
/// Expanding templates spends steps. If they run out, the result is meaningless.
///
/// # Errors
/// For the first rule that the spec breaks.
pub fn service_spec(spec: &ServiceSpec, steps: &Steps) -> Result<(), Invalid> {
    decodable(spec)?;
    short_lists(spec)?;
    name::dns_name(spec.annotations.as_ref())?;
    match &spec.task {
        Some(task) => task_spec(task, steps)?,
        None => task_spec(&TaskSpec::default(), steps)?,
    }
    mode::mode(spec)?;
    mode::update(spec)?;
    if let Some(endpoint) = &spec.endpoint {
        endpoint::endpoint(endpoint)?;
    }
    Ok(())
}

/// Validates the durations that SwarmKit checks while decoding a request, before all rules.
fn decodable(spec: &ServiceSpec) -> Result<(), Invalid> {
    for (config, field) in [
        (&spec.update, "spec.update.delay"),
        (&spec.rollback, "spec.rollback.delay"),
    ] {
        if let Some(delay) = config.as_ref().and_then(|config| config.delay.as_ref()) {
            duration::nanos(delay, field)
                .map_err(|refusal| refusal.behind("grpc: error unmarshalling request: "))?;
        }
    }
    Ok(())
}

/// Limits the lists that are compared with the stored objects: other writers wait meanwhile.
fn short_lists(spec: &ServiceSpec) -> Result<(), Invalid> {
    let task = spec.task.as_deref();
    let container = task.and_then(|task| match &task.runtime {
        Some(Runtime::Container(container)) => Some(container),
        _ => None,
    });
    let ports = spec
        .endpoint
        .as_ref()
        .map_or(0, |endpoint| endpoint.ports.len());
    let networks = spec.networks.len() + task.map_or(0, |task| task.networks.len());
    let secrets = container.map_or(0, |container| container.secrets.len());
    let configs = container.map_or(0, |container| container.configs.len());
    for (what, length, max) in [
        ("ports", ports, PORTS_MAX),
        ("networks", networks, REFERENCES_MAX),
        ("secrets", secrets, REFERENCES_MAX),
        ("configs", configs, REFERENCES_MAX),
    ] {
        if length > max {
            let text = format!("the service has {length} {what}, {max} are the most");
            return Err(Invalid::argument(text));
        }
    }
    Ok(())
}

fn task_spec(task: &TaskSpec, steps: &Steps) -> Result<(), Invalid> {
    if let Some(requirements) = &task.resources {
        resources::requirements(requirements)?;
    }
    if let Some(policy) = &task.restart {
        restart::policy(policy)?;
    }
    if let Some(placement) = &task.placement {
        constraint::constraints(&placement.constraints)?;
    }
    if let Some(Runtime::Container(container)) = &task.runtime {
        references::secrets(container)?;
        references::configs(container)?;
    }
    runtime::runtime(task, steps)
}

#[cfg(test)]
mod tests {
    use store_objects::wire::{EndpointSpec, PortConfig};

    use super::*;

    /// Regression: 400,000 ports in one request kept all other writers waiting for seconds.
    #[test]
    fn a_service_has_a_limited_number_of_ports() {
        let spec = |ports| ServiceSpec {
            endpoint: Some(EndpointSpec {
                ports: vec![PortConfig::default(); ports],
                ..EndpointSpec::default()
            }),
            ..ServiceSpec::default()
        };
        assert_eq!(short_lists(&spec(PORTS_MAX)), Ok(()));
        let error = short_lists(&spec(PORTS_MAX + 1)).unwrap_err();
        assert!(error.to_string().contains("16384 are the most"), "{error}");
    }
}
