//! The [residues](super::residue) of a table's objects, by their slots: a persistent array. Cloning takes constant time.
//!
//! After a field was added, each object has a mask. Removing it at the object's next write would copy a path of this array, which takes as
//! long as the write. So an entry has the low byte of its object's version, and a shared mask just stops to count when that differs.
//!
//! Invariant: an entry belongs to the object in its slot if and only if it has that object's tag.

use std::sync::Arc;

use proposer::Version;

use crate::schema::residue::Residue;

const BITS: u32 = 6;
const WIDTH: usize = 1 << BITS;

#[derive(Clone, Default)]
pub(crate) struct Residues {
    root: Option<Arc<Page>>,
    /// The number of levels above the leaves.
    height: u32,
    len: usize,
    /// The number of records with an earlier format than their table.
    older: usize,
    /// The number of records with misfits.
    misfitting: usize,
}

#[derive(Clone)]
enum Page {
    Inner(Vec<Option<Arc<Self>>>),
    Leaf(Leaf),
}

#[derive(Clone)]
struct Leaf {
    /// For each slot: a tag, and one more than the position of its residue. Zero stands for none.
    entries: [(u8, u8); WIDTH],
    residues: Vec<Residue>,
}

/// An object, as far as this array knows it.
#[derive(Clone, Copy)]
pub(crate) struct Occupant {
    pub(crate) slot: u32,
    pub(crate) version: Version,
}

const fn tag(version: Version) -> u8 {
    version.get().to_le_bytes()[0]
}

/// Returns the position of a slot in its page at this level.
const fn index(slot: u32, level: u32) -> usize {
    (slot >> (BITS * level)) as usize % WIDTH
}

impl Residues {
    pub(crate) const fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Returns the number of records with an earlier format than their table.
    pub(crate) const fn older(&self) -> usize {
        self.older
    }

    pub(crate) fn get(&self, Occupant { slot, version }: Occupant) -> Option<&Residue> {
        let (own, residue) = self.entry(slot)?;
        (own == tag(version)).then_some(residue)
    }

    fn has_room_for(&self, slot: u32) -> bool {
        u64::from(slot) >> (BITS * (self.height + 1)) == 0
    }

    fn entry(&self, slot: u32) -> Option<(u8, &Residue)> {
        let mut page = self.root.as_deref().filter(|_| self.has_room_for(slot))?;
        for level in (0..=self.height).rev() {
            match page {
                Page::Inner(pages) => page = pages[index(slot, level)].as_deref()?,
                Page::Leaf(leaf) => return leaf.entry(index(slot, 0)),
            }
        }
        None
    }

    /// Notes that an object leaves its slot. `format` is that of the table.
    pub(crate) fn leave(&mut self, old: Occupant, format: u32) {
        let Some(residue) = self.get(old) else { return };
        let (is_older, is_shared) = (residue.format() < format, residue.is_shared());
        self.misfitting -= usize::from(!residue.misfits().is_empty());
        self.len -= 1;
        self.older -= usize::from(is_older);
        if self.len == 0 {
            *self = Self::default();
        } else if !is_shared {
            self.leaf_mut(old.slot).clear(index(old.slot, 0));
        }
    }

    /// Notes that an object enters a slot that is free.
    pub(crate) fn enter(&mut self, new: Occupant, residue: Option<Residue>, format: u32) {
        let at = index(new.slot, 0);
        if let Some(residue) = residue {
            self.len += 1;
            self.misfitting += usize::from(!residue.misfits().is_empty());
            self.older += usize::from(residue.format() < format);
            self.leaf_mut(new.slot).set(at, tag(new.version), residue);
        } else if self.get(new).is_some() {
            // The mask of a former object has the same tag.
            self.leaf_mut(new.slot).clear(at);
        }
    }

    fn leaf_mut(&mut self, slot: u32) -> &mut Leaf {
        while !self.has_room_for(slot) {
            let mut pages = vec![None; WIDTH];
            pages[0] = self.root.take();
            (self.root, self.height) = (Some(Arc::new(Page::Inner(pages))), self.height + 1);
        }
        let (mut place, mut level) = (&mut self.root, self.height);
        loop {
            match Arc::make_mut(place.get_or_insert_with(|| Arc::new(Page::new(level)))) {
                Page::Inner(pages) => (place, level) = (&mut pages[index(slot, level)], level - 1),
                Page::Leaf(leaf) => return leaf,
            }
        }
    }

    /// Visits the slot and the residue of each object that has misfits.
    pub(crate) fn visit_misfits(&self, visit: &mut dyn FnMut(u32, &Residue)) {
        if let Some(root) = self.root.as_ref().filter(|_| self.misfitting > 0) {
            root.visit_misfits(0, visit);
        }
    }
}

impl Page {
    fn new(level: u32) -> Self {
        if level > 0 {
            return Self::Inner(vec![None; WIDTH]);
        }
        Self::Leaf(Leaf {
            entries: [(0, 0); WIDTH],
            residues: Vec::new(),
        })
    }

    /// `number` is the position of this page among those of its level.
    fn visit_misfits(&self, number: u32, visit: &mut dyn FnMut(u32, &Residue)) {
        for (at, inner) in (0..WIDTH).zip(number << BITS..) {
            match self {
                Self::Inner(pages) => pages[at]
                    .iter()
                    .for_each(|it| it.visit_misfits(inner, visit)),
                // Only shared masks outlive their objects.
                Self::Leaf(leaf) => match leaf.entry(at) {
                    Some((_, residue)) if !residue.misfits().is_empty() => visit(inner, residue),
                    _ => {}
                },
            }
        }
    }
}

impl Leaf {
    fn entry(&self, at: usize) -> Option<(u8, &Residue)> {
        let (tag, number) = self.entries[at];
        Some((tag, &self.residues[usize::from(number.checked_sub(1)?)]))
    }

    fn set(&mut self, at: usize, tag: u8, residue: Residue) {
        self.clear(at);
        let shared = self.residues.iter().position(|it| it.is(&residue));
        let position = shared.unwrap_or_else(|| {
            self.residues.push(residue);
            self.residues.len() - 1
        });
        let number = u8::try_from(position + 1).expect("each residue has an entry");
        self.entries[at] = (tag, number);
    }

    fn clear(&mut self, at: usize) {
        let (_, number) = std::mem::take(&mut self.entries[at]);
        if number == 0 || self.entries.iter().any(|(_, other)| *other == number) {
            return;
        }
        self.residues.remove(usize::from(number - 1));
        for (_, other) in &mut self.entries {
            *other -= u8::from(*other > number);
        }
    }
}

#[cfg(all(test, not(loom)))]
mod tests {
    use std::collections::BTreeMap;

    use proposer::testing::{Random, for_each_seed};

    use super::*;

    const FORMAT: u32 = 2;

    type Model = BTreeMap<u32, (Occupant, Option<Residue>)>;

    fn assert_same(residues: &Residues, model: &Model) {
        for (occupant, expected) in model.values() {
            let pair = (residues.get(*occupant), expected.as_ref());
            assert!(
                matches!(pair, (None, None)) || pair.0.zip(pair.1).is_some_and(|(a, b)| a.is(b))
            );
        }
        let all = || {
            model
                .values()
                .filter_map(|(it, residue)| Some((it.slot, residue.as_ref()?)))
        };
        assert_eq!(residues.is_empty(), all().next().is_none());
        assert_eq!(
            residues.older(),
            all().filter(|(_, it)| it.format() < FORMAT).count()
        );
        let mut visited = Vec::new();
        residues.visit_misfits(&mut |slot, _| visited.push(slot));
        let misfitting = all()
            .filter(|(_, it)| !it.is_shared())
            .map(|(slot, _)| slot);
        assert_eq!(visited, Vec::from_iter(misfitting));
    }

    #[test]
    fn it_behaves_like_a_map_although_tags_repeat_and_its_clones_stay() {
        for_each_seed("cargo test --workspace --lib residues", 20, |seed| {
            let (mut random, masks) = (
                Random::new(seed),
                [1, 2].map(|it| Residue::sample(it, true)),
            );
            let (mut residues, mut model) = (Residues::default(), Model::new());
            for _ in 0..300 {
                let before = (residues.clone(), model.clone());
                let slot = [0, 1, 2, 63, 64, 5_000, 300_000, u32::MAX - 64][random.below(8)];
                if let Some((old, _)) = model.remove(&slot) {
                    residues.leave(old, FORMAT);
                }
                let version = Version::new([1, 2, 257][random.below(3)]);
                let residue = match random.below(5) {
                    0 => continue,
                    1 => Some(Residue::sample(1, false)),
                    other => masks.get(other - 2).cloned(),
                };
                residues.enter(Occupant { slot, version }, residue.clone(), FORMAT);
                model.insert(slot, (Occupant { slot, version }, residue));
                assert_same(&residues, &model);
                assert_same(&before.0, &before.1);
            }
        });
    }
}
