//! The messages of a comparison: a byte with the format, and then `MessagePack` with names. An empty answer says that a step has failed.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Raise it if the hashes of all programs change, too. Members with different formats leave each other out.
const FORMAT: u8 = 1;

/// The hash of each table.
pub(super) type Hashes = BTreeMap<String, u128>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Request {
    /// Take a snapshot for the member `asker`.
    Begin {
        asker: u64,
        release: String,
        /// Always true. Without it, release 0.2.14 does not hash a state with stowed values.
        opens_stowed: bool,
    },
    /// Follow the changes of that snapshot up to this version.
    Hash { asker: u64, version: u64 },
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Answer {
    OtherRelease,
    Begun {
        version: u64,
        /// Always true. Without it, release 0.2.14 leaves this member out.
        opens_stowed: bool,
    },
    Hashed(Hashes),
}

pub(super) fn encode(message: &impl Serialize) -> Vec<u8> {
    let mut out = vec![FORMAT];
    store_core::messagepack::encode(message, &mut out);
    out
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    rmp_serde::from_slice(bytes.strip_prefix(&[FORMAT])?).ok()
}
