//! Index keys that all kinds have in common: `name` and `custom`.

use store_core::plumbing::{Keys, PrefixKey};
use store_core::{Key, KeyBuf};

use crate::wire::IndexEntry;
use crate::{Annotated, FoldedName};

/// The name in the annotations.
pub(super) fn name<O: Annotated>(object: &O, keys: &mut Keys<'_, FoldedName>) {
    keys.push(FoldedName::new(object.name()));
}

/// Each custom index entry in the annotations.
pub(super) fn custom<O: Annotated>(object: &O, keys: &mut Keys<'_, IndexEntry>) {
    for entry in object.indices() {
        keys.push(entry);
    }
}

/// An entry is found by its key together with its value.
///
/// They are encoded separately. SwarmKit joins them with a `|`, which either may contain.
impl Key for IndexEntry {
    fn encode(&self, out: &mut KeyBuf) {
        self.key.encode(out);
        self.val.encode(out);
    }
}

/// A prefix of an entry has the same key and a prefix of the value.
impl PrefixKey for IndexEntry {
    type Prefix = Self;

    fn encode_prefix(prefix: &Self, out: &mut KeyBuf) {
        prefix.key.encode(out);
        String::encode_prefix(&prefix.val, out);
    }
}
