//! Subnets in CIDR notation: parsing, comparing, and finding those that overlap.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::ops::RangeInclusive;

#[cfg(feature = "store")]
use store_core::plumbing::PrefixKey;
use store_core::{Key, KeyBuf};

/// All addresses with the same network prefix. The host bits of `address` are ignored.
///
/// Two subnets overlap only if one contains the other. As a key, a subnet is a prefix of all subnets that it contains. So
/// [`Index::prefix`](store_core::Index::prefix) finds the subnets inside a subnet, and
/// [`Read::find_longest_prefix`](store_core::Read::find_longest_prefix) the smallest one around it.
#[derive(Clone, Copy, Debug)]
pub struct Subnet {
    address: IpAddr,
    prefix_bits: u32,
}

impl Subnet {
    /// Parses a subnet such as `192.168.0.0/16` or `2001:db8::/32`. Leading zeros in an address are invalid.
    ///
    /// As in Go, a subnet of IPv4-mapped IPv6 addresses is an IPv4 subnet: `::ffff:10.0.0.0/104` equals `10.0.0.0/8`.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (address, prefix_bits) = text.split_once('/')?;
        let address: IpAddr = address.parse().ok()?;
        if !prefix_bits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let prefix_bits: u32 = prefix_bits.parse().ok()?;
        if prefix_bits > width(address) {
            return None;
        }
        // A subnet with a shorter prefix also contains addresses that are not mapped.
        let mapped = address.to_canonical();
        Some(
            match prefix_bits.checked_sub(width(address) - width(mapped)) {
                Some(prefix_bits) => Self {
                    address: mapped,
                    prefix_bits,
                },
                None => Self {
                    address,
                    prefix_bits,
                },
            },
        )
    }

    /// Returns the address before the slash.
    #[must_use]
    pub const fn address(&self) -> IpAddr {
        self.address
    }

    /// Returns the number after the slash.
    #[must_use]
    pub const fn prefix_bits(&self) -> u32 {
        self.prefix_bits
    }

    /// Cuts the subnet into parts with a longer prefix, and returns one of them. `None` if there are not so many.
    #[must_use]
    pub fn part(&self, prefix_bits: u32, index: u32) -> Option<Self> {
        let size = 1_u128.checked_shl(width(self.address).checked_sub(prefix_bits)?)?;
        let numbers = self.numbers();
        let first = numbers
            .start()
            .checked_add(size.checked_mul(index.into())?)?;
        (prefix_bits >= self.prefix_bits && numbers.contains(&first)).then(|| Self {
            address: self.numbered(first),
            prefix_bits,
        })
    }

    /// Returns all addresses as numbers.
    pub(crate) fn numbers(&self) -> RangeInclusive<u128> {
        let host = u128::MAX
            .checked_shr(128 - width(self.address) + self.prefix_bits)
            .unwrap_or(0);
        bits(self.address) & !host..=bits(self.address) | host
    }

    /// Returns the address with one of the [`numbers`](Self::numbers).
    pub(crate) fn numbered(&self, number: u128) -> IpAddr {
        match u32::try_from(number) {
            Ok(number) if self.address.is_ipv4() => Ipv4Addr::from_bits(number).into(),
            _ => Ipv6Addr::from_bits(number).into(),
        }
    }

    /// Returns whether the subnet contains an address. Always false for an address of the other family.
    #[must_use]
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        if width(self.address) != width(address) {
            return false;
        }
        let host_bits = width(address) - self.prefix_bits;
        let network = |address| bits(address).checked_shr(host_bits).unwrap_or(0);
        network(self.address) == network(address)
    }

    /// Returns whether any address is in both subnets.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.contains(other.address) || other.contains(self.address)
    }
}

/// Without the host bits: `10.0.1.0/24`.
impl fmt::Display for Subnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}/{}",
            self.numbered(*self.numbers().start()),
            self.prefix_bits
        )
    }
}

/// The subnet that contains only this address.
impl From<IpAddr> for Subnet {
    fn from(address: IpAddr) -> Self {
        let address = address.to_canonical();
        Self {
            address,
            prefix_bits: width(address),
        }
    }
}

/// One byte for the family, then one byte for each bit of the network prefix.
#[cfg(feature = "store")]
impl Key for Subnet {
    fn encode(&self, out: &mut KeyBuf) {
        Self::encode_prefix(self, out);
        out.push_raw(&[0, 0]);
    }
}

#[cfg(feature = "store")]
impl PrefixKey for Subnet {
    type Prefix = Self;

    fn encode_prefix(prefix: &Self, out: &mut KeyBuf) {
        let width = width(prefix.address);
        out.push_raw(if width == 32 { b"4" } else { b"6" });
        let address = bits(prefix.address);
        for bit in 1..=prefix.prefix_bits {
            let is_set = address >> (width - bit) & 1 == 1;
            out.push_raw(if is_set { b"1" } else { b"0" });
        }
    }
}

fn width(address: IpAddr) -> u32 {
    match address {
        IpAddr::V4(_) => 32,
        IpAddr::V6(_) => 128,
    }
}

pub(crate) fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => u128::from(address.to_bits()),
        IpAddr::V6(address) => address.to_bits(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subnet_contains_addresses_with_its_prefix() {
        for (subnet, inside, outside) in [
            ("192.168.0.5/16", "192.168.255.255", "192.169.0.0"),
            ("10.0.0.0/8", "::ffff:10.1.2.3", "11.0.0.0"),
            ("10.0.0.7/32", "10.0.0.7", "10.0.0.8"),
            ("0.0.0.0/0", "255.255.255.255", "::1"),
            ("2001:db8::/32", "2001:db8:1::1", "2001:db9::"),
            ("::/0", "ffff::", "1.2.3.4"),
            ("::ffff:10.0.0.0/104", "10.0.0.1", "11.0.0.1"),
            ("::ffff:10.0.0.7/128", "::ffff:10.0.0.7", "10.0.0.8"),
            ("::ffff:10.0.0.0/96", "192.0.2.1", "::1"),
            ("::ffff:10.0.0.0/80", "::1", "10.0.0.0"),
        ] {
            let subnet = Subnet::parse(subnet).unwrap();
            assert!(subnet.contains(inside.parse().unwrap()), "{subnet:?}");
            assert!(!subnet.contains(outside.parse().unwrap()), "{subnet:?}");
        }
    }

    #[test]
    fn an_address_is_a_subnet() {
        for (address, other) in [("10.0.0.7", "10.0.0.8"), ("::ffff:10.0.0.7", "::1")] {
            let address: IpAddr = address.parse().unwrap();
            let subnet = Subnet::from(address);
            assert!(subnet.contains(address) && !subnet.contains(other.parse().unwrap()));
        }
    }

    #[test]
    fn invalid_cidr_notation() {
        for text in [
            "",
            "bad",
            "10.0.0.1",
            "010.0.0.0/8",
            "10.0.0.0/33",
            "10.0.0.0/",
            "10.0.0.0/+8",
            "::/129",
            "10.0.0.0/8/8",
        ] {
            assert!(Subnet::parse(text).is_none(), "{text}");
        }
    }
}
