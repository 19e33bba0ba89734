//! The addresses of a subnet that the cluster may choose.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::ops::RangeInclusive;

use crate::subnet::{Subnet, bits};
use crate::wire::IpamConfig;

/// The addresses of one subnet of a network that the cluster may choose: those in its `range`, without the subnet's first and last
/// address, the gateway and the reserved ones.
#[derive(Clone, Debug)]
pub struct AddressRange {
    subnet: Subnet,
    numbers: RangeInclusive<u128>,
    reserved: BTreeSet<u128>,
}

impl AddressRange {
    /// Returns the range of a subnet. `None` if the subnet cannot be parsed.
    #[must_use]
    pub fn of(config: &IpamConfig) -> Option<Self> {
        let subnet = Subnet::parse(&config.subnet)?;
        let (first, last) = subnet.numbers().into_inner();
        let (start, end) = Subnet::parse(&config.range)
            .unwrap_or(subnet)
            .numbers()
            .into_inner();
        let named = config
            .reserved
            .values()
            .chain([&config.gateway])
            .filter_map(|text| text.parse().ok());
        Some(Self {
            subnet,
            numbers: start.max(first)..=end.min(last),
            reserved: named.map(bits).chain([first, last]).collect(),
        })
    }

    /// Returns the subnet.
    #[must_use]
    pub const fn subnet(&self) -> Subnet {
        self.subnet
    }

    /// Returns the number of addresses.
    #[must_use]
    pub fn size(&self) -> u128 {
        let all = self
            .numbers
            .end()
            .saturating_add(1)
            .saturating_sub(*self.numbers.start());
        all.saturating_sub(
            self.reserved
                .iter()
                .filter(|number| self.numbers.contains(number))
                .count() as u128,
        )
    }

    /// Whether a container may ask for an address. It may be outside of the range.
    #[must_use]
    pub fn allows(&self, address: IpAddr) -> bool {
        self.subnet.contains(address) && !self.reserved.contains(&bits(address))
    }

    /// Whether an address is in the range.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        self.allows(address) && self.numbers.contains(&bits(address))
    }

    /// Returns all addresses in ascending order. Begins after `last`, and wraps around.
    pub fn after(&self, last: Option<IpAddr>) -> impl Iterator<Item = IpAddr> {
        let (start, end) = self.numbers.clone().into_inner();
        let next = last
            .filter(|last| self.contains(*last))
            .map_or(start, |last| bits(last) + 1);
        let numbers = (next..=end)
            .chain(start..next)
            .filter(|number| !self.reserved.contains(number));
        numbers.map(|number| self.subnet.numbered(number))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_wrap_around_and_leave_out_what_is_reserved() {
        for (subnet, range, gateway, last, expected) in [
            (
                "10.0.0.3/29",
                "",
                "10.0.0.1",
                "10.0.0.4",
                "10.0.0.5 10.0.0.6 10.0.0.2 10.0.0.3 10.0.0.4",
            ),
            (
                "10.0.0.0/24",
                "10.0.0.128/31",
                "10.0.0.1",
                "",
                "10.0.0.128 10.0.0.129",
            ),
            (
                "10.0.0.0/30",
                "10.0.0.0/8",
                "",
                "10.0.0.2",
                "10.0.0.1 10.0.0.2",
            ),
            ("1.1.1.1/32", "", "", "", ""),
            ("fd00::/126", "", "fd00::1", "", "fd00::2"),
        ] {
            let config = IpamConfig {
                subnet: subnet.into(),
                range: range.into(),
                gateway: gateway.into(),
                ..IpamConfig::default()
            };
            let range = AddressRange::of(&config).unwrap();
            let all: Vec<_> = range
                .after(last.parse().ok())
                .map(|address| address.to_string())
                .collect();
            assert_eq!(all.join(" "), expected);
            assert_eq!(range.size(), all.len() as u128);
        }
    }
}
