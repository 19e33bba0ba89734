//! A value as its `Serialize` shows it. Unlike bytes, this tells structs from maps, and shows skipped fields and tags.

use std::cell::LazyCell;
use std::collections::HashMap;

use proposer::DecodeError;

use super::bytes::{Head, NIL, STOWED, hash_bytes, write_extension};
use crate::object::nesting::READABLE;

/// Decodes the record of a stowed value, and returns its tree.
pub(crate) type Open = fn(&[u8]) -> Result<Tree, DecodeError>;

/// What a node stands for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(in crate::object) enum Kind {
    #[default]
    Scalar,
    /// Once it is opened, its only part is its content.
    Stowed,
    List,
    Tuple,
    Map,
    /// A struct with a flattened field. serde shows neither its name nor its skipped fields.
    Flat,
    Struct(&'static str),
    /// The map around the content of this variant.
    Variant(&'static str),
}

/// A value with its parts. Only the derive names this type.
#[derive(Clone, Debug, Default)]
pub struct Tree {
    pub(in crate::object) kind: Kind,
    /// The encoding of a scalar, or the record of a stowed value.
    pub(in crate::object) bytes: Vec<u8>,
    /// Each with its encoded key, which is empty for an item.
    pub(in crate::object) parts: Vec<(Vec<u8>, Self)>,
    /// The names of a struct's fields, including the skipped ones.
    pub(in crate::object) fields: Vec<&'static str>,
    /// The encoded tags that say which variant a struct is.
    pub(in crate::object) tags: Vec<u8>,
    pub(in crate::object) unknown: Vec<Unknown>,
    pub(in crate::object) open: Option<Open>,
    /// Whether this is the root of a record in the readable encoding.
    pub(in crate::object) is_readable: bool,
}

/// Stored bytes that the type does not know.
#[derive(Clone, Debug)]
pub(in crate::object) struct Unknown {
    pub(super) role: Role,
    /// An encoded key and its value, or only one of them.
    pub(super) bytes: Vec<u8>,
    /// The path of the unknown field in them.
    pub(super) path: String,
    pub(super) is_nil: bool,
}

/// What unknown bytes are to the node that has them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// A further entry of this struct or map.
    Entry,
    /// The stored key of this value of a map. It is a struct with a field that the type's key lacks.
    Key,
    /// Another item or entry that the type takes for this one, because it ignores the field in which they differ.
    Twin,
}

impl Tree {
    /// Returns the record of the value, with its unknown entries.
    pub(crate) fn to_record(&self) -> Vec<u8> {
        let mut out = Vec::from_iter(self.is_readable.then_some(READABLE));
        self.write(&mut out);
        out
    }

    pub(in crate::object) fn write(&self, out: &mut Vec<u8>) {
        match self.kind {
            Kind::Scalar => return out.extend_from_slice(&self.bytes),
            Kind::Stowed => return write_extension(STOWED.cast_unsigned(), &self.bytes, out),
            Kind::List | Kind::Tuple => Head::List(self.stored_len()).write(out),
            _ => Head::Map(self.stored_len()).write(out),
        }
        for (key, part) in &self.parts {
            // Twins come first, because a map keeps the last of its equal keys.
            out.extend(part.unknown_as(Role::Twin).flat_map(|it| &it.bytes));
            out.extend_from_slice(
                part.unknown_as(Role::Key)
                    .next()
                    .map_or(key, |it| &it.bytes),
            );
            part.write(out);
        }
        out.extend(self.unknown_as(Role::Entry).flat_map(|it| &it.bytes));
    }

    /// Returns the number of items or entries, including the unknown ones.
    fn stored_len(&self) -> usize {
        let twins = self
            .parts
            .iter()
            .flat_map(|(_, it)| it.unknown_as(Role::Twin));
        self.parts.len() + twins.count() + self.unknown_as(Role::Entry).count()
    }

    pub(super) fn unknown_as(&self, role: Role) -> impl Iterator<Item = &Unknown> {
        self.unknown.iter().filter(move |it| it.role == role)
    }

    /// Returns a copy that has only some of the unknown bytes.
    pub(super) fn keeping(&self, keep: &dyn Fn(&Unknown) -> bool) -> Self {
        fn retain(node: &mut Tree, keep: &dyn Fn(&Unknown) -> bool) {
            node.unknown.retain(keep);
            node.parts.iter_mut().for_each(|(_, it)| retain(it, keep));
        }
        let mut copy = self.clone();
        retain(&mut copy, keep);
        copy
    }

    /// Returns the position of the part with each of these keys.
    pub(super) fn positions<'k>(&self, keys: impl Iterator<Item = &'k [u8]>) -> Vec<Option<usize>> {
        // The order rarely changes, so most nodes need no index.
        let index = LazyCell::new(|| {
            let own = self.parts.iter().map(|(key, _)| key.as_slice());
            own.zip(0..).collect::<HashMap<_, usize>>()
        });
        let find = |(at, key): (usize, &[u8])| match self.parts.get(at) {
            Some((own, _)) if own == key => Some(at),
            _ => index.get(key).copied(),
        };
        keys.enumerate().map(find).collect()
    }

    /// Returns the key that stands for a part in a path. The keys of a map are data, so nil stands for them.
    pub(super) fn step<'k>(&self, key: &'k [u8]) -> &'k [u8] {
        if self.kind == Kind::Map { NIL } else { key }
    }

    /// Returns a hash of the kind and the name. The fields do not count, because generated code hides those that are `None`.
    pub(super) fn type_hash(&self) -> u64 {
        let (kind, name) = match self.kind {
            Kind::Scalar => (0, ""),
            Kind::Stowed => (1, ""),
            Kind::List => (2, ""),
            Kind::Tuple => (3, ""),
            Kind::Map => (4, ""),
            Kind::Flat => (5, ""),
            Kind::Struct(name) => (6, name),
            Kind::Variant(name) => (7, name),
        };
        hash_bytes(kind, name.as_bytes())
    }

    /// Visits this node and all nodes within it.
    pub(super) fn visit<'a>(&'a self, visit: &mut dyn FnMut(&'a Self)) {
        visit(self);
        for (_, part) in &self.parts {
            part.visit(visit);
        }
    }
}
