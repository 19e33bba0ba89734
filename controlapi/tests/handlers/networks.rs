//! Networks with subnets: none overlaps with another.

use controlapi::{Code, Control, Refusal};
use pollster::block_on;
use store_objects::wire::{
    Annotations, CreateNetworkRequest, IndexEntry, IpamConfig, IpamOptions, Network, NetworkSpec,
};

use crate::stores::store;

fn ipam(subnet: &str) -> IpamOptions {
    IpamOptions {
        configs: vec![IpamConfig {
            subnet: subnet.to_owned(),
            ..IpamConfig::default()
        }],
        ..IpamOptions::default()
    }
}

fn spec(name: &str, subnet: &str) -> NetworkSpec {
    NetworkSpec {
        annotations: Some(Annotations {
            name: name.to_owned(),
            ..Annotations::default()
        }),
        ipam: Some(ipam(subnet)),
        ..NetworkSpec::default()
    }
}

fn create(control: &Control, spec: NetworkSpec) -> Result<(), Refusal> {
    let request = CreateNetworkRequest { spec: Some(spec) };
    block_on(control.create_network(request)).map(drop)
}

#[test]
fn a_subnet_is_compared_with_those_of_all_networks() {
    let store = store();
    let allocated = Network {
        id: "n0".to_owned(),
        ipam: Some(ipam("10.9.1.0/24")),
        ..Network::default()
    };
    store.update(|tx| tx.create(allocated.clone())).unwrap();
    let control = Control::new(store);
    for (name, subnet) in [
        ("a", "10.1.0.0/16"),
        ("b", "10.2.0.0/16"),
        ("c", "fd00::/8"),
    ] {
        create(&control, spec(name, subnet)).unwrap();
    }
    for (taken, by) in [
        ("10.1.0.0/16", "of network a "),
        ("10.2.7.0/24", "of network b "),
        ("10.8.0.0/13", "(n0)"),
        ("fd00:1::/32", "of network c "),
        ("::/0", "of network c "),
    ] {
        let refusal = create(&control, spec("d", taken)).unwrap_err();
        assert_eq!(refusal.code(), Code::InvalidArgument);
        assert!(refusal.to_string().contains(by), "{taken}: {refusal}");
    }
    let refusal = create(&control, spec("a", "10.1.0.0/16"));
    assert_eq!(refusal.unwrap_err().code(), Code::AlreadyExists);
    create(&control, spec("d", "10.3.0.0/16")).unwrap();
}

/// Regression: hundreds of thousands of entries in one request kept all other writers waiting.
#[test]
fn an_object_has_a_limited_number_of_custom_index_entries() {
    let control = Control::new(store());
    let mut many = spec("many", "10.1.0.0/16");
    let annotations = many.annotations.as_mut().unwrap();
    annotations.indices = vec![IndexEntry::default(); 1_025];
    let refusal = create(&control, many).unwrap_err();
    assert_eq!(refusal.code(), Code::InvalidArgument);
    assert!(
        refusal.to_string().contains("1024 are the most"),
        "{refusal}"
    );
}
