//! The `Status` of a network: how many addresses of each subnet are in use. An engine knows only the addresses of its own containers.

use controlapi_rpc::statehouse::ADDRESSES_HEADER;
use serde_json::{Map, Value, json};
use store_objects::AddressRange;
use store_objects::wire::{GetNetworkRequest, IpamConfig, Network};

use crate::control::Control;
use crate::error::Result;

/// Returns `None` if the cluster manages no addresses of the network.
pub(crate) async fn of(control: &Control, network: &Network) -> Result<Option<Value>> {
    let Some(ipam) = network
        .ipam
        .as_ref()
        .filter(|ipam| !ipam.configs.is_empty())
    else {
        return Ok(None);
    };
    let mut request = control.request(GetNetworkRequest {
        network_id: network.id.clone(),
        ..GetNetworkRequest::default()
    });
    request.metadata_mut().insert(ADDRESSES_HEADER, 1.into());
    let response = control.client().get_network(request).await?;
    let counts = response.metadata().get(ADDRESSES_HEADER);
    Ok(counts.and_then(|it| it.to_str().ok()).map(|counts| {
        let subnets = ipam.configs.iter().zip(counts.split(','));
        let subnets: Map<_, _> = subnets
            .filter_map(|(config, used)| subnet(config, used))
            .collect();
        json!({ "IPAM": { "Subnets": subnets } })
    }))
}

/// Returns a subnet with its numbers. As in Docker, reserved addresses count as used, and the numbers saturate.
fn subnet(config: &IpamConfig, used: &str) -> Option<(String, Value)> {
    let (in_subnet, in_range) = used.split_once('/')?;
    let range = AddressRange::of(config)?;
    let whole = AddressRange::of(&IpamConfig {
        range: String::new(),
        ..config.clone()
    })?;
    let subnet = range.subnet();
    let width = if subnet.address().is_ipv4() { 32 } else { 128 };
    let size = 1_u128
        .checked_shl(width - subnet.prefix_bits())
        .unwrap_or(u128::MAX);
    let number = |count: u128| u64::try_from(count).unwrap_or(u64::MAX);
    let status = json!({
        "IPsInUse": number(size - whole.size() + in_subnet.parse::<u128>().ok()?),
        "DynamicIPsAvailable": number(range.size().saturating_sub(in_range.parse().ok()?)),
    });
    Some((subnet.to_string(), status))
}
