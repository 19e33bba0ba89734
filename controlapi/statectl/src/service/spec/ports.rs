//! `--publish`, in Docker's two formats.

use std::net::IpAddr;
use std::ops::RangeInclusive;
use std::str::FromStr;

use store_objects::wire::port_config::{Protocol, PublishMode};
use store_objects::wire::{PortConfig, ServiceSpec};

use super::{options, put};

/// Flags for ports.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Networks and ports")]
pub(super) struct PortFlags {
    /// Publish a port: 8080:80 publishes port 80 of the tasks as port 8080 on every node
    ///
    /// Without PUBLISHED, the cluster chooses the port. Both can be ranges of the same length, such as 8000-8002:80-82,
    /// and 8000-8002:80 publishes one port three times.
    /// The long format is published=8080,target=80,protocol=tcp,mode=host. mode=host publishes the port only on nodes
    /// that run a task.
    #[arg(
        short,
        long = "publish",
        visible_alias = "publish-add",
        value_name = "[PUBLISHED:]TARGET[/PROTOCOL]"
    )]
    ports: Vec<Ports>,
}

impl PortFlags {
    pub(super) fn apply(&self, spec: &mut ServiceSpec) {
        if self.ports.is_empty() {
            return;
        }
        let stored = &mut spec.endpoint.get_or_insert_default().ports;
        for port in self.ports.iter().flat_map(|Ports(ports)| ports) {
            // If the port is published in the other mode, replace it.
            put(stored, port, |one, other| {
                is_same(one, other) && one.published_port == other.published_port
            });
        }
    }
}

/// The ports in one flag. A range has several.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Ports(Vec<PortConfig>);

impl Ports {
    /// Whether this flag describes a port: same target and protocol, and the same published port if the flag has one.
    pub(super) fn contains(&self, port: &PortConfig) -> bool {
        self.0.iter().any(|wanted| {
            is_same(wanted, port)
                && (wanted.published_port == 0 || wanted.published_port == port.published_port)
        })
    }
}

fn is_same(one: &PortConfig, other: &PortConfig) -> bool {
    (one.target_port, one.protocol) == (other.target_port, other.protocol)
}

impl FromStr for Ports {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let ports = if text.contains('=') {
            vec![long(text)?]
        } else {
            short(text)?
        };
        Ok(Self(ports))
    }
}

fn short(text: &str) -> Result<Vec<PortConfig>, String> {
    let (numbers, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let protocol = protocol_of(protocol)?.into();
    let (published, target) = match numbers.rsplit_once(':') {
        Some((published, target)) => (
            Some(published),
            range(target).map_err(|error| refuse(text, &error))?,
        ),
        None => (None, range(numbers).map_err(|error| refuse(text, &error))?),
    };
    let published: Vec<u16> = match published {
        None | Some("0") => vec![0; target.len()],
        Some(published) => range(published)
            .map_err(|error| refuse(text, &error))?
            .collect(),
    };
    if published.len() != target.len() && target.len() > 1 {
        return Err(format!(
            "{text:?} publishes {} ports of the nodes for {} ports of the tasks; give ranges of the same length",
            published.len(),
            target.len()
        ));
    }
    let port = |(target, published): (u16, u16)| PortConfig {
        protocol,
        target_port: target.into(),
        published_port: published.into(),
        ..Default::default()
    };
    Ok(target.cycle().zip(published).map(port).collect())
}

/// Returns the error for an invalid short format. Most often, people write an address of the node.
fn refuse(text: &str, error: &str) -> String {
    let address = text.rsplitn(3, ':').nth(2).unwrap_or_default();
    let is_address = address.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
    if is_address {
        let rest = text[address.len()..].trim_start_matches(':');
        return format!(
            "a service publishes its ports on all addresses of a node, not only on {address}; write {rest}"
        );
    }
    format!("{error}; write [PUBLISHED:]TARGET[/PROTOCOL], such as 8080:80")
}

fn range(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (port(first)?, port(last)?) {
        (first, last) if first <= last => Ok(first..=last),
        _ => Err(format!("the range {text} ends before it begins")),
    }
}

fn port(text: &str) -> Result<u16, String> {
    text.parse()
        .ok()
        .filter(|port| *port > 0)
        .ok_or_else(|| format!("{text:?} is not a port from 1 to 65535"))
}

fn protocol_of(name: &str) -> Result<Protocol, String> {
    Protocol::from_str_name(&name.to_uppercase())
        .ok_or_else(|| format!("{name:?} is not a protocol; use tcp, udp or sctp"))
}

fn long(text: &str) -> Result<PortConfig, String> {
    let mut config = PortConfig::default();
    for (key, value) in options::read(text)? {
        let value = options::value(&key, value)?;
        match key.as_str() {
            "target" => config.target_port = port(&value)?.into(),
            "published" if value == "0" => config.published_port = 0,
            "published" => config.published_port = port(&value)?.into(),
            "protocol" => config.protocol = protocol_of(&value)?.into(),
            "mode" => {
                config.publish_mode = PublishMode::from_str_name(&value.to_uppercase())
                    .ok_or_else(|| format!("mode={value} is neither ingress nor host"))?
                    .into();
            }
            _ => {
                return Err(format!(
                    "unknown key {key:?}; use target, published, protocol or mode"
                ));
            }
        }
    }
    if config.target_port == 0 {
        return Err(format!("{text:?} lacks target=PORT, the port of the tasks"));
    }
    Ok(config)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Published port, target port, protocol and mode of each port.
    fn ports(text: &str) -> Result<Vec<(u32, u32, Protocol, PublishMode)>, String> {
        let Ports(ports) = text.parse()?;
        let fields = |port: PortConfig| {
            (
                port.published_port,
                port.target_port,
                port.protocol(),
                port.publish_mode(),
            )
        };
        Ok(ports.into_iter().map(fields).collect())
    }

    /// `8080:80` used to publish nothing, under the name "8080".
    #[test]
    fn the_published_port_comes_first() {
        let (tcp, udp) = (Protocol::Tcp, Protocol::Udp);
        let (ingress, host) = (PublishMode::Ingress, PublishMode::Host);
        assert_eq!(ports("8080:80").unwrap(), [(8080, 80, tcp, ingress)]);
        assert_eq!(ports("80").unwrap(), [(0, 80, tcp, ingress)]);
        assert_eq!(ports("8080:80/udp").unwrap(), [(8080, 80, udp, ingress)]);
        assert_eq!(
            ports("8000-8002:80-82").unwrap(),
            [
                (8000, 80, tcp, ingress),
                (8001, 81, tcp, ingress),
                (8002, 82, tcp, ingress)
            ]
        );
        assert_eq!(
            ports("published=8080,target=80,protocol=udp,mode=host").unwrap(),
            [(8080, 80, udp, host)]
        );
    }

    #[test]
    fn the_error_for_an_address_of_the_node_says_why() {
        for (text, expected) in [
            ("127.0.0.1:8080:80", "not only on 127.0.0.1; write 8080:80"),
            ("127.0.0.1::80/udp", "not only on 127.0.0.1; write 80/udp"),
            ("[::1]:8080:80", "not only on [::1]; write 8080:80"),
        ] {
            let error = ports(text).unwrap_err();
            assert!(error.ends_with(expected), "{error}");
        }
    }

    #[test]
    fn invalid_ports_are_errors() {
        for text in [
            "",
            ":",
            "8080:",
            ":80",
            "70000",
            "http",
            "http:80:8080",
            "80/icmp",
            "82-80",
            "8000-8002:80-81",
            "published=8080",
            "target=80,name=web",
            "target=",
            "target=80,mode=vip",
            "1.2.3:1:1",
        ] {
            assert!(ports(text).is_err(), "{text}");
        }
    }

    #[test]
    fn existing_ports_stay() {
        let mut spec = ServiceSpec::default();
        let mut publish = |ports: &[&str]| {
            let ports = ports.iter().map(|text| text.parse().unwrap()).collect();
            PortFlags { ports }.apply(&mut spec);
            spec.endpoint
                .as_ref()
                .map_or(0, |endpoint| endpoint.ports.len())
        };
        assert_eq!(publish(&[]), 0);
        assert_eq!(publish(&["8080:80"]), 1);
        assert_eq!(publish(&["8081:80", "53/udp"]), 3);
        assert_eq!(publish(&["published=8080,target=80,mode=host"]), 3);
        // The port used to move to the end of the list, which restarted all tasks.
        let ports = &spec.endpoint.unwrap_or_default().ports;
        assert_eq!(ports[0].publish_mode(), PublishMode::Host);
    }
}
