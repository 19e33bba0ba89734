#![doc = include_str!("../README.md")]

/// The example needs a store, so its own crate cannot test it.
#[cfg(doctest)]
#[doc = include_str!("../../../proposer/postgres/README.md")]
mod postgres {}
