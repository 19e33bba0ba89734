//! Rules for the ports of a service: within one spec, and between services.
//!
//! Port numbers may exceed 65535: SwarmKit accepts 70000, and such specs exist.

use std::collections::HashSet;

use store_objects::wire::endpoint_spec::ResolutionMode;
use store_objects::wire::port_config::PublishMode;
use store_objects::wire::{EndpointSpec, PortConfig, Service, ServiceSpec};
use store_objects::{Annotated as _, service};

use crate::Invalid;

/// Validates the ports of a spec, one by one.
pub(crate) fn endpoint(endpoint: &EndpointSpec) -> Result<(), Invalid> {
    let mut published = HashSet::new();
    for (index, port) in endpoint.ports.iter().enumerate() {
        let field = || format!("spec.endpoint.ports[{index}]");
        if endpoint.mode == ResolutionMode::Dnsrr as i32 && is_ingress(port) {
            return Err(Invalid::argument(
                "EndpointSpec: port published with ingress mode can't be used with dnsrr mode",
            )
            .at(field())
            .advise("publish_mode HOST, or mode VIP"));
        }
        if port.published_port != 0 && !published.insert(protocol_and_port(port)) {
            return Err(
                Invalid::argument("EndpointSpec: duplicate published ports provided")
                    .at(field())
                    .advise(format!("port {} is there before", port.published_port)),
            );
        }
    }
    Ok(())
}

/// Checks that a spec and another service do not publish the same ports.
///
/// # Errors
/// If the other service has one of the ports, in its spec or allocated, and at least one of the two publishes it in
/// ingress mode.
pub fn ports_free(spec: &ServiceSpec, other: &Service) -> Result<(), Invalid> {
    let wanted = |mode: PublishMode| -> HashSet<(i32, u32)> {
        let ports = spec.endpoint.iter().flat_map(|endpoint| &endpoint.ports);
        ports
            .filter(|port| port.published_port != 0 && port.publish_mode == mode as i32)
            .map(protocol_and_port)
            .collect()
    };
    let (ingress, host) = (wanted(PublishMode::Ingress), wanted(PublishMode::Host));
    for port in service::published_ports(other) {
        let key = protocol_and_port(port);
        let in_use_as = if is_host(port) && ingress.contains(&key) {
            "a host-published port"
        } else if is_ingress(port) && (ingress.contains(&key) || host.contains(&key)) {
            "an ingress port"
        } else {
            continue;
        };
        return Err(Invalid::argument(format!(
            "port '{}' is already in use by service '{}' ({}) as {in_use_as}",
            port.published_port,
            other.name(),
            other.id,
        ))
        .at("spec.endpoint.ports"));
    }
    Ok(())
}

fn protocol_and_port(port: &PortConfig) -> (i32, u32) {
    (port.protocol, port.published_port)
}

/// An unknown mode is neither ingress nor host.
fn is_ingress(port: &PortConfig) -> bool {
    port.publish_mode == PublishMode::Ingress as i32
}

fn is_host(port: &PortConfig) -> bool {
    port.publish_mode == PublishMode::Host as i32
}

#[cfg(test)]
mod tests {
    use store_objects::wire::port_config::Protocol;
    use store_objects::wire::{Annotations, Endpoint};

    use super::*;

    fn port(published_port: u32, protocol: Protocol, mode: PublishMode) -> PortConfig {
        PortConfig {
            target_port: 80,
            published_port,
            protocol: protocol.into(),
            publish_mode: mode.into(),
            ..PortConfig::default()
        }
    }

    fn ingress(published_port: u32) -> PortConfig {
        port(published_port, Protocol::Tcp, PublishMode::Ingress)
    }

    fn host(published_port: u32) -> PortConfig {
        port(published_port, Protocol::Tcp, PublishMode::Host)
    }

    fn spec(ports: Vec<PortConfig>) -> ServiceSpec {
        ServiceSpec {
            annotations: Some(Annotations {
                name: "web".to_owned(),
                ..Annotations::default()
            }),
            endpoint: Some(EndpointSpec { mode: 0, ports }),
            ..ServiceSpec::default()
        }
    }

    fn published(ports: Vec<PortConfig>) -> Service {
        Service {
            id: "svc".to_owned(),
            spec: Some(spec(ports).into()),
            ..Service::default()
        }
    }

    fn conflict(wanted: PortConfig, taken: PortConfig) -> Option<String> {
        ports_free(&spec(vec![wanted]), &published(vec![taken]))
            .err()
            .map(|refusal| refusal.text().to_owned())
    }

    #[test]
    fn a_spec_can_publish_a_port_only_once() {
        let ports = |ports| EndpointSpec { mode: 0, ports };
        for good in [
            vec![ingress(8001), ingress(8000)],
            vec![ingress(80), port(80, Protocol::Udp, PublishMode::Ingress)],
            vec![ingress(0), ingress(0), ingress(0)],
            vec![ingress(70_000)],
        ] {
            assert_eq!(endpoint(&ports(good)), Ok(()));
        }
        for bad in [vec![ingress(80), ingress(80)], vec![ingress(80), host(80)]] {
            assert_eq!(
                endpoint(&ports(bad)).unwrap_err().text(),
                "EndpointSpec: duplicate published ports provided"
            );
        }
    }

    #[test]
    fn dns_round_robin_services_cannot_have_ingress_ports() {
        let ports = |ports| EndpointSpec {
            mode: ResolutionMode::Dnsrr.into(),
            ports,
        };
        assert_eq!(endpoint(&ports(vec![host(80)])), Ok(()));
        let dnsrr = "EndpointSpec: port published with ingress mode can't be used with dnsrr mode";
        assert_eq!(
            endpoint(&ports(vec![ingress(0)])).unwrap_err().text(),
            dnsrr
        );
        // The first invalid port determines the error.
        let refusal = endpoint(&ports(vec![host(80), host(80), ingress(0)])).unwrap_err();
        assert_eq!(
            refusal.text(),
            "EndpointSpec: duplicate published ports provided"
        );
    }

    #[test]
    fn ingress_ports_conflict_with_all_host_ports_only_with_ingress_ports() {
        let as_ingress = "port '80' is already in use by service 'web' (svc) as an ingress port";
        let as_host = "port '80' is already in use by service 'web' (svc) as a host-published port";
        assert_eq!(
            conflict(ingress(80), ingress(80)).as_deref(),
            Some(as_ingress)
        );
        assert_eq!(conflict(host(80), ingress(80)).as_deref(), Some(as_ingress));
        assert_eq!(conflict(ingress(80), host(80)).as_deref(), Some(as_host));
        assert_eq!(conflict(host(80), host(80)), None);
        assert_eq!(conflict(ingress(80), ingress(81)), None);
        assert_eq!(conflict(ingress(0), ingress(0)), None);
        let udp = port(80, Protocol::Udp, PublishMode::Ingress);
        assert_eq!(conflict(udp, ingress(80)), None);
        let unknown = PortConfig {
            publish_mode: 7,
            ..ingress(80)
        };
        assert_eq!(conflict(unknown.clone(), ingress(80)), None);
        assert_eq!(conflict(ingress(80), unknown), None);
    }

    #[test]
    fn allocated_ports_are_taken() {
        let mut taken = published(vec![ingress(0)]);
        taken.endpoint = Some(Endpoint {
            ports: vec![ingress(30_001)],
            ..Endpoint::default()
        });
        let wanted = spec(vec![ingress(30_001)]);
        assert!(ports_free(&wanted, &taken).is_err());
    }

    #[test]
    fn only_ingress_ports_need_an_ingress_network() {
        assert!(service::needs_ingress(&spec(vec![host(80), ingress(0)])));
        assert!(!service::needs_ingress(&spec(vec![host(80)])));
        assert!(!service::needs_ingress(&ServiceSpec::default()));
    }
}
