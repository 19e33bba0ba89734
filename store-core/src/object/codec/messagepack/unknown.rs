//! Finds the fields of a message that its type ignores.

use std::any::TypeId;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{decode, encode};
use crate::object::caught::caught;
use crate::object::codec::messagepack::tree_builder::tree;
use crate::object::fit::examine::{Declared, examine};
use crate::object::fit::mask::Mask;
use crate::object::fit::reading::Fault;
use crate::object::nesting::{READABLE, with_stack_for};
use crate::object::with_buffer;

/// Returns the path of a field that `message` has, and that `value` has lost in decoding. One that is nil, false, zero or empty does not count.
pub fn unknown_field<T: Serialize + DeserializeOwned + Sync + 'static>(
    message: &[u8],
    value: &T,
) -> Option<String> {
    let is_readable = message.starts_with(&[READABLE]);
    let view = |bytes: &[u8]| caught(|| tree(&decode::<T>(bytes)?, is_readable));
    let find = || {
        // Usually the sender has the same type, or one with fewer fields.
        let is_contained = with_buffer(|own| {
            encode(value, own);
            own == message || Mask::between(message, own).is_some()
        });
        if is_contained {
            return Ok(None);
        }
        let declared = Declared {
            reader: BuildHasherDefault::<DefaultHasher>::new().hash_one(TypeId::of::<T>()),
            ignores_empty: true,
            ..Declared::default()
        };
        let mut misfits = examine(&mut tree(value, is_readable)?, message, &view, declared)
            .misfits
            .into_iter();
        Ok(misfits.find(|it| matches!(it.fault, Fault::Unknown | Fault::Homeless)))
    };
    // A value that cannot be encoded shows nothing to compare.
    Some(with_stack_for(message, || caught(find)).ok()??.path)
}
