//! Rules for network specs. The server has no network drivers: it stores specs, and the nodes create the networks.

use std::net::IpAddr;

use store_objects::wire::{Driver, IpamConfig, Network, NetworkSpec};
use store_objects::{Annotated as _, Subnet};

use crate::{Code, Invalid, is_address, name, request};

/// The label of predefined networks, which users cannot set.
pub const PREDEFINED_LABEL: &str = "com.docker.swarm.predefined";

/// The default driver of networks. A spec may name it to set its options.
const OVERLAY: &str = "overlay";

/// The drivers with which each node creates the network by itself, and chooses the addresses.
const NODE_LOCAL: [&str; 3] = ["bridge", "ipvlan", "macvlan"];

/// Maximum number of subnets of a network. Other writers wait while they are compared with those of all other networks.
const SUBNETS_MAX: usize = 1_024;

/// Validates the spec of a new network, and returns it.
///
/// These are the rules of SwarmKit's `CreateNetwork` with Docker's built-in drivers, and without plugins.
///
/// # Errors
/// For the first rule that the spec breaks.
pub fn network_spec(spec: Option<&NetworkSpec>) -> Result<&NetworkSpec, Invalid> {
    let spec = request::part(spec, "spec")?;
    if spec.attachable && spec.ingress {
        return Err(Invalid::argument("ingress network cannot be attachable").at("spec.attachable"));
    }
    name::dns_name(spec.annotations.as_ref())?;
    let annotations = spec.annotations.as_ref();
    if annotations.is_some_and(|annotations| annotations.labels.contains_key(PREDEFINED_LABEL)) {
        return Err(Invalid::new(
            Code::PermissionDenied,
            format!(
                "label {PREDEFINED_LABEL} is for internally created predefined networks \
                 and cannot be applied by users"
            ),
        )
        .at("spec.annotations.labels"));
    }
    driver(spec)?;
    if let Some(ipam) = &spec.ipam {
        if ipam
            .driver
            .as_ref()
            .is_some_and(|driver| driver.name != "default")
        {
            return Err(Invalid::argument("IPAM drivers are unavailable")
                .at("spec.ipam.driver")
                .advise("this server has no plugins; leave it out"));
        }
        let subnets = ipam.configs.len();
        if subnets > SUBNETS_MAX {
            let text = format!("the network has {subnets} subnets, {SUBNETS_MAX} are the most");
            return Err(Invalid::argument(text).at("spec.ipam.configs"));
        }
        for (index, config) in ipam.configs.iter().enumerate() {
            ipam_config(config)
                .map_err(|refusal| refusal.at(format!("spec.ipam.configs[{index}]")))?;
        }
    }
    Ok(spec)
}

fn driver(spec: &NetworkSpec) -> Result<(), Invalid> {
    let driver = spec.driver_config.as_ref();
    let Some(Driver { name, options }) = driver.filter(|driver| driver.name != OVERLAY) else {
        return Ok(());
    };
    let refuse =
        |text: String, field, advice: &str| Err(Invalid::argument(text).at(field).advise(advice));
    if !NODE_LOCAL.contains(&&**name) {
        let text = match &**name {
            // SwarmKit's text.
            "" => "ingress network drivers are unavailable".to_owned(),
            _ => format!("network driver {name:?} is unavailable"),
        };
        let advice = "use overlay, which is the default, or bridge, ipvlan or macvlan";
        return refuse(text, "spec.driver_config", advice);
    }
    if spec.ingress {
        let text = format!("an ingress network cannot have the driver {name}");
        return refuse(text, "spec.driver_config", "use overlay");
    }
    let advice = "set them on each node with `docker network create --config-only`, and name that network with --config-from";
    if spec.ipam.iter().any(|ipam| !ipam.configs.is_empty()) {
        let text = format!(
            "a {name} network has no subnets in the cluster, because each node chooses its own addresses"
        );
        return refuse(text, "spec.ipam.configs", advice);
    }
    if spec.config_from.is_some() && !options.is_empty() {
        let text = "a network with --config-from has no driver options of its own".to_owned();
        return refuse(text, "spec.driver_config.options", advice);
    }
    Ok(())
}

/// Checks that no subnet of a new network overlaps with one of another network, wanted or allocated.
///
/// SwarmKit does not check this; containers on both networks could then not reach each other's addresses.
///
/// # Errors
/// With the first subnet that overlaps.
pub fn subnets_free(spec: &NetworkSpec, other: &Network) -> Result<(), Invalid> {
    let wanted = spec.ipam.iter().flat_map(|ipam| &ipam.configs);
    let stored = other.spec.iter().filter_map(|spec| spec.ipam.as_ref());
    let taken = stored.chain(&other.ipam).flat_map(|ipam| &ipam.configs);
    let taken: Vec<_> = taken
        .filter_map(|config| Some((Subnet::parse(&config.subnet)?, &config.subnet)))
        .collect();
    for (place, config) in wanted.enumerate() {
        let wanted = Subnet::parse(&config.subnet);
        let overlaps = |(taken, _): &&(Subnet, _)| wanted.is_some_and(|it| it.overlaps(taken));
        if let Some((_, taken)) = taken.iter().find(overlaps) {
            let name = spec
                .annotations
                .as_ref()
                .map_or("", |annotations| &annotations.name);
            return Err(Invalid::argument(format!(
                "subnet {} of network {name} overlaps with subnet {taken} of network {} ({})",
                config.subnet,
                other.name(),
                other.id
            ))
            .at(format!("spec.ipam.configs[{place}].subnet"))
            .advise("choose another one"));
        }
    }
    Ok(())
}

/// Only the first address of the range must be in the subnet. Both may have host bits set.
fn ipam_config(config: &IpamConfig) -> Result<(), Invalid> {
    let refuse = |text: String| Err(Invalid::argument(format!("ipam configuration: {text}")));
    let IpamConfig {
        subnet,
        range,
        gateway,
        reserved,
        ..
    } = config;
    // Docker's clients and engines cannot parse these since version 29.
    if let Some(padded) = [subnet, range]
        .into_iter()
        .find(|text| text.contains("/0") && !text.ends_with("/0"))
    {
        return refuse(format!("the prefix length of {padded} has a leading zero"));
    }
    if let Some(address) = reserved.values().find(|address| !is_address(address)) {
        return refuse(format!("invalid reserved address {address}"));
    }
    let Some(parsed) = Subnet::parse(subnet) else {
        return refuse(format!("invalid subnet {subnet}"));
    };
    if !range.is_empty() {
        let Some(parsed_range) = Subnet::parse(range) else {
            return refuse(format!("invalid range {range}"));
        };
        if !parsed.contains(parsed_range.address()) {
            return refuse(format!("subnet {subnet} does not contain range {range}"));
        }
    }
    if !gateway.is_empty() {
        let Ok(parsed_gateway) = gateway.parse::<IpAddr>() else {
            return refuse(format!("invalid gateway {gateway}"));
        };
        if !parsed.contains(parsed_gateway) {
            return refuse(format!(
                "subnet {subnet} does not contain gateway {gateway}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use store_objects::wire::network_spec::ConfigFrom;
    use store_objects::wire::{Annotations, IpamOptions};

    use super::*;

    fn named() -> NetworkSpec {
        NetworkSpec {
            annotations: Some(Annotations {
                name: "n".to_owned(),
                ..Annotations::default()
            }),
            ..NetworkSpec::default()
        }
    }

    fn error(spec: &NetworkSpec) -> String {
        network_spec(Some(spec)).unwrap_err().text().to_owned()
    }

    #[test]
    fn the_first_broken_rule_is_reported() {
        assert_eq!(network_spec(None).unwrap_err().text(), "invalid argument");
        let mut spec = NetworkSpec {
            attachable: true,
            ingress: true,
            driver_config: Some(Driver::default()),
            ipam: Some(IpamOptions {
                driver: Some(Driver::default()),
                ..IpamOptions::default()
            }),
            ..NetworkSpec::default()
        };
        assert_eq!(error(&spec), "ingress network cannot be attachable");
        spec.attachable = false;
        assert_eq!(error(&spec), "meta: name must be provided");
        spec.annotations = named().annotations;
        assert_eq!(error(&spec), "ingress network drivers are unavailable");
        spec.driver_config = Some(Driver {
            name: "overlay".to_owned(),
            options: [("encrypted".to_owned(), String::new())].into(),
        });
        assert_eq!(error(&spec), "IPAM drivers are unavailable");
        spec.ipam = Some(IpamOptions::default());
        assert_eq!(network_spec(Some(&spec)), Ok(&spec));
    }

    #[test]
    fn a_node_local_network_has_only_settings_that_reach_the_nodes() {
        let with = |name: &str| NetworkSpec {
            driver_config: Some(Driver {
                name: name.to_owned(),
                options: [("parent".to_owned(), "eth0".to_owned())].into(),
            }),
            ..named()
        };
        for name in NODE_LOCAL {
            let mut spec = with(name);
            assert_eq!(network_spec(Some(&spec)), Ok(&spec));
            spec.config_from = Some(ConfigFrom::Network("settings".to_owned()));
            assert!(error(&spec).contains("no driver options of its own"));
            spec.ipam.get_or_insert_default().configs = vec![IpamConfig::default()];
            assert!(error(&spec).contains("no subnets in the cluster"));
            spec.ingress = true;
            assert!(error(&spec).starts_with("an ingress network cannot"));
        }
        assert_eq!(
            error(&with("host")),
            r#"network driver "host" is unavailable"#
        );
    }

    #[test]
    fn users_cannot_set_the_label_of_predefined_networks() {
        let mut spec = named();
        let annotations = spec.annotations.as_mut().unwrap();
        annotations.labels = [(PREDEFINED_LABEL.to_owned(), String::new())].into();
        let refusal = network_spec(Some(&spec)).unwrap_err();
        assert_eq!(refusal.code(), Code::PermissionDenied);
        assert!(
            refusal
                .text()
                .starts_with("label com.docker.swarm.predefined is for")
        );
    }

    /// The same subnet twice used to be accepted without a word.
    #[test]
    fn subnets_of_two_networks_do_not_overlap() {
        let spec = |name: &str, subnet: &str| {
            let mut spec = named();
            spec.annotations.as_mut().unwrap().name = name.to_owned();
            let config = IpamConfig {
                subnet: subnet.to_owned(),
                ..IpamConfig::default()
            };
            spec.ipam.get_or_insert_default().configs.push(config);
            spec
        };
        let other = Network {
            id: "w1".to_owned(),
            spec: Some(spec("old", "10.20.0.0/24")),
            ..Network::default()
        };
        for free in ["10.20.1.0/24", "10.0.0.0/16", "fd00::/8"] {
            assert_eq!(subnets_free(&spec("new", free), &other), Ok(()));
        }
        for taken in ["10.20.0.0/24", "10.20.0.128/25", "10.0.0.0/8", "0.0.0.0/0"] {
            let refusal = subnets_free(&spec("new", taken), &other).unwrap_err();
            assert_eq!(
                refusal.text(),
                format!(
                    "subnet {taken} of network new overlaps with subnet 10.20.0.0/24 of network old (w1)"
                )
            );
        }
    }

    #[test]
    fn a_network_has_a_limited_number_of_subnets() {
        let mut spec = named();
        let config = IpamConfig {
            subnet: "10.0.0.0/8".to_owned(),
            ..IpamConfig::default()
        };
        spec.ipam.get_or_insert_default().configs = vec![config.clone(); SUBNETS_MAX];
        assert!(network_spec(Some(&spec)).is_ok());
        spec.ipam.get_or_insert_default().configs.push(config);
        assert!(error(&spec).contains("1024 are the most"));
    }

    #[test]
    fn addresses_must_be_in_their_subnet() {
        let config = |(subnet, range, gateway): (&str, &str, &str)| IpamConfig {
            subnet: subnet.to_owned(),
            range: range.to_owned(),
            gateway: gateway.to_owned(),
            ..IpamConfig::default()
        };
        for good in [
            ("192.168.0.0/16", "", ""),
            ("192.168.0.5/16", "192.168.1.0/8", "192.168.255.255"),
            ("fd00::/8", "fd12::/64", "fd00::1"),
        ] {
            assert_eq!(ipam_config(&config(good)), Ok(()));
        }
        for (bad, text) in [
            (("", "", ""), "invalid subnet "),
            (("bad", "", ""), "invalid subnet bad"),
            (("192.168.0.0", "", ""), "invalid subnet 192.168.0.0"),
            (("010.0.0.0/8", "", ""), "invalid subnet 010.0.0.0/8"),
            (("192.168.0.0/16", "bad", ""), "invalid range bad"),
            (
                ("192.168.0.0/16", "192.169.1.0/24", ""),
                "subnet 192.168.0.0/16 does not contain range 192.169.1.0/24",
            ),
            (("192.168.0.0/16", "", "bad"), "invalid gateway bad"),
            (
                ("192.168.0.0/16", "", "10.0.0.1"),
                "subnet 192.168.0.0/16 does not contain gateway 10.0.0.1",
            ),
        ] {
            let refusal = ipam_config(&config(bad)).unwrap_err();
            assert_eq!(refusal.text(), format!("ipam configuration: {text}"));
        }
    }
}
