//! `statectl network create`. Flags override the spec in the file, if there is one.

mod pools;

use store_objects::wire::network_spec::ConfigFrom;
use store_objects::wire::{Driver, NetworkSpec};

use crate::error::Error;
use crate::files::Source;
use crate::pair::{self, Pair};

/// Arguments of `create`.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag of its own")]
pub(crate) struct Create {
    /// Name of the network: letters, digits and hyphens
    #[arg(required_unless_present_any = ["name", "file"])]
    network: Option<String>,
    /// Name of the network, as a flag
    #[arg(long, conflicts_with = "network")]
    name: Option<String>,
    /// Add a label
    #[arg(long = "label", value_name = "KEY=VALUE")]
    labels: Vec<Pair>,
    /// Driver: overlay, the default; or bridge, ipvlan or macvlan, with which each node has a network of its own
    #[arg(short, long)]
    driver: Option<String>,
    /// Set an option of the driver
    #[arg(long = "opt", value_name = "KEY=VALUE")]
    options: Vec<Pair>,
    /// Take subnets and options from a network that each node has, created there with `docker network create --config-only`
    #[arg(long, value_name = "NETWORK", requires = "driver")]
    config_from: Option<String>,
    /// Driver that manages the addresses
    #[arg(long)]
    ipam_driver: Option<String>,
    #[command(flatten)]
    pools: pools::Pools,
    /// Isolate the network from everything outside the cluster
    #[arg(long)]
    internal: bool,
    /// Allow containers that are not part of a service
    #[arg(long)]
    attachable: bool,
    /// Use this network for the ports that are published on every node
    #[arg(long)]
    ingress: bool,
    /// Enable IPv6
    #[arg(long)]
    ipv6: bool,
    /// File that contains the spec, in JSON or YAML; - reads standard input
    #[arg(short, long)]
    file: Option<Source>,
}

impl Create {
    /// Returns the spec.
    pub(super) fn spec(&self) -> Result<NetworkSpec, Error> {
        let mut spec: NetworkSpec = self
            .file
            .as_ref()
            .map(Source::spec)
            .transpose()?
            .unwrap_or_default();
        let annotations = spec.annotations.get_or_insert_default();
        if let Some(name) = self.network.as_ref().or(self.name.as_ref()) {
            annotations.name.clone_from(name);
        }
        annotations.labels.extend(pair::map(&self.labels));
        if self.driver.is_some() || !self.options.is_empty() {
            let driver = spec.driver_config.get_or_insert_with(overlay);
            if let Some(name) = &self.driver {
                driver.name.clone_from(name);
            }
            driver.options.extend(pair::map(&self.options));
        }
        if let Some(network) = &self.config_from {
            spec.config_from = Some(ConfigFrom::Network(network.clone()));
        }
        let configs = self.pools.configs()?;
        if !configs.is_empty() {
            spec.ipam.get_or_insert_default().configs = configs;
        }
        if let Some(name) = &self.ipam_driver {
            let ipam = spec.ipam.get_or_insert_default();
            ipam.driver.get_or_insert_default().name.clone_from(name);
        }
        spec.internal |= self.internal;
        spec.attachable |= self.attachable;
        spec.ingress |= self.ingress;
        spec.ipv6_enabled |= self.ipv6;
        Ok(without_default_driver(spec))
    }
}

/// Returns the default driver of networks.
fn overlay() -> Driver {
    Driver {
        name: "overlay".into(),
        ..Default::default()
    }
}

/// Removes the default driver from a spec, unless it has options. So specs with and without it are equal.
pub(crate) fn without_default_driver(mut spec: NetworkSpec) -> NetworkSpec {
    spec.driver_config = spec.driver_config.filter(|driver| *driver != overlay());
    spec
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::sample::assert_json;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        create: Create,
    }

    #[test]
    fn a_bare_name_is_a_whole_spec() {
        for flags in ["--name back", "back", "--driver overlay back"] {
            let line = Line::parse_from(["create"].into_iter().chain(flags.split_whitespace()));
            assert_json(
                &line.create.spec().unwrap(),
                r#"{"annotations": {"name": "back"}}"#,
            );
        }
    }

    #[test]
    fn flags_become_a_spec() {
        let line = Line::parse_from(
            "create --name back --label a=1 --driver overlay --opt mtu=1400 --subnet 10.1.0.0/16 --gateway 10.1.0.1 \
             --internal --attachable"
                .split_whitespace(),
        );
        assert_json(
            &line.create.spec().unwrap(),
            r#"{
                "annotations": {"name": "back", "labels": {"a": "1"}},
                "driverConfig": {"name": "overlay", "options": {"mtu": "1400"}},
                "internal": true,
                "ipam": {"configs": [{"family": "IPV4", "subnet": "10.1.0.0/16", "gateway": "10.1.0.1"}]},
                "attachable": true
            }"#,
        );
    }

    /// `--ipam-driver` used to remove the subnets of the file, and `--subnet` its driver.
    #[test]
    fn a_flag_changes_only_its_part_of_the_file() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let spec = r#"{"ipam": {"driver": {"name": "a"}, "configs": [{"subnet": "10.1.0.0/16"}]}}"#;
        std::fs::write(file.path(), spec).unwrap();
        let ipam = |flag: &str, value: &str| {
            let line = Line::parse_from([
                "create".as_ref(),
                "--file".as_ref(),
                file.path().as_os_str(),
                flag.as_ref(),
                value.as_ref(),
            ]);
            let ipam = line.create.spec().unwrap().ipam.unwrap();
            (ipam.driver.unwrap().name, ipam.configs[0].subnet.clone())
        };
        let expected = |driver: &str, subnet: &str| (driver.to_owned(), subnet.to_owned());
        assert_eq!(ipam("--ipam-driver", "b"), expected("b", "10.1.0.0/16"));
        assert_eq!(
            ipam("--subnet", "10.2.0.0/16"),
            expected("a", "10.2.0.0/16")
        );
    }
}
