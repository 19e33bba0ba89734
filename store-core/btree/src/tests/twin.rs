//! Compares `memory` with its safe twin: the same operations on the same forks produce the same pages, key by key, and
//! the same objects.

#![expect(
    clippy::duplicate_mod,
    clippy::unused_self,
    unreachable_pub,
    reason = "the included sources are the same for both twins"
)]

#[path = "../btree/entries.rs"]
#[expect(dead_code, reason = "the twin is not built in bulk")]
mod entries;
#[path = "../btree/node.rs"]
mod node;
#[path = "../safe_memory.rs"]
#[expect(
    dead_code,
    unused_imports,
    reason = "the tree uses only part of the twin"
)]
mod safe_memory;
#[path = "../btree/tree.rs"]
#[expect(dead_code, reason = "as above")]
mod tree;

use std::sync::Arc;

use proptest::prelude::*;
use safe_memory as memory;

use crate::page_reads;

/// The keys by slot.
struct Keys(Vec<Vec<u8>>);

impl crate::btree::tree::FullKeys for Keys {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        visit(&self.0[slot as usize]);
    }
}

impl tree::FullKeys for Keys {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        visit(&self.0[slot as usize]);
    }
}

/// Lists a tree page by page: level, key and value of each entry.
macro_rules! dump {
    ($name:ident, $page:ty, $node:path) => {
        fn $name(page: &$page, out: &mut Vec<(usize, Vec<u8>, u32)>) {
            let node = $node(page);
            for at in 0..node.len() {
                let mut key = Vec::new();
                node.push_key(at, &mut key);
                out.push((page.boxes().len(), key, node.values()[at]));
            }
            page.boxes().iter().for_each(|below| $name(below, out));
        }
    };
}

dump!(dump, crate::memory::Page, crate::btree::tree::node);
dump!(dump_twin, memory::Page, tree::node);

struct Pair {
    ours: crate::memory::VersionHandle<u32>,
    twin: memory::VersionHandle<u32>,
    /// For each used slot, whether the tree contains its key.
    slots: Vec<u32>,
}

impl Pair {
    fn fork(&self) -> Self {
        Self {
            ours: self.ours.fork(),
            twin: self.twin.fork(),
            slots: self.slots.clone(),
        }
    }

    /// Stores an object, and inserts the key of its slot into the tree if it is not there.
    fn insert(&mut self, keys: &Keys, value: u32) {
        if self.slots.len() == keys.0.len() {
            return;
        }
        let mut guard = self.ours.write();
        let (content, mut writer) = guard.parts();
        let slot = content.slots.insert(&mut writer, Arc::new(value)).unwrap();
        let key = &keys.0[slot as usize];
        let new = crate::btree::tree::Addition {
            key,
            slot,
            min_prefix_len: 0,
        };
        content.trees[0].insert(&mut writer.pages, new, keys);
        drop(guard);

        let mut guard = self.twin.write();
        let (content, mut writer) = guard.parts();
        assert_eq!(
            content.slots.insert(&mut writer, Arc::new(value)),
            Some(slot)
        );
        let new = tree::Addition {
            key,
            slot,
            min_prefix_len: 0,
        };
        content.trees[0].insert(&mut writer.pages, new, keys);
        self.slots.push(slot);
    }

    fn replace(&mut self, at: usize, value: u32) {
        let Some(slot) = self.slots.get(at % self.slots.len().max(1)) else {
            return;
        };
        let mut guard = self.ours.write();
        let (content, mut writer) = guard.parts();
        let old = content.slots.replace(&mut writer, *slot, Arc::new(value));
        drop(guard);
        let mut guard = self.twin.write();
        let (content, mut writer) = guard.parts();
        assert_eq!(
            content.slots.replace(&mut writer, *slot, Arc::new(value)),
            old
        );
    }

    fn remove(&mut self, keys: &Keys, at: usize) {
        if self.slots.is_empty() {
            return;
        }
        let slot = self.slots.swap_remove(at % self.slots.len());
        let key = &keys.0[slot as usize];
        let mut guard = self.ours.write();
        let (content, mut writer) = guard.parts();
        content.trees[0].remove(&mut writer.pages, key, slot);
        let old = content.slots.remove(&mut writer, slot);
        drop(guard);
        let mut guard = self.twin.write();
        let (content, mut writer) = guard.parts();
        content.trees[0].remove(&mut writer.pages, key, slot);
        assert_eq!(content.slots.remove(&mut writer, slot), old);
    }

    fn compare(&self) {
        let (ours, twin) = (self.ours.content(), self.twin.content());
        for slot in &self.slots {
            assert_eq!(ours.slots.get(*slot), twin.slots.get(*slot));
        }
        assert_eq!(ours.trees[0].len, self.slots.len());
        assert_eq!(ours.trees[0].bytes, twin.trees[0].bytes);
        let (mut pages, mut twins) = (Vec::new(), Vec::new());
        if let Some(root) = ours.trees[0].root() {
            dump(root, &mut pages);
        }
        if let Some(root) = twin.trees[0].root() {
            dump_twin(root, &mut twins);
        }
        assert_eq!(pages, twins);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 48, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn both_twins_do_the_same(seed in any::<u64>(), steps in prop::collection::vec((0_u8..10, any::<usize>(), any::<u32>()), 1..300)) {
        let keys = Keys((0..2_000_u64).map(|at| {
            let number = (at ^ seed).wrapping_mul(0x9e37_79b9_7f4a_7c15);
            // Some keys have a long common prefix.
            let head = if at % 3 == 0 { vec![b'g'; 30] } else { Vec::new() };
            [head, number.to_be_bytes()[..3].to_vec(), at.to_be_bytes().to_vec()].concat()
        }).collect());
        let mut versions = vec![Pair {
            ours: crate::memory::VersionHandle::new(1),
            twin: memory::VersionHandle::new(1),
            slots: Vec::new(),
        }];
        for (step, which, value) in steps {
            let at = which % versions.len();
            match step {
                0..=3 => (0..value % 60).for_each(|more| versions[at].insert(&keys, value ^ more)),
                4 => versions[at].replace(which, value),
                5 | 6 => (0..value % 40).for_each(|more| versions[at].remove(&keys, which ^ more as usize)),
                7 => {
                    let fork = versions[at].fork();
                    versions.push(fork);
                }
                8 if versions.len() > 1 => drop(versions.swap_remove(at)),
                _ => versions[at].ours.collect(),
            }
        }
        versions.iter().for_each(Pair::compare);
    }
}
