//! Pairs the parts of a tree with those of the stored value from which it was decoded.

use std::collections::HashMap;

use super::bytes::{entries, items, stowed, text};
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
}

/// Aligns the direct parts of a node. `None` if it is another scalar than the stored one, or has another structure.
pub(super) fn align<'a>(node: &Tree, stored: &'a [u8]) -> Option<Alignment<'a>> {
    let mut alignment = align_in_order(node, stored)?;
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
            let positions = node.positions(entries.iter().map(|(key, _)| *key));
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

/// Whether each stored scalar that a node has a place for has kept its value.
fn fits(node: &Tree, stored: &[u8]) -> bool {
    let Some(Alignment { pairs, .. }) = align_in_order(node, stored) else {
        return false;
    };
    if node.kind == Kind::List {
        return pair_items(node, &pairs).is_some();
    }
    let mut pairs = pairs.into_iter();
    pairs.all(|(at, value)| fits(&node.parts[at].1, value))
}

/// Finds a stored item that fits each item of a list, because a set may have another order. Tries each pair at most once.
fn pair_items<'a>(list: &Tree, in_order: &[(usize, &'a [u8])]) -> Option<Vec<(usize, &'a [u8])>> {
    let item = |at: usize| &list.parts[at].1;
    let (mut pairs, moved): (Vec<_>, Vec<_>) = in_order
        .iter()
        .partition(|(at, stored)| fits(item(*at), stored));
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
    let mut left: Vec<_> = by_bytes.into_values().flatten().collect();
    left.sort_unstable();
    for (tried, stored) in others {
        let found = left
            .iter()
            .position(|at| *at != tried && fits(item(*at), stored))?;
        pairs.push((left.swap_remove(found), stored));
    }
    Some(pairs)
}
