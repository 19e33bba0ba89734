//! Networks with subnets: none overlaps with another.

use control_rpc::control_server::Control as _;
use controlapi::ControlService;
use proposer::Loopback;
use store_core::Store;
use store_objects::wire::{
    Annotations, CreateNetworkRequest, IndexEntry, IpamConfig, IpamOptions, Network, NetworkSpec,
};
use tonic::{Code, Request, Status};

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

async fn create(service: &ControlService, spec: NetworkSpec) -> Result<(), Status> {
    let request = CreateNetworkRequest { spec: Some(spec) };
    service
        .create_network(Request::new(request))
        .await
        .map(drop)
}

#[tokio::test]
async fn a_subnet_is_compared_with_those_of_all_networks() {
    let store = Store::new(Loopback::new()).unwrap();
    let allocated = Network {
        id: "n0".to_owned(),
        ipam: Some(ipam("10.9.1.0/24")),
        ..Network::default()
    };
    store.update(|tx| tx.create(allocated.clone())).unwrap();
    let service = ControlService::new(store);
    for (name, subnet) in [
        ("a", "10.1.0.0/16"),
        ("b", "10.2.0.0/16"),
        ("c", "fd00::/8"),
    ] {
        create(&service, spec(name, subnet)).await.unwrap();
    }
    for (taken, by) in [
        ("10.1.0.0/16", "of network a "),
        ("10.2.7.0/24", "of network b "),
        ("10.8.0.0/13", "(n0)"),
        ("fd00:1::/32", "of network c "),
        ("::/0", "of network c "),
    ] {
        let status = create(&service, spec("d", taken)).await.unwrap_err();
        assert_eq!(status.code(), Code::InvalidArgument);
        assert!(status.message().contains(by), "{taken}: {status}");
    }
    let status = create(&service, spec("a", "10.1.0.0/16")).await;
    assert_eq!(status.unwrap_err().code(), Code::AlreadyExists);
    create(&service, spec("d", "10.3.0.0/16")).await.unwrap();
}

/// Regression: hundreds of thousands of entries in one request kept all other writers waiting.
#[tokio::test]
async fn an_object_has_a_limited_number_of_custom_index_entries() {
    let service = ControlService::new(Store::new(Loopback::new()).unwrap());
    let mut many = spec("many", "10.1.0.0/16");
    let annotations = many.annotations.as_mut().unwrap();
    annotations.indices = vec![IndexEntry::default(); 1_025];
    let status = create(&service, many).await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    assert!(status.message().contains("1024 are the most"), "{status}");
}
