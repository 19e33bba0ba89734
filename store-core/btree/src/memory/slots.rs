//! Slots: a persistent array that owns the objects of a table. An object keeps its slot number as long as it lives.
//!
//! The array is a radix tree of pages. Each slot records the version that stored its object, so that the object can be
//! freed as soon as no version sees it. Free slots form a linked list inside the array. So the next slot to be assigned
//! is part of the state, and a rollback restores it.
//!
//! Invariants:
//! 1. Above the leaves there are `height` levels of inner pages. All pages on the path to a slot below `end` exist, and
//!    the slot either holds an object or is in the free list.
//! 2. All versions together own one strong count of each object. Copying a page copies its entries without counting; the
//!    count is released when no version sees the entry any more.

use std::marker::PhantomData;
use std::mem::ManuallyDrop;
use std::sync::Arc;

use crate::page_reads::count_page_read;

use super::dead::DeadRow;
use super::page::{Owner, Page, PageBox, Since, Stamp};
use super::prefetch::prefetch;
use super::versions::PageWriter;

const LEAF_BITS: u32 = 5;
const LEAF: usize = 1 << LEAF_BITS;
const INNER_BITS: u32 = 6;
const INNER: usize = 1 << INNER_BITS;
/// Height at which the array has room for every slot number.
const HEIGHT_MAX: u32 = (u32::BITS - LEAF_BITS).div_ceil(INNER_BITS);

/// From this height on (more than 131 072 slots), most pages of the array are not in the CPU cache.
const HEIGHT_LARGE: u32 = 3;

/// Marks the end of the free list.
const NONE: u32 = u32::MAX;

/// The array that owns the objects of a table, in one version. An object keeps its slot number as long as it lives.
pub struct Slots<O> {
    root: Option<PageBox>,
    owner: Owner,
    /// Number of levels above the leaves.
    height: u32,
    /// Number of slots ever assigned. Each of them holds an object or is in the free list.
    end: u32,
    free: u32,
    /// Size of its pages in bytes.
    pub bytes: usize,
    of: PhantomData<Arc<O>>,
}

/// The slots of a leaf page. The objects are adjacent, because readers need only them.
#[repr(C)]
struct Leaf<O> {
    objects: [Entry<O>; LEAF],
    /// Stamp of the version that stored the object. In a free slot: the next free slot.
    born: [Stamp; LEAF],
}

/// The object in a slot, or `None` in a free slot.
#[repr(transparent)]
struct Entry<O>(Option<ManuallyDrop<Arc<O>>>);

const LEAF_WORDS: usize = size_of::<Leaf<()>>() / size_of::<u32>();

/// Panic message if an index refers to a free slot.
const IN_USE: &str = "index entries refer only to used slots";

impl<O> Entry<O> {
    const FREE: Self = Self(None);

    const fn of(object: Arc<O>) -> Self {
        Self(Some(ManuallyDrop::new(object)))
    }

    #[inline]
    fn object(&self) -> &Arc<O> {
        self.0.as_deref().expect(IN_USE)
    }
}

impl<O> Default for Slots<O> {
    fn default() -> Self {
        Self {
            root: None,
            owner: Owner::default(),
            height: 0,
            end: 0,
            free: NONE,
            bytes: 0,
            of: PhantomData,
        }
    }
}

impl<O> Slots<O> {
    /// Returns the object in a slot that an index refers to.
    ///
    /// # Panics
    /// If the slot is not in use.
    #[inline]
    #[must_use]
    pub fn get(&self, slot: u32) -> &Arc<O> {
        self.entry(slot, self.height).object()
    }

    /// Prefetches the page of a slot and its parent, because a change will copy them. The slot need not exist.
    #[inline]
    pub fn prefetch(&self, slot: u32) {
        let Some(mut page) = self.root.as_ref().filter(|_| slot < self.end) else {
            return;
        };
        for level in (0..self.height).rev() {
            page = &page.boxes()[child(slot, level)];
            if level <= 1 {
                page.prefetch();
            }
        }
    }

    /// Returns the object in a slot, if the slot exists and is in use.
    #[must_use]
    pub fn find(&self, slot: u32) -> Option<&Arc<O>> {
        let exists = slot < self.end;
        exists.then(|| self.entry(slot, self.height).0.as_deref())?
    }

    /// Looks up the objects of `slots`, in order, and stores as many as fit into `out`. Also prefetches the objects.
    ///
    /// Slots and objects are scattered over memory. This function never reads an object, so the CPU can load many of them
    /// in parallel.
    ///
    /// # Panics
    /// If a slot is not in use.
    pub fn get_all<'a, const N: usize>(&'a self, slots: &[u32], out: &mut [Option<&'a Arc<O>>; N]) {
        // With a constant height, the compiler unrolls the lookup to a few shifts and loads.
        match self.height {
            0 => self.get_all_at::<0, N>(slots, out),
            1 => self.get_all_at::<1, N>(slots, out),
            2 => self.get_all_at::<2, N>(slots, out),
            3 => self.get_all_at::<3, N>(slots, out),
            4 => self.get_all_at::<4, N>(slots, out),
            _ => self.get_all_at::<HEIGHT_MAX, N>(slots, out),
        }
    }

    #[inline]
    fn get_all_at<'a, const HEIGHT: u32, const N: usize>(
        &'a self,
        slots: &[u32],
        out: &mut [Option<&'a Arc<O>>; N],
    ) {
        if HEIGHT >= HEIGHT_LARGE {
            for slot in slots.iter().take(N) {
                prefetch(&raw const *self.entry(*slot, HEIGHT));
            }
        }
        for (slot, out) in slots.iter().zip(out) {
            let object = self.entry(*slot, HEIGHT).object();
            prefetch(&raw const **object);
            *out = Some(object);
        }
    }

    /// Returns the entry of a slot. `height` is that of the array; as a constant, it lets the compiler unroll the loop.
    #[inline]
    fn entry(&self, slot: u32, height: u32) -> &Entry<O> {
        assert!(height == self.height, "the caller knows the height");
        assert!(
            slot < self.end,
            "index entries refer only to existing slots"
        );
        let root = self.root.as_ref().expect("an array with a slot has a page");
        let (mut page, mut shift) = (root.cells(), LEAF_BITS + INNER_BITS * height);
        // SAFETY: all pages on the path to a slot below `end` exist (invariant 1). Inner pages begin with their boxes;
        // leaves have no boxes and begin with their objects. The boxes belong to this version, so their pages are
        // allocated.
        unsafe {
            while shift > LEAF_BITS {
                shift -= INNER_BITS;
                page = (*page.add((slot >> shift) as usize % INNER)).cells();
            }
            &*page.cast::<Entry<O>>().add(slot as usize % LEAF)
        }
    }

    /// Stores an object in a free slot and returns the slot. Returns `None` if all 2^32 - 1 slots are in use.
    pub(crate) fn insert(&mut self, writer: &mut PageWriter<'_, O>, object: Arc<O>) -> Option<u32> {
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
                self.grow(writer);
            }
        }
        let stamp = writer.pages.stamp;
        let (entry, born) = self.slot_mut(writer, slot);
        let next = *born;
        (*entry, *born) = (Entry::of(object), stamp);
        if slot == self.end {
            self.end += 1;
        } else {
            self.free = u32::try_from(next).expect("a free slot contains the next free slot");
        }
        self.bytes = self.bytes.wrapping_add_signed(writer.pages.take_grown());
        Some(slot)
    }

    /// Replaces the object in a used slot and returns the old one.
    pub(crate) fn replace(
        &mut self,
        writer: &mut PageWriter<'_, O>,
        slot: u32,
        object: Arc<O>,
    ) -> Arc<O> {
        let stamp = writer.pages.stamp;
        self.exchange(writer, slot, Some(object), stamp)
    }

    /// Frees a used slot and returns its object.
    pub(crate) fn remove(&mut self, writer: &mut PageWriter<'_, O>, slot: u32) -> Arc<O> {
        let object = self.exchange(writer, slot, None, self.free.into());
        self.free = slot;
        object
    }

    /// Replaces or removes the object in a used slot. For any other slot, it panics and changes no entry.
    #[inline]
    fn exchange(
        &mut self,
        writer: &mut PageWriter<'_, O>,
        slot: u32,
        new: Option<Arc<O>>,
        new_born: Stamp,
    ) -> Arc<O> {
        // Beyond the end, a reused page contains arbitrary data.
        assert!(slot < self.end, "index entries refer only to used slots");
        let parent_stamp = writer.pages.parent_stamp;
        let (entry, born) = self.slot_mut(writer, slot);
        let object = entry.0.take().expect(IN_USE);
        if let Some(new) = new {
            *entry = Entry::of(new);
        }
        let born = std::mem::replace(born, new_born);
        if born > parent_stamp {
            // No other version sees the object: the caller gets the table's strong count.
            return ManuallyDrop::into_inner(object);
        }
        let copy = Arc::clone(&object);
        writer.dead_rows.push(DeadRow { born, object });
        copy
    }

    fn grow(&mut self, writer: &mut PageWriter<'_, O>) {
        writer.pages.claim(&mut self.owner, self.root.is_none());
        let Some(below) = self.root.take() else {
            unreachable!("an array without a page has room for slot 0")
        };
        let mut root = writer.pages.make(INNER, 0);
        // SAFETY: these pages have just made the box.
        unsafe { root.get_mut(&mut writer.pages) }.insert_box(0, below);
        self.root = Some(root);
        self.height += 1;
    }

    /// Returns a slot for writing: an existing one, or the next new one. Copies shared pages on the path.
    fn slot_mut(
        &mut self,
        writer: &mut PageWriter<'_, O>,
        slot: u32,
    ) -> (&mut Entry<O>, &mut Stamp) {
        let pages = &mut writer.pages;
        pages.claim(&mut self.owner, self.root.is_none());
        let root = self.root.get_or_insert_with(|| pages.make(0, LEAF_WORDS));
        // SAFETY: `claim` has checked that the array belongs to the open version.
        let mut page = unsafe { root.get_mut(pages) };
        for level in (0..self.height).rev() {
            let at = child(slot, level);
            if at == page.boxes().len() {
                let new = if level == 0 {
                    pages.make(0, LEAF_WORDS)
                } else {
                    pages.make(INNER, 0)
                };
                page.insert_box(at, new);
            }
            // SAFETY: the box is reachable from that root.
            page = unsafe { page.box_mut(at).get_mut(pages) };
        }
        // SAFETY: the loop has passed all inner pages of this array.
        let (leaf, at) = (unsafe { leaf_mut::<O>(page) }, slot as usize % LEAF);
        if slot == self.end {
            // A reused page contains arbitrary data.
            (leaf.objects[at], leaf.born[at]) = (Entry::FREE, NONE.into());
        }
        (&mut leaf.objects[at], &mut leaf.born[at])
    }

    /// Frees the pages that are newer than the given stamp, and the objects stored since then.
    ///
    /// # Safety
    /// No other version can reach any of these through this array.
    pub(super) unsafe fn free(
        self,
        since: Since,
        release: &mut dyn FnMut(PageBox),
        rows: &mut Vec<Arc<O>>,
    ) {
        if let Some(root) = self.root {
            // SAFETY: the caller guarantees it, and the root has this height.
            unsafe { free(root, self.height, 0, self.end, since, release, rows) };
        }
    }

    /// Returns a second handle of the same array, for another version.
    ///
    /// # Safety
    /// The new handle must become part of a version that has no handle of this array yet.
    pub(super) unsafe fn share(&self, stamp: Stamp) -> Self {
        // SAFETY: the caller guarantees it.
        let root = self.root.as_ref().map(|root| unsafe { root.share() });
        let owner = Owner {
            stamp,
            ..self.owner
        };
        Self {
            root,
            owner,
            ..*self
        }
    }
}

/// Frees a page and everything below it, as far as it is newer than the given stamp.
///
/// # Safety
/// The page has this height in an array of `O` with `end` slots, and begins with slot `first`. No version can reach what is freed.
unsafe fn free<O>(
    page: PageBox,
    height: u32,
    first: u32,
    end: u32,
    since: Since,
    release: &mut dyn FnMut(PageBox),
    rows: &mut Vec<Arc<O>>,
) {
    count_page_read();
    if page.born() <= since.parent_stamp {
        return;
    }
    if height == 0 {
        let used = ((end - first) as usize).min(LEAF);
        // SAFETY: the page has height 0.
        let leaf: &Leaf<O> = unsafe { leaf_of(&page) };
        for (object, born) in leaf.objects[..used].iter().zip(&leaf.born) {
            if let Entry(Some(object)) = object
                && *born > since.parent_stamp
            {
                // SAFETY: no version sees the slot any more, so the table's strong count is released here. This happens
                // once: if several pages hold the object, all but one of them are older.
                rows.push(ManuallyDrop::into_inner(unsafe { std::ptr::read(object) }));
            }
        }
    }
    let made = page.boxes_changed_since(since);
    for (at, below) in (0..).zip(page.boxes()).take(made.end).skip(made.start) {
        let first = first + (at << (LEAF_BITS + INNER_BITS * (height - 1)));
        // SAFETY: the page that contains the original box is freed below. The caller guarantees the rest.
        unsafe { free(below.share(), height - 1, first, end, since, release, rows) };
    }
    release(page);
}

/// Returns the index of the child that contains a slot. `level` 0 is just above the leaves.
const fn child(slot: u32, level: u32) -> usize {
    (slot >> (LEAF_BITS + INNER_BITS * level)) as usize % INNER
}

/// # Safety
/// The page is a leaf of an array of `O`.
unsafe fn leaf_of<O>(page: &Page) -> &Leaf<O> {
    let words = page.words();
    assert!(words.len() == LEAF_WORDS, "a leaf holds its slots");
    // SAFETY: the words have the size of the slots. They follow a 16-byte head and no boxes, so they have the alignment
    // too. Callers only read slots that have been assigned, and those are initialized.
    unsafe { &*words.as_ptr().cast() }
}

/// # Safety
/// Like [`leaf_of`].
unsafe fn leaf_mut<O>(page: &mut Page) -> &mut Leaf<O> {
    let words = page.words_mut();
    assert!(words.len() == LEAF_WORDS, "a leaf holds its slots");
    // SAFETY: as in `leaf_of`. The reference to the page is exclusive, so this one is too.
    unsafe { &mut *words.as_mut_ptr().cast() }
}
