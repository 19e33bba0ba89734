//! The memory of a table: pages and slots. Clones of a table share them, and a change copies only the pages that it writes.
//!
//! - A **page** is a node of an index's B+tree. It has words, whose meaning the tree defines. If it is an inner node, it also has a
//!   *box* for each child, which owns the page below.
//! - A **slot** holds one object. Indexes refer to the object by the number of its slot. An update that replaces the object therefore
//!   changes only the indexes whose keys have changed.
//!
//! In this file, `Arc` counts the references to a page, and a shared page is copied before it is written. The module `memory` has the
//! same interface. It is faster and needs `unsafe` code, because it replaces the counts with version stamps. The feature `safe-memory`
//! selects this file instead, and the tests compare the two.

#[path = "safe_memory/any_arc.rs"]
mod any_arc;

use std::ops::Deref;
use std::sync::Arc;

pub use any_arc::{AnyArc, ArcType};

const LEAF_BITS: u32 = 5;
const INNER_BITS: u32 = 6;

/// Marks the end of the free list.
const NONE: u32 = u32::MAX;

/// A tree node: boxes of its child pages, and words whose meaning the tree defines.
#[derive(Clone)]
pub(crate) struct Page {
    boxes: Vec<PageBox>,
    boxes_max: usize,
    words: Vec<u32>,
}

/// Owner of a page.
#[derive(Clone)]
pub(crate) struct PageBox(Arc<Page>);

/// `memory` needs types of their own for write access, to tie them to the open version. Reference counts make any access safe.
pub(crate) type OpenBox<'v> = PageBox;
pub(crate) type OpenPage<'v> = Page;
pub(crate) type OpenPages<'v> = Pages<'v>;

impl PageBox {
    /// Returns the page for writing. Copies it first if it is shared.
    pub(crate) fn get_mut(&mut self, _: &mut Pages<'_>) -> &mut Page {
        Arc::make_mut(&mut self.0)
    }

    /// Does nothing: prefetching only affects speed.
    #[expect(clippy::unused_self, reason = "the twin has the same interface")]
    pub(crate) const fn prefetch(&self) {}
}

impl Deref for PageBox {
    type Target = Page;

    fn deref(&self) -> &Page {
        &self.0
    }
}

impl Page {
    fn size(&self) -> isize {
        (16 + 8 * self.boxes_max + 4 * self.words.len())
            .next_multiple_of(64)
            .cast_signed()
    }

    /// Returns the boxes of the child pages.
    pub(crate) fn boxes(&self) -> &[PageBox] {
        &self.boxes
    }

    /// Returns one child box for writing.
    pub(crate) fn box_mut(&mut self, at: usize) -> &mut PageBox {
        &mut self.boxes[at]
    }

    /// Returns the maximum number of child boxes.
    pub(crate) const fn boxes_max(&self) -> usize {
        self.boxes_max
    }

    /// Inserts a box at position `at`.
    pub(crate) fn insert_box(&mut self, at: usize, page: PageBox) {
        assert!(
            self.boxes.len() < self.boxes_max,
            "a page has room for the box"
        );
        self.boxes.insert(at, page);
    }

    /// Removes and returns a box.
    pub(crate) fn remove_box(&mut self, at: usize) -> PageBox {
        self.boxes.remove(at)
    }

    /// Moves the boxes from `from` on to the end of another page.
    pub(crate) fn move_boxes(&mut self, from: usize, to: &mut Self) {
        to.boxes.extend(self.boxes.drain(from..));
        assert!(
            to.boxes.len() <= to.boxes_max,
            "a page has room for the boxes"
        );
    }

    /// Returns the words.
    pub(crate) fn words(&self) -> &[u32] {
        &self.words
    }

    /// Returns the words for writing.
    pub(crate) fn words_mut(&mut self) -> &mut [u32] {
        &mut self.words
    }
}

/// Allocates and frees pages.
pub(crate) struct Pages<'a> {
    grown: isize,
    of: std::marker::PhantomData<&'a ()>,
}

impl Pages<'_> {
    /// Allocates a page without boxes. The content of its words is undefined.
    pub(crate) fn make(&mut self, boxes_max: usize, words: usize) -> PageBox {
        let page = Page {
            boxes: Vec::with_capacity(boxes_max),
            boxes_max,
            words: vec![0; words],
        };
        self.grown += page.size();
        PageBox(Arc::new(page))
    }

    /// Removes a page from the open version, but not the pages below it.
    pub(crate) fn retire(&mut self, page: PageBox) {
        self.grown -= page.size();
        drop(page);
    }
}

/// The array that owns the objects; see `memory/slots.rs`.
pub struct Slots<O> {
    root: Level<O>,
    height: u32,
    end: u32,
    free: u32,
    /// Size of its pages in bytes; always 0 here.
    pub bytes: usize,
}

enum Level<O> {
    Entries(Arc<Vec<Entry<O>>>),
    Levels(Arc<Vec<Level<O>>>),
}

enum Entry<O> {
    Free { next: u32 },
    Used(Arc<O>),
}

impl<O> Clone for Slots<O> {
    fn clone(&self) -> Self {
        Self {
            root: self.root.clone(),
            ..*self
        }
    }
}

impl<O> Clone for Level<O> {
    fn clone(&self) -> Self {
        match self {
            Self::Entries(entries) => Self::Entries(Arc::clone(entries)),
            Self::Levels(levels) => Self::Levels(Arc::clone(levels)),
        }
    }
}

impl<O> Clone for Entry<O> {
    fn clone(&self) -> Self {
        match self {
            Self::Free { next } => Self::Free { next: *next },
            Self::Used(object) => Self::Used(Arc::clone(object)),
        }
    }
}

impl<O> Default for Slots<O> {
    fn default() -> Self {
        Self {
            root: Level::Entries(Arc::default()),
            height: 0,
            end: 0,
            free: NONE,
            bytes: 0,
        }
    }
}

impl<O> Slots<O> {
    /// Returns the object in a slot that an index refers to.
    ///
    /// # Panics
    /// If the slot is not in use.
    #[must_use]
    pub fn get(&self, slot: u32) -> &Arc<O> {
        self.find(slot)
            .expect("index entries refer only to used slots")
    }

    /// Does nothing: prefetching only affects speed.
    pub const fn prefetch(&self, _: u32) {}

    /// Returns the object in a slot, if the slot exists and is in use.
    #[must_use]
    pub fn find(&self, slot: u32) -> Option<&Arc<O>> {
        if slot >= self.end {
            return None;
        }
        let mut level = &self.root;
        let mut height = self.height;
        loop {
            match level {
                Level::Levels(levels) => {
                    height -= 1;
                    level = &levels[child(slot, height)];
                }
                Level::Entries(entries) => match &entries[slot as usize % (1 << LEAF_BITS)] {
                    Entry::Used(object) => return Some(object),
                    Entry::Free { .. } => return None,
                },
            }
        }
    }

    /// Looks up the objects of `slots`, in order, and stores as many as fit into `out`.
    ///
    /// # Panics
    /// If a slot is not in use.
    pub fn get_all<'a, const N: usize>(&'a self, slots: &[u32], out: &mut [Option<&'a Arc<O>>; N]) {
        for (out, slot) in out.iter_mut().zip(slots) {
            *out = Some(self.get(*slot));
        }
    }

    /// Stores an object in a free slot and returns the slot. Returns `None` if all 2^32 - 1 slots are in use.
    pub(crate) fn insert(&mut self, _: &mut PageWriter<'_, O>, object: Arc<O>) -> Option<u32> {
        let slot = if self.free == NONE {
            self.end
        } else {
            self.free
        };
        if slot == NONE {
            return None;
        }
        if slot == self.end {
            while u64::from(slot) >> (LEAF_BITS + INNER_BITS * self.height) > 0 {
                let below = std::mem::replace(&mut self.root, Level::Entries(Arc::default()));
                self.root = Level::Levels(Arc::new(vec![below]));
                self.height += 1;
            }
        }
        let old = std::mem::replace(self.entry_mut(slot), Entry::Used(object));
        if slot == self.end {
            self.end += 1;
        } else if let Entry::Free { next } = old {
            self.free = next;
        }
        Some(slot)
    }

    /// Replaces the object in a used slot and returns the old one.
    pub(crate) fn replace(
        &mut self,
        _: &mut PageWriter<'_, O>,
        slot: u32,
        object: Arc<O>,
    ) -> Arc<O> {
        self.exchange(slot, Entry::Used(object))
    }

    /// Frees a used slot and returns its object.
    pub(crate) fn remove(&mut self, _: &mut PageWriter<'_, O>, slot: u32) -> Arc<O> {
        let object = self.exchange(slot, Entry::Free { next: self.free });
        self.free = slot;
        object
    }

    fn exchange(&mut self, slot: u32, entry: Entry<O>) -> Arc<O> {
        assert!(
            self.find(slot).is_some(),
            "index entries refer only to used slots"
        );
        match std::mem::replace(self.entry_mut(slot), entry) {
            Entry::Used(object) => object,
            Entry::Free { .. } => unreachable!("the slot was checked above"),
        }
    }

    fn entry_mut(&mut self, slot: u32) -> &mut Entry<O> {
        let mut level = &mut self.root;
        let mut height = self.height;
        loop {
            match level {
                Level::Levels(levels) => {
                    height -= 1;
                    let levels = Arc::make_mut(levels);
                    let at = child(slot, height);
                    if at == levels.len() {
                        levels.push(if height == 0 {
                            Level::Entries(Arc::default())
                        } else {
                            Level::Levels(Arc::default())
                        });
                    }
                    level = &mut levels[at];
                }
                Level::Entries(entries) => {
                    let entries = Arc::make_mut(entries);
                    let at = slot as usize % (1 << LEAF_BITS);
                    if at == entries.len() {
                        entries.push(Entry::Free { next: NONE });
                    }
                    return &mut entries[at];
                }
            }
        }
    }
}

const fn child(slot: u32, level: u32) -> usize {
    (slot >> (LEAF_BITS + INNER_BITS * level)) as usize % (1 << INNER_BITS)
}

/// A B+tree that maps byte keys to slots, in one version.
#[derive(Clone)]
pub struct Tree {
    root: Option<PageBox>,
    /// Number of entries.
    pub len: usize,
    /// Number of entries beyond the first one of each object. The table counts them.
    pub repeats: usize,
    /// Size of its pages in bytes.
    pub bytes: usize,
}

impl Tree {
    pub(crate) const fn new() -> Self {
        Self {
            root: None,
            len: 0,
            repeats: 0,
            bytes: 0,
        }
    }

    pub(crate) const fn root(&self) -> Option<&PageBox> {
        self.root.as_ref()
    }

    /// Lends the root for a change, and updates the size of the tree.
    pub(crate) fn edit<T>(
        &mut self,
        pages: &mut Pages<'_>,
        change: impl for<'v> FnOnce(&mut Option<OpenBox<'v>>, &mut OpenPages<'v>) -> T,
    ) -> T {
        let result = change(&mut self.root, pages);
        self.bytes = self
            .bytes
            .wrapping_add_signed(std::mem::take(&mut pages.grown));
        result
    }
}

/// The content of one version of a table.
pub(crate) struct TableVersion<O> {
    pub(crate) slots: Slots<O>,
    pub(crate) trees: Vec<Tree>,
}

/// Owner of one version of a table.
pub struct VersionHandle<O> {
    content: TableVersion<O>,
}

/// Write access to a version.
pub struct WriteGuard<'a, O> {
    content: &'a mut TableVersion<O>,
}

/// What a change needs besides the content of the version.
pub(crate) struct PageWriter<'a, O> {
    pub(crate) pages: Pages<'a>,
    of: std::marker::PhantomData<O>,
}

/// Memory used by all versions of a table; always 0 here.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Pages in use.
    pub pages: usize,
    /// Size of these pages in bytes.
    pub bytes: usize,
    /// Live versions.
    pub versions: usize,
}

impl<O> VersionHandle<O> {
    /// Creates the first version of a table, with empty trees.
    #[must_use]
    pub fn new(trees: usize) -> Self {
        let trees = (0..trees).map(|_| Tree::new()).collect();
        Self {
            content: TableVersion {
                slots: Slots::default(),
                trees,
            },
        }
    }

    /// Returns the content of the version.
    pub(crate) const fn content(&self) -> &TableVersion<O> {
        &self.content
    }

    /// Starts a change of the version.
    pub fn write(&mut self) -> WriteGuard<'_, O> {
        WriteGuard {
            content: &mut self.content,
        }
    }

    /// Returns a new version with the same content.
    #[must_use]
    pub fn fork(&self) -> Self {
        let TableVersion { slots, trees } = &self.content;
        Self {
            content: TableVersion {
                slots: slots.clone(),
                trees: trees.clone(),
            },
        }
    }

    /// Does nothing: `Arc` frees pages at once.
    pub const fn collect(&self) {}

    /// Returns the memory used by all versions of the table.
    #[must_use]
    pub fn usage(&self) -> Usage {
        Usage::default()
    }
}

impl<O> WriteGuard<'_, O> {
    /// Returns the content, and what a change needs besides it.
    pub(crate) fn parts(&mut self) -> (&mut TableVersion<O>, PageWriter<'_, O>) {
        let pages = Pages {
            grown: 0,
            of: std::marker::PhantomData,
        };
        (
            self.content,
            PageWriter {
                pages,
                of: std::marker::PhantomData,
            },
        )
    }
}

/// Does nothing: prefetching only affects speed.
pub const fn prefetch_whole<T: ?Sized>(_: &T) {}

/// Does nothing, like the other hints.
pub const fn prefetch_address(_: u64, _: usize) {}

/// Does nothing: the size of the system's pages only affects speed.
pub const fn prefer_huge_pages<T>(_: &mut [T]) {}

/// Casts words to bytes.
pub(crate) fn bytes(words: &[u32]) -> &[u8] {
    bytemuck::cast_slice(words)
}

/// Casts words to mutable bytes.
pub(crate) fn bytes_mut(words: &mut [u32]) -> &mut [u8] {
    bytemuck::cast_slice_mut(words)
}
