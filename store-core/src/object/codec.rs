//! Encodes, measures and hashes objects.

#[cfg(feature = "derive")]
mod content_hash;
pub(crate) mod findings;
pub(crate) mod fragile;
#[cfg(feature = "derive")]
pub mod messagepack;
#[cfg(feature = "derive")]
mod plain;
#[cfg(feature = "derive")]
pub(crate) mod stowed;
