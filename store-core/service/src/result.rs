//! Encodes replies and refusals, with the notes that another release of the program needs to repeat them.
//!
//! If there are notes, they follow the value as a second `MessagePack` value. Release 0.2.4 does not read beyond the first value, and keeps
//! both in its receipts. It would drop a new field of a receipt.

use std::cell::RefCell;
use std::collections::BTreeMap;

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use store_core::__private::messagepack::with_stack_for;
use store_core::Schema;
use store_core::plumbing::KindDef;

use crate::fingerprint::Fingerprint;
use crate::message::{Answer, Excess, decode_value, encode, encode_value, split_mark};
use crate::objects_within::converting;

/// What follows a reply or a refusal.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Notes {
    /// The tables of the objects in the value, with the formats that these objects have.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    formats: BTreeMap<String, u32>,
    /// The fingerprint of the command with sorted fields, if the receipt has another one.
    #[serde(with = "serde_bytes", skip_serializing_if = "Option::is_none")]
    pub(crate) sorted: Option<Fingerprint>,
}

impl Notes {
    /// Returns the notes of an encoded reply or refusal.
    pub(crate) fn of(result: &[u8]) -> Result<Self, String> {
        let (_, mut rest) = split_mark(result);
        let skipped = with_stack_for(result, || rmp_serde::from_read::<_, IgnoredAny>(&mut rest));
        if skipped.is_err() || rest.is_empty() {
            return Ok(Self::default());
        }
        decode_value(rest)
    }
}

/// Encodes a reply or a refusal, and checks that the caller can read it. `name` says which it is.
pub(crate) fn encode_result<S: Schema, T: Serialize + DeserializeOwned + Send>(
    value: &T,
    name: &str,
    sorted: Option<Fingerprint>,
    max: usize,
) -> Result<Vec<u8>, Answer> {
    let mut bytes = encode_value(value)
        .map_err(|error| Answer::Failed(format!("its {name} cannot be encoded: {error}")))?;
    let size = bytes.len();
    if size > max {
        return Err(Answer::TooMuch(Excess::Reply { size, max }));
    }
    decode_value::<T>(&bytes)
        .map_err(|error| Answer::Failed(format!("its {name} cannot be decoded: {error}")))?;
    let formats = with_stack_for(&bytes, || {
        let formats = RefCell::new(BTreeMap::new());
        // This pass only collects the tables. The one above decides whether the value can be decoded.
        drop(converting::<S, T>(&bytes, &|kind, object| {
            formats
                .borrow_mut()
                .insert(kind.table().to_owned(), kind.format());
            Ok(object)
        }));
        formats.into_inner()
    });
    if !formats.is_empty() || sorted.is_some() {
        bytes.extend(encode(&Notes { formats, sorted }));
    }
    Ok(bytes)
}

/// Decodes a reply or a refusal, and converts the objects in it that have an earlier format.
pub(crate) fn decode_result<S: Schema, T: DeserializeOwned + Send>(
    bytes: &[u8],
) -> Result<T, String> {
    let Notes { formats, .. } = Notes::of(bytes)?;
    let other_format = |kind: &KindDef| {
        let format = formats.get(kind.table()).copied();
        format.filter(|format| *format != kind.format())
    };
    let converted = || {
        converting::<S, T>(bytes, &|kind, object| match other_format(kind) {
            Some(format) => kind.convert(format, &object),
            // Release 0.2.4 wrote no notes. But if an object does not fit format 2, only one format is left.
            None if formats.is_empty() && kind.format() == 2 => kind
                .convert(2, &object)
                .or_else(|_| kind.convert(1, &object)),
            None => Ok(object),
        })
    };
    if S::def()
        .kinds()
        .iter()
        .any(|kind| other_format(kind).is_some())
    {
        return with_stack_for(bytes, converted);
    }
    decode_value(bytes).or_else(|error| with_stack_for(bytes, converted).map_err(|_| error))
}
