//! Objects with odd texts in every field that Docker's client parses as an address or a prefix.

use prost::Message as _;
use serde_json::{Value as Json, json};
use store_objects::wire::{Cluster, Network, Service, Task};

use crate::json::ToJson as _;
use crate::objects::network::Summary;
use crate::objects::task::TaskWriter;

/// One name in place of a name server's address made `docker service ls` fail for all services.
#[test]
fn a_client_can_parse_every_address_and_prefix() {
    for (stored, address, prefix) in [
        ("10.9.0.1", Some("10.9.0.1"), None),
        ("fe80::1%eth0", Some("fe80::1%eth0"), None),
        ("10.9.0.1/25", None, Some("10.9.0.1/25")),
        ("10.9.0.0/025", None, Some("10.9.0.0/25")),
        ("fd00::/+64", None, Some("fd00::/64")),
        ("dnsmasq", None, None),
        ("10.9.0.1:53", None, None),
        ("010.9.0.1", None, None),
        ("10.9.0.1%eth0", None, None),
        ("fe80::1%", None, None),
        ("10.9.0.0/33", None, None),
    ] {
        let shown = shown(stored);
        for (path, expected) in [
            (
                "/service/Spec/TaskTemplate/ContainerSpec/DNSConfig/Nameservers/0",
                address,
            ),
            (
                "/service/PreviousSpec/TaskTemplate/ContainerSpec/DNSConfig/Nameservers/0",
                address,
            ),
            ("/service/Endpoint/VirtualIPs/0/Addr", prefix),
            ("/network/IPAM/Config/0/Subnet", prefix),
            ("/network/IPAM/Config/0/IPRange", prefix),
            ("/network/IPAM/Config/0/Gateway", address),
            ("/network/IPAM/Config/0/AuxiliaryAddresses/router", address),
            ("/task/Spec/ContainerSpec/DNSConfig/Nameservers/0", address),
            ("/task/NetworksAttachments/0/Addresses/0", prefix),
            (
                "/task/NetworksAttachments/0/Network/IPAMOptions/Configs/0/Subnet",
                prefix,
            ),
            (
                "/task/NetworksAttachments/0/Network/IPAMOptions/Configs/0/Range",
                prefix,
            ),
            (
                "/task/NetworksAttachments/0/Network/Spec/IPAMOptions/Configs/0/Gateway",
                address,
            ),
            ("/cluster/DefaultAddrPool/0", prefix),
        ] {
            assert_eq!(
                shown.pointer(path).and_then(Json::as_str),
                expected,
                "{stored} in {path}"
            );
        }
    }
}

/// Regression: Prometheus discovered no service of a cluster if one was on the host's network.
#[test]
fn a_virtual_ip_without_an_address_is_left_out() {
    assert_eq!(shown("").pointer("/service/Endpoint/VirtualIPs/0"), None);
}

/// Returns objects of all kinds as clients get them, with this text in each address and prefix.
fn shown(text: &str) -> Json {
    let ipam = json!({ "configs": [{ "subnet": text, "range": text, "gateway": text, "reserved": { "router": text } }] });
    let network = json!({ "ipam": ipam, "spec": { "ipam": ipam } });
    let template = json!({ "container": { "dnsConfig": { "nameservers": [text] } } });
    let task =
        json!({ "spec": template, "networks": [{ "network": network, "addresses": [text] }] });
    let spec = json!({ "task": template });
    let service = json!({ "spec": spec, "previousSpec": spec, "endpoint": { "virtualIps": [{ "addr": text }] } });
    let cluster = Cluster {
        default_address_pool: vec![text.to_owned()],
        ..Cluster::default()
    };
    let task = serde_json::from_value::<Task>(task)
        .unwrap()
        .encode_to_vec();
    let mut written = Vec::new();
    TaskWriter::default()
        .write(task.into(), &mut written)
        .unwrap();
    let parse = |bytes: Vec<u8>| serde_json::from_slice::<Json>(&bytes).unwrap();
    json!({
        "service": parse(serde_json::from_value::<Service>(service).unwrap().to_json()),
        "network": parse(Summary(&serde_json::from_value::<Network>(network).unwrap()).to_json()),
        "task": parse(written),
        "cluster": parse(cluster.to_json()),
    })
}
