//! The encoding of objects that `#[derive(Object)]` uses: `MessagePack` with the names of the fields.
//!
//! Because each field has its name, another release of a program can add, remove, reorder and rename fields with serde's own
//! attributes. [Changing a table](crate::guides::changing_a_table) shows how.
//!
//! Equal objects must have equal encodings. So use a `BTreeMap` where you would use a `HashMap`, whose order differs between
//! processes.

use std::io;

use proposer::DecodeError;
use rmp_serde::encode::write_named;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::object::error::RuleError;

/// Checks that an object can be encoded, for [`Object::check_encoding`](crate::Object::check_encoding).
///
/// # Errors
/// If serde cannot serialize a field. An example is a path that is not UTF-8.
pub fn check(object: &impl Serialize) -> Result<(), RuleError> {
    write_named(&mut io::sink(), object).map_err(RuleError::new)
}

/// Appends an encoded object, for [`Object::encode`](crate::Object::encode).
///
/// # Panics
/// If the object cannot be encoded. [`check`] finds out.
pub fn encode(object: &impl Serialize, out: &mut Vec<u8>) {
    write_named(out, object).expect("the store has checked that the object can be encoded");
}

/// Decodes an object, for [`Object::decode`](crate::Object::decode).
///
/// # Errors
/// If the bytes are not an encoded object, or a field is missing that has no default.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    Ok(rmp_serde::from_slice(bytes)?)
}
