//! Networks. Docker has two forms: SwarmKit's inside tasks, and the engine's ([`Summary`]) under `/networks`.

use std::collections::BTreeMap;

use controlapi_rules::PREDEFINED_LABEL;
use store_objects::Annotated as _;
use store_objects::wire::network_spec::ConfigFrom;
use store_objects::wire::{Annotations, Driver, IpamConfig, IpamOptions, Network, NetworkSpec};

use crate::error::{Error, Result};
use crate::json::{Address, FromJson, Members, Object, Prefix, Raw, Value, array, object, to_json};

to_json! {
    Network(id) + meta { "Spec" => spec as Present, "DriverState" => driver_state as Present, "IPAMOptions" => ipam }
    IpamOptions { "Driver" => driver as Present, "Configs" => configs }
    IpamConfig { "Subnet" => subnet as Prefix, "Range" => range as Prefix, "Gateway" => gateway as Address }
}

impl Members for NetworkSpec {
    fn members(&self, out: &mut Object<'_>) {
        out.inline(self.annotations.as_ref());
        out.put("DriverConfiguration", &self.driver_config);
        out.put("IPv6Enabled", &self.ipv6_enabled);
        out.put("Internal", &self.internal);
        out.put("Attachable", &self.attachable);
        out.put("Ingress", &self.ingress);
        out.put("IPAMOptions", &self.ipam);
        out.put("ConfigFrom", &self.config_from);
        out.put("Scope", "swarm");
    }
}

impl Members for ConfigFrom {
    fn members(&self, out: &mut Object<'_>) {
        let Self::Network(name) = self;
        out.always("Network", name);
    }
}

/// A network as an engine shows it. Until it is allocated, driver and addresses are those of its spec.
pub(crate) struct Summary<'a>(pub(crate) &'a Network);

impl Members for Summary<'_> {
    fn members(&self, out: &mut Object<'_>) {
        let Self(network) = self;
        let spec = network.spec.clone().unwrap_or_default();
        let ipam = network.ipam.clone().or(spec.ipam).unwrap_or_default();
        let (driver, ipam_driver) = (driver(network), ipam.driver.unwrap_or_default());
        let or_null = |map: BTreeMap<_, _>| (!map.is_empty()).then_some(map);
        out.always("Name", network.name());
        out.always("Id", &network.id);
        out.put("Created", &network.meta.and_then(|meta| meta.created_at));
        out.always("Scope", "swarm");
        out.always("Driver", &driver.name);
        out.always("EnableIPv4", &true);
        out.always("EnableIPv6", &spec.ipv6_enabled);
        out.nested("IPAM", |out| {
            out.always("Driver", &ipam_driver.name);
            out.always("Options", &or_null(ipam_driver.options));
            array(out.name("Config"), &ipam.configs, |config, out| {
                object(out, |out| {
                    Prefix::write(out, "Subnet", &config.subnet);
                    Prefix::write(out, "IPRange", &config.range);
                    Address::write(out, "Gateway", &config.gateway);
                    Address::write(out, "AuxiliaryAddresses", &config.reserved);
                });
            });
        });
        out.always("Internal", &spec.internal);
        out.always("Attachable", &spec.attachable);
        out.always("Ingress", &store_objects::network::is_ingress(network));
        out.always(
            "ConfigFrom",
            &spec
                .config_from
                .unwrap_or(ConfigFrom::Network(String::new())),
        );
        out.always("ConfigOnly", &false);
        out.always("Containers", &Raw(b"null"));
        out.always("Options", &or_null(driver.options));
        out.always(
            "Labels",
            &or_null(spec.annotations.unwrap_or_default().labels),
        );
    }
}

/// From the engine's form.
impl FromJson for NetworkSpec {
    fn read(json: &Value) -> Result<Self> {
        if json.get::<Option<bool>>("EnableIPv4")? == Some(false) {
            return Err(Error::invalid(
                "a network of the cluster needs IPv4; leave out EnableIPv4",
            ));
        }
        let from: String = json.get_with("ConfigFrom", |json| json.get("Network"))?;
        Ok(Self {
            annotations: Some(Annotations::read(json)?),
            driver_config: Some(Driver {
                name: json.get("Driver")?,
                options: json.get("Options")?,
            }),
            ipv6_enabled: json.get("EnableIPv6")?,
            internal: json.get("Internal")?,
            attachable: json.get("Attachable")?,
            ingress: json.get("Ingress")?,
            ipam: json.get("IPAM")?,
            config_from: (!from.is_empty()).then_some(ConfigFrom::Network(from)),
        })
    }
}

impl FromJson for IpamOptions {
    fn read(json: &Value) -> Result<Self> {
        let mut name: String = json.get("Driver")?;
        if name.is_empty() {
            name.push_str("default");
        }
        Ok(Self {
            driver: Some(Driver {
                name,
                options: json.get("Options")?,
            }),
            configs: json.get("Config")?,
        })
    }
}

impl FromJson for IpamConfig {
    fn read(json: &Value) -> Result<Self> {
        if !json
            .get::<BTreeMap<_, String>>("AuxiliaryAddresses")?
            .is_empty()
        {
            return Err(Error::unsupported(
                "AuxiliaryAddresses are not supported; keep addresses free with IPRange",
            ));
        }
        Ok(Self {
            subnet: json.get("Subnet")?,
            range: json.get("IPRange")?,
            gateway: json.get("Gateway")?,
            ..Self::default()
        })
    }
}

/// Returns the driver that a network has, or will get.
pub(crate) fn driver(network: &Network) -> Driver {
    let wanted = network
        .spec
        .iter()
        .filter_map(|spec| spec.driver_config.as_ref());
    let mut drivers = network.driver_state.iter().chain(wanted);
    let named = drivers.find(|driver| !driver.name.is_empty());
    named.cloned().unwrap_or_else(|| Driver {
        name: "overlay".to_owned(),
        ..Driver::default()
    })
}

/// Whether a network stands for one that each engine has itself, such as `host`.
pub(crate) fn is_predefined(network: &Network) -> bool {
    network
        .annotations()
        .is_some_and(|annotations| annotations.labels.contains_key(PREDEFINED_LABEL))
}
