//! Keys for addresses, characters, and the integers whose width or range is special. Each sorts like the `Ord` of its type.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::num::NonZero;

use crate::object::key::{Key, KeyBuf};

/// Implements [`Key`] by converting to another key.
macro_rules! encoded_as {
    ($($(#[$feature:meta])* $type:ty: |$value:ident| $key:expr;)+) => {$(
        $(#[$feature])*
        impl Key for $type {
            fn encode(&self, out: &mut KeyBuf) {
                let $value = *self;
                $key.encode(out);
            }
        }
    )+};
}
pub(in crate::object) use encoded_as;

encoded_as! {
    // The same width on every platform.
    usize: |number| number as u64;
    isize: |number| number as i64;
    char: |letter| u32::from(letter);
    Ipv4Addr: |address| address.octets();
    Ipv6Addr: |address| address.octets();
    SocketAddrV4: |address| (address.ip(), address.port());
    SocketAddrV6: |address| (address.ip(), address.port(), address.flowinfo(), address.scope_id());
}

macro_rules! non_zero {
    ($($int:ty),+) => {
        encoded_as! { $(NonZero<$int>: |number| number.get();)+ }
    };
}

non_zero!(u8, u16, u32, u64, u128, usize);
non_zero!(i8, i16, i32, i64, i128, isize);

/// Every IPv4 address comes before every IPv6 address.
impl Key for IpAddr {
    fn encode(&self, out: &mut KeyBuf) {
        match self {
            Self::V4(address) => (4_u8, address).encode(out),
            Self::V6(address) => (6_u8, address).encode(out),
        }
    }
}

/// Every IPv4 address comes before every IPv6 address.
impl Key for SocketAddr {
    fn encode(&self, out: &mut KeyBuf) {
        match self {
            Self::V4(address) => (4_u8, address).encode(out),
            Self::V6(address) => (6_u8, address).encode(out),
        }
    }
}
