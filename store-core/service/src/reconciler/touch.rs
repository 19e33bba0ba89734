//! Recognizes a touch: an update that changes only the version and times of its object.

use store_core::__private::messagepack::{comparing, decoding, with_stack_for};
use store_core::Object;
use store_core::internal::json_fields::is_permutation;

use crate::failure::caught;

/// Whether an update is certainly a touch. Objects need not be `Clone` or `PartialEq`, so this compares their encodings.
pub(super) fn is_touch<O: Object>(old: &O, new: &O) -> bool {
    let bytes = encoding(new);
    let compare = || {
        let mut copy = decoding(|| O::decode(&bytes)).map_err(|error| error.to_string())?;
        copy.set_meta(old.meta());
        let (before, after) = (encoding(old), encoding(&copy));
        if before == after {
            return Ok(true);
        }
        // This decodes the stowed values, so it comes last.
        let has_same_content = || match old.content_hash() {
            Some(hash) => Some(hash) == copy.content_hash(),
            None => encoding(old) == encoding(&copy),
        };
        // A `HashMap` has another order in each copy. The hash ignores that order, but takes all empty values for equal.
        Ok(before.len() == after.len()
            && is_permutation(&before, &after)
            && comparing(has_same_content))
    };
    caught(|| with_stack_for(&bytes, compare)).unwrap_or(false)
}

fn encoding(object: &impl Object) -> Vec<u8> {
    let mut bytes = Vec::new();
    object.encode(&mut bytes);
    bytes
}
