//! What a type makes of a record, beyond its object. [`examine`](super::examine) finds it.

use std::collections::BTreeSet;

use super::bytes::{hash_bytes, mix};
use super::path;
use super::tree::{Kind, Tree};

/// How an object differs from its record.
#[derive(Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Reading {
    pub(crate) misfits: BTreeSet<Misfit>,
    /// The differences that a higher format, or its `dropped`, allows.
    pub(crate) declared: BTreeSet<Misfit>,
    pub(crate) defaults: BTreeSet<Filled>,
}

/// A part of a record that its object does not reproduce.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Misfit {
    pub(crate) fault: Fault,
    pub(crate) path: String,
    pub(crate) is_stowed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Fault {
    /// The value differs between two decodings.
    Unsteady,
    /// The type reads the value as another one.
    Changed,
    /// The type reads the field, but writes it under another name.
    Aliased,
    /// The type ignores the field. A write carries it along, unless it is nil and has no certain place.
    Unknown,
    /// The type ignores a value other than nil within a part that is converted, so that the object has no place for it.
    Homeless,
    /// The type cannot decode a stowed value.
    Unreadable,
}

impl Fault {
    /// Whether the object has the stored value, in another form or under another name.
    pub(crate) const fn is_read(self) -> bool {
        matches!(self, Self::Unsteady | Self::Changed | Self::Aliased)
    }

    pub(crate) const fn gives_wrong_value(self) -> bool {
        matches!(self, Self::Unsteady | Self::Changed)
    }
}

/// A default that an object has in place of a field that its record lacks, or one part of such a default.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct Filled {
    pub(crate) path: String,
    /// A hash of the names of the field and of its struct. Records that share a mask may have that struct at different paths.
    pub(crate) field: u64,
    /// A hash of the value, without the parts within it. So a struct may gain fields.
    pub(crate) value: u64,
    pub(crate) is_stowed: bool,
}

impl Reading {
    pub(crate) fn has_stowed(&self) -> bool {
        let mut misfits = self.misfits.iter().chain(&self.declared);
        misfits.any(|it| it.is_stowed) || self.defaults.iter().any(|it| it.is_stowed)
    }

    /// Adds the default that a struct has for the part `at`. `outer` is the path of that struct.
    pub(super) fn add_default(&mut self, node: &Tree, at: usize, outer: &str, is_stowed: bool) {
        let name = match node.kind {
            Kind::Struct(name) => name,
            _ => outer,
        };
        let of_struct = Filled {
            path: outer.to_owned(),
            field: hash_bytes(0, name.as_bytes()),
            value: 0,
            is_stowed,
        };
        self.add_part(node, at, &of_struct);
    }

    fn add_part(&mut self, node: &Tree, at: usize, outer: &Filled) {
        let (key, part) = &node.parts[at];
        let mut filled = outer.clone();
        path::push(&mut filled.path, node.step(key));
        filled.field = hash_bytes(outer.field, key);
        filled.value = match part.kind {
            Kind::Scalar => hash_bytes(0, &part.bytes),
            Kind::Stowed | Kind::Flat | Kind::Struct(_) => 0,
            Kind::List | Kind::Tuple | Kind::Map | Kind::Variant(_) => {
                let keys = part.parts.iter().map(|(key, _)| hash_bytes(0, key));
                mix(1, keys.fold(0, u64::wrapping_add))
            }
        };
        for at in 0..part.parts.len() {
            self.add_part(part, at, &filled);
        }
        self.defaults.insert(filled);
    }
}
