//! Rules for addresses, as Docker's clients and engines parse them since version 29.

use std::net::{IpAddr, Ipv6Addr};

use store_objects::wire::ServiceSpec;
use store_objects::wire::task_spec::Runtime;

use crate::Invalid;
use crate::go::quoted;

/// Whether a text is an IP address. An IPv6 address may name a zone, as in `fe80::1%eth0`.
#[must_use]
pub fn is_address(text: &str) -> bool {
    match text.split_once('%') {
        Some((address, zone)) => !zone.is_empty() && address.parse::<Ipv6Addr>().is_ok(),
        None => text.parse::<IpAddr>().is_ok(),
    }
}

/// Checks that the name servers of a service are addresses. SwarmKit does not check this.
///
/// An update may keep the `stored` ones, because earlier releases accepted any text.
///
/// # Errors
/// With the first name server that is no address.
pub fn name_servers(spec: &ServiceSpec, stored: Option<&ServiceSpec>) -> Result<(), Invalid> {
    let servers = servers_of(spec);
    match servers.iter().position(|server| !is_address(server)) {
        Some(index) if stored.map(servers_of) != Some(servers) => {
            let server = quoted(&servers[index]);
            Err(Invalid::argument(format!(
                "ContainerSpec: name server {server} is not an IP address"
            ))
            .at(format!(
                "spec.task.container.dns_config.nameservers[{index}]"
            ))
            .advise("an address such as 10.0.0.2, without a port"))
        }
        _ => Ok(()),
    }
}

fn servers_of(spec: &ServiceSpec) -> &[String] {
    match spec.task.as_ref().and_then(|task| task.runtime.as_ref()) {
        Some(Runtime::Container(container)) => container
            .dns_config
            .as_ref()
            .map_or(&[], |dns| &dns.nameservers),
        _ => &[],
    }
}

#[cfg(test)]
mod tests {
    use store_objects::wire::container_spec::DnsConfig;
    use store_objects::wire::{ContainerSpec, Shared, TaskSpec};

    use super::*;

    fn with(server: &str) -> ServiceSpec {
        let container = ContainerSpec {
            dns_config: Some(DnsConfig {
                nameservers: vec!["10.0.0.2".to_owned(), server.to_owned()],
                ..DnsConfig::default()
            }),
            ..ContainerSpec::default()
        };
        ServiceSpec {
            task: Some(Shared::new(TaskSpec {
                runtime: Some(Runtime::Container(container)),
                ..TaskSpec::default()
            })),
            ..ServiceSpec::default()
        }
    }

    #[test]
    fn a_name_server_is_an_address_unless_it_is_stored_already() {
        name_servers(&with("fe80::1%eth0"), None).unwrap();
        name_servers(&with("dnsmasq"), Some(&with("dnsmasq"))).unwrap();
        for stored in [None, Some(&with("10.0.0.3"))] {
            let refusal = name_servers(&with("dnsmasq"), stored).unwrap_err();
            assert_eq!(
                refusal.field(),
                Some("spec.task.container.dns_config.nameservers[1]")
            );
        }
    }
}
