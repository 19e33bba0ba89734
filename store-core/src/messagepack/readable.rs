//! The encoding of tables with `#[object(readable)]`: `MessagePack` in which values have the form that they have in JSON.
//!
//! serde reads flattened fields, and untagged and internally tagged enums, from a buffer that expects that form. So an address within them
//! survives only in this encoding. It begins with the byte `0xc1`, so [`decode`](super::decode) reads both encodings.

pub use crate::object::codec::messagepack::readable::{check, encode, encoded_len};
