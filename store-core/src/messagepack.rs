//! The encoding of objects that `#[derive(Object)]` uses: `MessagePack` with the names of the fields.
//!
//! Because each field has its name, another release of a program can add, remove, reorder and rename fields.
//! The guide "Changing a table" shows how.
//!
//! A field with `#[serde(skip)]` gets its default on the way. Unless the table is declared exact, the store keeps the decoded object, so the
//! writer sees that at once. The store refuses `Some(None)` and `Some(Value::Null)` if they would be read back as `None`.
//!
//! This encoding is *compact*: an IP address is its bytes, for example. Some values survive only the [`readable`] encoding, in which they
//! have the form that they have in JSON. The store refuses them with a hint at `#[object(readable)]`.
//!
//! Use a `BTreeMap` or `BTreeSet` where you would use a `HashMap` or `HashSet`, whose order differs between processes. Otherwise equal
//! replicas store different bytes, and with a `HashSet` they also have different [digests](crate::Digest).

pub mod readable;

pub use crate::object::codec::messagepack::{check, decode, encode, encoded_len};
