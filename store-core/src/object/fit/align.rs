//! Pairs the parts of a tree with those of the stored value from which it was decoded.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use super::bytes::{NIL, entries, hash_bytes, items, mix, stowed, text};
use super::tree::{Kind, Tree};

/// An encoded key and its value.
pub(super) type Entry<'a> = (&'a [u8], &'a [u8]);

/// How the parts of a node correspond to those of a stored value.
#[derive(Default)]
pub(super) struct Alignment<'a> {
    /// The position of a part, and its stored value.
    pub(super) pairs: Vec<(usize, &'a [u8])>,
    /// The stored entries that the node neither has nor skips.
    pub(super) unmatched: Vec<Entry<'a>>,
    /// The parts that have another stored key, or several stored items or entries. The last of each part is also among the pairs.
    pub(super) irregular: BTreeMap<usize, Vec<Entry<'a>>>,
}

/// Aligns the direct parts of a node. `None` if it is another scalar than the stored one, or has another structure.
pub(super) fn align<'a>(node: &Tree, stored: &'a [u8]) -> Option<Alignment<'a>> {
    let Some(mut alignment) = align_in_order(node, stored) else {
        return align_merged_items(node, stored);
    };
    if node.kind == Kind::List
        && let Some(pairs) = pair_items(node, &alignment.pairs)
    {
        alignment.pairs = pairs;
    }
    Some(alignment)
}

fn align_in_order<'a>(node: &Tree, stored: &'a [u8]) -> Option<Alignment<'a>> {
    let mut alignment = Alignment::default();
    match node.kind {
        Kind::Scalar => (node.bytes == stored).then_some(())?,
        Kind::Stowed => (stowed(stored)? == node.bytes).then_some(())?,
        Kind::List | Kind::Tuple => {
            let items = items(stored).filter(|items| items.len() == node.parts.len())?;
            alignment.pairs.extend(items.into_iter().enumerate());
        }
        Kind::Map | Kind::Flat | Kind::Struct(_) | Kind::Variant(_) => {
            let entries = entries(stored)?;
            let mut positions = node.positions(entries.iter().map(|(key, _)| *key));
            if node.kind == Kind::Map && find_changed_keys(node, &entries, &mut positions) {
                return Some(Alignment::of_groups(node, entries, positions));
            }
            for ((key, value), position) in entries.into_iter().zip(positions) {
                match position {
                    Some(at) => alignment.pairs.push((at, value)),
                    None if text(key).is_some_and(|name| node.fields.contains(&name)) => {}
                    None => alignment.unmatched.push((key, value)),
                }
            }
        }
    }
    Some(alignment)
}

impl<'a> Alignment<'a> {
    /// Aligns entries, of which several may belong to one part.
    fn of_groups(node: &Tree, entries: Vec<Entry<'a>>, positions: Vec<Option<usize>>) -> Self {
        let mut alignment = Self::default();
        for (entry, position) in entries.into_iter().zip(positions) {
            match position {
                Some(at) => alignment.irregular.entry(at).or_default().push(entry),
                None => alignment.unmatched.push(entry),
            }
        }
        alignment.irregular.retain(|at, group| {
            let (key, value) = group[group.len() - 1];
            alignment.pairs.push((*at, value));
            group.len() > 1 || key != node.parts[*at].0
        });
        alignment
    }
}

/// Finds the positions of the keys that are structs with other fields than stored. Returns whether there is such a key.
fn find_changed_keys(map: &Tree, entries: &[Entry<'_>], positions: &mut [Option<usize>]) -> bool {
    if positions.iter().all(Option::is_some) {
        return false;
    }
    let own_names = names_in(map.parts.iter().map(|(key, _)| key.as_slice()));
    let all_names = names_in(entries.iter().map(|(key, _)| *key));
    // A name that any stored key has tells keys apart. But a key that an earlier release has added may lack it.
    let of_each: BTreeSet<_> = entries.iter().map(|(key, _)| names_in([*key])).collect();
    let (mut has_found, mut taken) = (false, HashSet::new());
    for names in [all_names].into_iter().chain(of_each.into_iter().rev()) {
        let shared = &own_names & &names;
        let mut index = HashMap::new();
        for at in (0..map.parts.len()).filter(|at| !taken.contains(at)) {
            let hash = hash_shared(&map.parts[at].0, &shared);
            index
                .entry(hash)
                .and_modify(|it| *it = None)
                .or_insert(Some(at));
        }
        for ((key, _), position) in entries.iter().zip(&mut *positions) {
            if position.is_none() && names_in([*key]).is_subset(&names) {
                *position = index.get(&hash_shared(key, &shared)).copied().flatten();
                has_found |= position.is_some();
            }
        }
        taken.extend(positions.iter().flatten().copied());
    }
    has_found
}

/// Returns the encoded names of the entries at any depth of some values.
fn names_in<'a>(values: impl IntoIterator<Item = &'a [u8]>) -> BTreeSet<&'a [u8]> {
    let (mut names, mut left) = (BTreeSet::new(), Vec::from_iter(values));
    while let Some(value) = left.pop() {
        left.extend(items(value).unwrap_or_default());
        for (name, value) in entries(value).unwrap_or_default() {
            names.insert(name);
            left.push(value);
        }
    }
    names
}

/// Hashes a value without its nil entries, and without those whose names are not `shared`.
fn hash_shared(value: &[u8], shared: &BTreeSet<&[u8]>) -> u64 {
    if let Some(items) = items(value) {
        return items
            .iter()
            .fold(1, |hash, it| mix(hash, hash_shared(it, shared)));
    }
    let Some(mut entries) = entries(value) else {
        return hash_bytes(0, value);
    };
    entries.retain(|(name, value)| shared.contains(name) && *value != NIL);
    let hashes = entries
        .iter()
        .map(|(name, value)| hash_bytes(hash_shared(value, shared), name));
    hashes.fold(0, u64::wrapping_add)
}

/// Aligns a set that has fewer items than were stored, because its type ignores the fields in which some of them differ.
fn align_merged_items<'a>(set: &Tree, stored: &'a [u8]) -> Option<Alignment<'a>> {
    let items = items(stored).filter(|it| set.kind == Kind::List && it.len() > set.parts.len())?;
    let mut last = 0;
    let find = |item: &&[u8]| {
        // The search begins at the last match, because the order rarely changes.
        let mut all = (last..set.parts.len()).chain(0..last);
        last = all.find(|at| fits(&set.parts[*at].1, item))?;
        Some(Some(last))
    };
    let positions = items.iter().map(find).collect::<Option<_>>()?;
    let entries = items.into_iter().map(|item| (&[][..], item)).collect();
    Some(Alignment::of_groups(set, entries, positions))
        .filter(|it| it.pairs.len() == set.parts.len())
}

/// Whether each stored scalar that a node has a place for has kept its value.
fn fits(node: &Tree, stored: &[u8]) -> bool {
    let Some(Alignment {
        pairs, unmatched, ..
    }) = align_in_order(node, stored)
    else {
        return align_merged_items(node, stored).is_some();
    };
    if node.kind == Kind::List {
        return pair_items(node, &pairs).is_some();
    }
    // Two variants have no name in common, so no scalar shows that they differ.
    let is_other_variant = pairs.is_empty() && !unmatched.is_empty() && !node.parts.is_empty();
    let mut pairs = pairs.into_iter();
    !is_other_variant && pairs.all(|(at, value)| fits(&node.parts[at].1, value))
}

/// Finds a stored item that fits each item of a list, because a set may have another order. Tries each pair at most once.
fn pair_items<'a>(list: &Tree, in_order: &[(usize, &'a [u8])]) -> Option<Vec<(usize, &'a [u8])>> {
    let item = |at: usize| &list.parts[at].1;
    // Equal bytes come first, because an item with optional fields also fits other items.
    let (mut pairs, moved): (Vec<_>, Vec<_>) = in_order
        .iter()
        .partition(|(at, stored)| item(*at).to_record() == *stored);
    let mut by_bytes = HashMap::<_, Vec<usize>>::new();
    for (at, _) in &moved {
        by_bytes.entry(item(*at).to_record()).or_default().push(*at);
    }
    let mut others = Vec::new();
    for (tried, stored) in moved {
        match by_bytes.get_mut(stored).and_then(Vec::pop) {
            Some(at) => pairs.push((at, stored)),
            None => others.push((tried, stored)),
        }
    }
    let mut left: BTreeSet<_> = by_bytes.into_values().flatten().collect();
    let is_in_place = |(at, stored): &(usize, &[u8])| left.contains(at) && fits(item(*at), stored);
    let (in_place, others): (Vec<_>, Vec<_>) = others.into_iter().partition(is_in_place);
    for (at, stored) in in_place {
        left.remove(&at);
        pairs.push((at, stored));
    }
    for (tried, stored) in others {
        let at = *left
            .iter()
            .find(|at| **at != tried && fits(item(**at), stored))?;
        left.remove(&at);
        pairs.push((at, stored));
    }
    Some(pairs)
}
