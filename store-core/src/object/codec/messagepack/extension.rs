//! The stored form of a stowed value: an extension of `MessagePack`. Every encoding keeps it as it is, and no plain value looks like it.

use rmp_serde::MSGPACK_EXT_STRUCT_NAME;
use serde::ser::{Error as _, Serialize, SerializeTuple as _, Serializer};

use crate::object::fit::bytes::STOWED;

const MISPLACED: &str = "a `Stowed` cannot be flattened, or be the only content of an internally tagged variant; make it a named field";

/// Serializes bytes as that extension.
pub(in crate::object) struct Extension<'a>(pub(in crate::object) &'a [u8]);

struct Parts<'a>(&'a [u8]);
struct Bytes<'a>(&'a [u8]);

impl Serialize for Extension<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_newtype_struct(MSGPACK_EXT_STRUCT_NAME, &Parts(self.0))
    }
}

impl Serialize for Parts<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        // Only serde's own adapters for those two places refuse a tuple.
        let begun = out.serialize_tuple(2);
        let mut parts = begun.map_err(|_| S::Error::custom(MISPLACED))?;
        parts.serialize_element(&STOWED)?;
        parts.serialize_element(&Bytes(self.0))?;
        parts.end()
    }
}

impl Serialize for Bytes<'_> {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.serialize_bytes(self.0)
    }
}
