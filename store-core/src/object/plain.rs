//! The types whose values always come back unchanged from `MessagePack`. Only `#[derive(Object)]` uses these items.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::marker::PhantomData;

use crate::object::meta::Meta;

/// Every value of the type can be encoded, and is decoded as an equal one. Its depth is bounded, because no such type is recursive.
pub trait Plain {}

/// A plain type that is never encoded as nil, so that `Some` of it differs from `None`.
pub trait NeverNil: Plain {}

macro_rules! never_nil {
    ($($type:ty),+) => {$(
        impl Plain for $type {}
        impl NeverNil for $type {}
    )+};
}

never_nil!(bool, u8, u16, u32, u64, i8, i16, i32, i64, String, Meta);

impl<T: NeverNil> Plain for Option<T> {}
impl<T: Plain> Plain for Vec<T> {}
impl<T: Plain> NeverNil for Vec<T> {}
impl<T: Plain> Plain for VecDeque<T> {}
impl<T: Plain> NeverNil for VecDeque<T> {}
impl<T: Plain> Plain for BTreeSet<T> {}
impl<T: Plain> NeverNil for BTreeSet<T> {}
impl<K: Plain, V: Plain> Plain for BTreeMap<K, V> {}
impl<K: Plain, V: Plain> NeverNil for BTreeMap<K, V> {}
impl<A: Plain, B: Plain> Plain for (A, B) {}
impl<A: Plain, B: Plain> NeverNil for (A, B) {}

/// `Probe::<T>::IS_PLAIN` says whether `T` is [`Plain`]: the compiler takes the constant of [`NotPlain`] only if there is no other.
#[derive(Debug)]
pub struct Probe<T>(PhantomData<T>);

impl<T: Plain> Probe<T> {
    /// The answer for a plain type.
    pub const IS_PLAIN: bool = true;
}

impl<T: Plain + PartialEq> Probe<T> {
    /// Whether two plain values are equal, and so have the same keys.
    pub fn are_identical(one: &T, other: &T) -> bool {
        one == other
    }
}

/// Completes [`Probe`].
pub trait NotPlain {
    /// The answer for any other type.
    const IS_PLAIN: bool = false;

    /// Returns false, because equal values of another type may have different keys.
    #[must_use]
    fn are_identical<T>(_: &T, _: &T) -> bool {
        false
    }
}

impl<T> NotPlain for Probe<T> {}
