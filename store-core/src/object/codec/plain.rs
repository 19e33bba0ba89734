//! Lets an update skip an index whose fields have not changed. Only `#[derive(Object)]` uses these items.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::marker::PhantomData;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::SystemTime;

/// Equal values of the type have the same keys.
#[doc(hidden)]
pub trait Plain: PartialEq {}

macro_rules! plain {
    ($($type:ty),+) => {$(impl Plain for $type {})+};
}

plain!(
    bool, u8, u16, u32, u64, i8, i16, i32, i64, String, SystemTime
);
plain!(usize, char, IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr);

impl<T: Plain> Plain for Option<T> {}
impl<T: Plain> Plain for Vec<T> {}
impl<T: Plain> Plain for VecDeque<T> {}
impl<T: Plain> Plain for BTreeSet<T> {}
impl<K: Plain, V: Plain> Plain for BTreeMap<K, V> {}
impl<A: Plain, B: Plain> Plain for (A, B) {}

/// Compares values of `T` if it is [`Plain`]. The compiler takes the function of [`NotPlain`] only if there is no other.
#[derive(Debug)]
#[doc(hidden)]
pub struct Probe<T>(PhantomData<T>);

impl<T: Plain> Probe<T> {
    /// Whether two plain values are equal, and so have the same keys.
    pub fn are_identical(one: &T, other: &T) -> bool {
        one == other
    }
}

/// Completes [`Probe`].
#[doc(hidden)]
pub trait NotPlain {
    /// Returns false, because equal values of another type may have different keys.
    #[must_use]
    fn are_identical<T>(_: &T, _: &T) -> bool {
        false
    }
}

impl<T> NotPlain for Probe<T> {}
