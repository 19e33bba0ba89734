//! Carries the unknown entries of a stored object over to the object that replaces it, unless one could land in the wrong place.
//!
//! - A struct in the same place, with the same name and tag, keeps its unknown entries. A struct that is removed takes them along.
//! - An unchanged item of a list is found by its content. Edited items are found by their index, if they stay in their places and have
//!   equal unknown entries.
//! - A struct may have moved if it goes while one of its type comes, or if it equals an old one that has other unknown entries.
//! - An unknown entry of a flattened struct may belong to any of its parts, so these must keep their keys and tags.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::bytes::{hash_bytes, mix};
use super::tree::{Kind, Role, Tree, Unknown};
use crate::object::distance;

/// A write tries this many groups of unknown fields at most. The name of a flattened entry is data, so an object may have many.
const ATTEMPTS_MAX: usize = 32;

/// Returns what `accept` makes of `new` with the unknown entries of `old`. Both have their stowed values opened.
///
/// If not all entries have a certain place, it leaves out those without one that are nil, or whose path `may_go`.
///
/// # Errors
/// The path of another entry that could land in the wrong place.
pub(crate) fn carry<T>(
    old: &Tree,
    new: &Tree,
    may_go: &dyn Fn(&str) -> bool,
    accept: &dyn Fn(&Tree) -> Option<T>,
) -> Result<Option<T>, String> {
    let attempt = |keep: &dyn Fn(&Unknown) -> bool| {
        let (old, mut new, mut moves) = (old.keeping(keep), new.keeping(keep), Moves::default());
        let is_certain = moves.carry(&old, &mut new)
            && moves.gone.is_disjoint(&moves.came)
            && !has_moved_struct(&old, &new);
        is_certain.then(|| accept(&new))?
    };
    if let Some(all) = attempt(&|_| true) {
        return Ok(Some(all));
    }
    // The entries that must stay come first, so that the others cannot stand in their way.
    let mut fields = BTreeSet::new();
    old.visit(&mut |node| {
        fields.extend(
            node.unknown
                .iter()
                .map(|it| (it.is_nil || may_go(&it.path), it.path.as_str(), it.is_nil)),
        );
    });
    let fields = Vec::from_iter(fields);
    let (mut kept, mut result) = (HashSet::new(), None);
    let (needed, optional) = fields.split_at(fields.partition_point(|(may_go, ..)| !may_go));
    let size = fields.len().div_ceil(ATTEMPTS_MAX).max(1);
    for group in needed.chunks(size).chain(optional.chunks(size)) {
        let mut more = kept.clone();
        more.extend(group.iter().map(|(_, path, is_nil)| (*path, *is_nil)));
        match (
            attempt(&|it| more.contains(&(it.path.as_str(), it.is_nil))),
            group[0],
        ) {
            (Some(carried), _) => (kept, result) = (more, Some(carried)),
            (None, (true, ..)) => {}
            (None, (false, path, _)) => return Err(path.to_owned()),
        }
    }
    Ok(result)
}

/// Whether two trees are the same value for their type, apart from the order within hash collections.
pub(crate) fn is_same_value(one: &Tree, other: &Tree) -> bool {
    let shown = |tree: &Tree| {
        let mut bytes = Vec::new();
        tree.visit(&mut |node| {
            bytes.extend(node.type_hash().to_le_bytes());
            bytes.extend(node.parts.iter().flat_map(|(key, _)| key));
            // An opened stowed value has both bytes and a part.
            bytes.extend(node.bytes.iter().filter(|_| node.parts.is_empty()));
        });
        bytes
    };
    distance(&shown(one), &shown(other)) == 0
}

/// Hashes of a node. They replace comparisons of all pairs of nodes.
#[derive(Clone, Copy)]
struct Summary {
    /// Of the value that the type sees.
    value: u64,
    /// Of the unknown entries within it, and their places. Zero if there are none.
    unknown: u64,
}

impl Summary {
    fn of(node: &Tree) -> Self {
        Self::visiting(node, &mut |_, _| {})
    }

    /// Also shows each node within this one to `visit`.
    fn visiting(node: &Tree, visit: &mut dyn FnMut(&Tree, Self)) -> Self {
        let is_opened = node.kind == Kind::Stowed && !node.parts.is_empty();
        let mut value = hash_bytes(0, if is_opened { &[] } else { &node.bytes });
        let entries = node.unknown.iter().map(|it| hash_bytes(0, &it.bytes));
        let mut unknown = entries.fold(0, u64::wrapping_add);
        for (at, (key, part)) in (0..).zip(&node.parts) {
            let part = Self::visiting(part, visit);
            // Sums, because the entries of a map may have any order.
            let place = hash_bytes(if key.is_empty() { at } else { 0 }, key);
            value = value.wrapping_add(mix(place, part.value));
            if part.unknown != 0 {
                unknown = unknown.wrapping_add(mix(place, part.unknown));
            }
        }
        let value = mix(node.type_hash(), value);
        visit(node, Self { value, unknown });
        Self { value, unknown }
    }
}

/// Whether a struct equals an old one, but has the unknown entries of no such struct. It may have been moved or copied from there.
fn has_moved_struct(old: &Tree, new: &Tree) -> bool {
    let mut olds = HashMap::<u64, HashSet<u64>>::new();
    Summary::visiting(old, &mut |_, it| {
        olds.entry(it.value).or_default().insert(it.unknown);
    });
    let mut has_moved = false;
    Summary::visiting(new, &mut |node, it| {
        let is_struct = matches!(node.kind, Kind::Struct(_) | Kind::Flat);
        has_moved |= is_struct
            && olds
                .get(&it.value)
                .is_some_and(|twins| !twins.contains(&it.unknown));
    });
    has_moved
}

#[derive(Default)]
struct Moves {
    /// The types of the removed nodes that had unknown entries.
    gone: HashSet<u64>,
    /// The types of the added nodes.
    came: HashSet<u64>,
}

impl Moves {
    fn remove(&mut self, old: &Tree) {
        old.visit(&mut |node| {
            self.gone
                .extend((!node.unknown.is_empty()).then(|| node.type_hash()));
        });
    }

    fn add(&mut self, new: &Tree) {
        // Only a stowed value that was read from the store has unknown entries already, and those are its own.
        new.visit(&mut |node| {
            self.came
                .extend(node.unknown.is_empty().then(|| node.type_hash()));
        });
    }

    fn carry(&mut self, old: &Tree, new: &mut Tree) -> bool {
        let is_same_variant = old.tags == new.tags || old.kind == Kind::Flat;
        if old.type_hash() != new.type_hash() || !is_same_variant {
            self.remove(old);
            self.add(new);
            return true;
        }
        match old.kind {
            Kind::Scalar => true,
            Kind::Stowed => self.carry_stowed(old, new),
            Kind::List => self.carry_items(old, new),
            Kind::Tuple => self.carry_in_order(old, new),
            Kind::Map | Kind::Flat | Kind::Struct(_) | Kind::Variant(_) => {
                self.carry_entries(old, new)
            }
        }
    }

    fn carry_in_order(&mut self, old: &Tree, new: &mut Tree) -> bool {
        let mut pairs = old.parts.iter().zip(&mut new.parts);
        pairs.all(|((_, old), (_, new))| self.carry(old, new))
    }

    fn carry_stowed(&mut self, old: &Tree, new: &mut Tree) -> bool {
        if old.bytes == new.bytes {
            return true;
        }
        // The program has stowed this value anew, so its bytes have no unknown entries, except in stowed values within it.
        let Some((_, content)) = new.parts.first().filter(|(_, it)| !has_own_unknown(it)) else {
            self.remove(old);
            self.add(new);
            return true;
        };
        let before = Summary::of(content).unknown;
        let is_carried = self.carry_in_order(old, new);
        let content = &new.parts[0].1;
        if Summary::of(content).unknown != before {
            new.bytes = content.to_record();
        }
        is_carried
    }

    fn carry_entries(&mut self, old: &Tree, new: &mut Tree) -> bool {
        let positions = old.positions(new.parts.iter().map(|(key, _)| key.as_slice()));
        let kept: HashSet<usize> = positions.iter().flatten().copied().collect();
        new.unknown = old.unknown_as(Role::Entry).cloned().collect();
        let keeps_parts = kept.len() == old.parts.len() && old.tags == new.tags;
        if old.kind == Kind::Flat && !new.unknown.is_empty() && !keeps_parts {
            return false;
        }
        for at in (0..old.parts.len()).filter(|at| !kept.contains(at)) {
            self.remove(&old.parts[at].1);
        }
        for ((_, part), position) in new.parts.iter_mut().zip(positions) {
            match position {
                None => self.add(part),
                Some(at) if self.carry(&old.parts[at].1, part) => {
                    let of_key = old.parts[at].1.unknown.iter();
                    part.unknown.retain(|it| it.role == Role::Entry);
                    part.unknown
                        .extend(of_key.filter(|it| it.role != Role::Entry).cloned());
                }
                Some(_) => return false,
            }
        }
        true
    }

    fn carry_items(&mut self, old: &Tree, new: &mut Tree) -> bool {
        let summaries =
            |list: &Tree| Vec::from_iter(list.parts.iter().map(|(_, it)| Summary::of(it)));
        let (olds, news) = (summaries(old), summaries(new));
        let Some(Pairing { same, gone, came }) = pair_unchanged(&olds, &news) else {
            return false;
        };
        for (from, to) in same {
            new.parts[to].1.clone_from(&old.parts[from].1);
        }
        // The others were edited in place, if they have the same indexes, and every pairing gives the same result.
        if gone == came
            && gone
                .iter()
                .all(|at| olds[*at].unknown == olds[gone[0]].unknown)
        {
            // An edit cannot reach the twins of an item.
            let has_twins = |at: &usize| old.parts[*at].1.unknown_as(Role::Twin).next().is_some();
            return came
                .iter()
                .all(|at| !has_twins(at) && self.carry(&old.parts[*at].1, &mut new.parts[*at].1));
        }
        for at in gone {
            self.remove(&old.parts[at].1);
        }
        for at in came {
            self.add(&new.parts[at].1);
        }
        true
    }
}

/// Whether a value has unknown entries outside of the stowed values within it.
fn has_own_unknown(node: &Tree) -> bool {
    let mut parts = node.parts.iter();
    node.kind != Kind::Stowed
        && (!node.unknown.is_empty() || parts.any(|(_, it)| has_own_unknown(it)))
}

/// The indexes of the items of a changed list.
struct Pairing {
    /// The old and the new index of each unchanged item.
    same: Vec<(usize, usize)>,
    gone: Vec<usize>,
    came: Vec<usize>,
}

/// Finds the unchanged items by their content. `None` if equal items have different unknown entries, and may have moved.
fn pair_unchanged(olds: &[Summary], news: &[Summary]) -> Option<Pairing> {
    let is_in_place =
        |at: &usize| olds.get(*at).map(|it| it.value) == news.get(*at).map(|it| it.value);
    let (stayed, others): (Vec<_>, Vec<_>) = (0..news.len()).partition(is_in_place);
    let is_only_extended = stayed.len() == olds.len();
    let mut unknown_of = HashMap::new();
    let is_ambiguous =
        |old: &&Summary| *unknown_of.entry(old.value).or_insert(old.unknown) != old.unknown;
    let ambiguous: HashSet<u64> = olds
        .iter()
        .filter(is_ambiguous)
        .map(|it| it.value)
        .collect();
    if !is_only_extended && news.iter().any(|it| ambiguous.contains(&it.value)) {
        return None;
    }
    let mut left = HashMap::<u64, Vec<usize>>::new();
    for at in (0..olds.len()).rev().filter(|at| !is_in_place(at)) {
        left.entry(olds[at].value).or_default().push(at);
    }
    let (mut same, mut came) = (
        Vec::from_iter(stayed.iter().map(|at| (*at, *at))),
        Vec::new(),
    );
    for to in others {
        match left.get_mut(&news[to].value).and_then(Vec::pop) {
            Some(from) => same.push((from, to)),
            None => came.push(to),
        }
    }
    let mut gone: Vec<_> = left.into_values().flatten().collect();
    gone.sort_unstable();
    Some(Pairing { same, gone, came })
}
