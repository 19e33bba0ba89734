//! How other crates read and change a version.
//!
//! The pages of a tree or of the slots live only as long as their version. So no public function returns either of them by value or by
//! mutable reference: the caller could move it out of its version, and read it after that version has ended. A change names its tree by
//! position instead.

use std::sync::Arc;
use std::{fmt, mem};

use crate::btree::sorted_keys::SortedKeys;
use crate::btree::tree::{Addition, FullKeys};
use crate::memory::{Slots, Tree, VersionHandle, WriteGuard};

/// Like [`FullKeys::for_each_key`], during a change. It gets the slots as an argument, because the [`WriteGuard`] has borrowed them.
pub type VisitKeys<'a, O> = dyn Fn(&Slots<O>, u32, &mut dyn FnMut(&[u8])) + 'a;

impl<O> VersionHandle<O> {
    /// Returns the objects of the version.
    #[inline]
    #[must_use]
    pub const fn slots(&self) -> &Slots<O> {
        &self.content().slots
    }

    /// Returns the trees of the version.
    #[inline]
    #[must_use]
    pub const fn trees(&self) -> &[Tree] {
        self.content().trees.as_slice()
    }
}

/// A method that takes the position of a tree panics if there is no such tree.
impl<O> WriteGuard<'_, O> {
    /// Stores an object in a free slot and returns the slot. Returns `None` if all 2^32 - 1 slots are in use.
    #[inline]
    pub fn insert_object(&mut self, object: Arc<O>) -> Option<u32> {
        let (content, mut writer) = self.parts();
        content.slots.insert(&mut writer, object)
    }

    /// Replaces the object in a slot and returns the old one.
    ///
    /// # Panics
    /// If the slot is not in use. The version is unchanged.
    #[inline]
    pub fn replace_object(&mut self, slot: u32, object: Arc<O>) -> Arc<O> {
        let (content, mut writer) = self.parts();
        content.slots.replace(&mut writer, slot, object)
    }

    /// Frees a slot and returns its object.
    ///
    /// # Panics
    /// If the slot is not in use. The version is unchanged.
    #[inline]
    pub fn remove_object(&mut self, slot: u32) -> Arc<O> {
        let (content, mut writer) = self.parts();
        content.slots.remove(&mut writer, slot)
    }

    /// Inserts a key that is not in the tree. `visit_keys` must leave out the keys that the tree does not contain yet.
    #[inline]
    pub fn insert_key(&mut self, tree: usize, new: Addition<'_>, visit_keys: &VisitKeys<'_, O>) {
        let (content, mut writer) = self.parts();
        let slots = &content.slots;
        content.trees[tree].insert(&mut writer.pages, new, &KeysInSlots { slots, visit_keys });
    }

    /// Removes a key.
    ///
    /// # Panics
    /// If the key is not in the tree with this slot.
    #[inline]
    pub fn remove_key(&mut self, tree: usize, key: &[u8], slot: u32) {
        let (content, mut writer) = self.parts();
        content.trees[tree].remove(&mut writer.pages, key, slot);
    }

    /// Returns [`Tree::repeats`] for writing.
    #[inline]
    pub fn repeats_mut(&mut self, tree: usize) -> &mut usize {
        &mut self.parts().0.trees[tree].repeats
    }

    /// Replaces all entries of a tree by keys that have been [sorted](SortedKeys::sort).
    ///
    /// # Complexity
    /// O(n).
    pub fn build_tree(&mut self, tree: usize, keys: &SortedKeys) {
        let (content, mut writer) = self.parts();
        let tree = &mut content.trees[tree];
        mem::replace(tree, Tree::build(keys, &mut writer.pages)).clear(&mut writer.pages);
    }

    /// Adds an empty tree after the others.
    pub fn add_tree(&mut self) {
        self.parts().0.trees.push(Tree::new());
    }

    /// Removes a tree. The position of each later tree falls by one.
    pub fn remove_tree(&mut self, tree: usize) {
        let (content, mut writer) = self.parts();
        content.trees.remove(tree).clear(&mut writer.pages);
    }
}

struct KeysInSlots<'a, O> {
    slots: &'a Slots<O>,
    visit_keys: &'a VisitKeys<'a, O>,
}

impl<O> FullKeys for KeysInSlots<'_, O> {
    fn for_each_key(&self, slot: u32, visit: &mut dyn FnMut(&[u8])) {
        (self.visit_keys)(self.slots, slot, visit);
    }
}

impl<O> fmt::Debug for VersionHandle<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("VersionHandle")
            .field("slots", self.slots())
            .field("trees", &self.trees())
            .finish()
    }
}

impl<O> fmt::Debug for WriteGuard<'_, O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WriteGuard").finish_non_exhaustive()
    }
}

impl<O> fmt::Debug for Slots<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Slots")
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Tree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Tree")
            .field("len", &self.len)
            .field("bytes", &self.bytes)
            .finish_non_exhaustive()
    }
}
