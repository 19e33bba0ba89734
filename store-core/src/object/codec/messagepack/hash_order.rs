//! Recognizes the lists whose order comes from a hash collection, and so differs in each copy.
//!
//! serde presents a set like a list, so only the name of the type tells them apart. All names come from the compiler, which may change them.
//! Sorting stored items could separate them from another list that a program writes in the same order, so only [`is_collection`] is for
//! stored bytes.

use std::any::type_name;
use std::collections::{HashMap, HashSet, hash_map, hash_set};
use std::iter::{Cloned, Copied, Filter, FilterMap, Map};

/// The names of the types with which a value shows its items.
#[derive(Clone, Copy)]
pub(in crate::object) struct List {
    iterator: &'static str,
    item: &'static str,
}

/// What an iterator takes from a hash collection.
#[derive(PartialEq)]
enum Source {
    /// The collection itself, or the items of a set.
    Whole,
    Entries,
    KeysOrValues,
}

impl List {
    pub(in crate::object) fn of<I: IntoIterator>() -> Self {
        Self {
            iterator: type_name::<I>(),
            item: type_name::<I::Item>(),
        }
    }

    /// Whether it is a `HashMap` or a `HashSet` of any crate, or a reference to one.
    pub(in crate::object) fn is_collection(self) -> bool {
        let own_name = |name| split(name).and_then(|(path, _)| path.rsplit("::").next());
        let collections = [type_name::<HashMap<u8, u8>>(), type_name::<HashSet<()>>()];
        let name = own_name(self.iterator);
        name.is_some() && collections.map(own_name).contains(&name)
    }

    /// Whether its order is random, so that a digest or a hash must ignore it.
    pub(in crate::object) fn has_random_order(self) -> bool {
        self.source().is_some()
    }

    /// Whether its order is also no part of the value. That of a map's keys is, because another list may have the values in that order.
    pub(super) fn is_unordered(self) -> bool {
        // A key or a value may be a tuple, too. The name of the iterator then contains that of the item.
        let has_pairs = self.item.starts_with('(') && !self.iterator.contains(self.item);
        self.source().is_some_and(|source| {
            source == Source::Whole || (source == Source::Entries && has_pairs)
        })
    }

    fn source(self) -> Option<Source> {
        if self.is_collection() {
            return Some(Source::Whole);
        }
        let (mut path, mut arguments) = split(self.iterator)?;
        let is_among = |path, names: &[&'static str]| {
            let mut paths = names.iter().filter_map(|name| split(name));
            paths.any(|(other, _)| other == path)
        };
        // The first argument of each is the iterator whose order it keeps.
        let adapters = [
            type_name::<Map<(), ()>>(),
            type_name::<Filter<(), ()>>(),
            type_name::<FilterMap<(), ()>>(),
            type_name::<Cloned<()>>(),
            type_name::<Copied<()>>(),
        ];
        while is_among(path, &adapters) {
            (path, arguments) = split(arguments)?;
        }
        let of_sets = [
            type_name::<hash_set::Iter<'_, ()>>(),
            type_name::<hash_set::IntoIter<()>>(),
        ];
        let of_entries = [
            type_name::<hash_map::Iter<'_, (), ()>>(),
            type_name::<hash_map::IntoIter<(), ()>>(),
        ];
        let of_halves = [
            type_name::<hash_map::Keys<'_, (), ()>>(),
            type_name::<hash_map::Values<'_, (), ()>>(),
            type_name::<hash_map::IntoKeys<(), ()>>(),
            type_name::<hash_map::IntoValues<(), ()>>(),
        ];
        match path {
            _ if is_among(path, &of_sets) => Some(Source::Whole),
            _ if is_among(path, &of_entries) => Some(Source::Entries),
            _ => is_among(path, &of_halves).then_some(Source::KeysOrValues),
        }
    }
}

/// Returns the path of a generic type, and the text that begins with its arguments.
fn split(name: &'static str) -> Option<(&'static str, &'static str)> {
    name.split_once('<')
}
