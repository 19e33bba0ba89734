//! Pages: the nodes of all trees of a table. A page has the stamp of the version that created it instead of a reference
//! count.
//!
//! Successive versions share pages. The open version changes a page in place if the page is newer than its parent
//! version, because then no other version sees it. Otherwise it copies the page, once, and puts the original on its dead
//! list. Copying a page touches no other page, however many children it has, because there are no counts to update.
//!
//! Invariants that the `SAFETY` comments rely on:
//! 1. *One owner per version*: in the trees of one version, exactly one [`PageBox`] refers to a page. Boxes are never
//!    cloned; only copying a page or forking a whole version duplicates the boxes in it.
//! 2. *Shared pages do not change*: only an open version writes to a page, and only if the page is newer than its parent
//!    version. Nobody else has access to an open version, and no version has been forked from it.
//! 3. *Dead pages stay allocated* until no version can reach them (`versions.rs`).
//! 4. *Unchanged boxes are old*: the boxes of a page outside `Head::changed` are those of the page that it was copied from.

use std::mem::MaybeUninit;
use std::ops::{Deref, Range};
use std::ptr::{self, NonNull};
use std::slice;

use super::pool::Pool;
use super::prefetch::{LINE, prefetch_lines};

/// Number of a version, in order of creation. 0 is before the first version.
pub(super) type Stamp = u64;

/// Lower limit for pages that the open version has replaced by larger ones: the same sizes are rarely needed again.
const OUTGROWN_BYTES_MAX: usize = 64 << 10;
/// Number of cache lines to prefetch per page: all but the tails of a leaf of primary keys, and most of the heads of other pages.
const PREFETCHED: usize = 10;

/// A tree node: words whose meaning the tree defines, then the boxes of its child pages.
#[repr(C)]
pub(crate) struct Page {
    head: Head,
    /// `words` words of four bytes, then room for `boxes_max` page boxes, of which the first `boxes` are in use. The
    /// words come first, so that every search starts in the same cache lines.
    body: [Cell],
}

/// Room for one page box or two words. Copied as raw memory.
type Cell = MaybeUninit<*mut Head>;

#[derive(Clone, Copy)]
#[repr(C)]
struct Head {
    born: Stamp,
    boxes_max: u8,
    boxes: u8,
    /// Range of the boxes that may have changed since the page was created or copied. The end may exceed the number of
    /// boxes.
    changed: (u8, u8),
    words: u32,
}

/// Selects what is freed with a version: everything created after its parent.
#[derive(Clone, Copy)]
pub(super) struct Since {
    pub(super) parent_stamp: Stamp,
    /// Whether versions in between were absorbed. Then `Head::changed` does not cover all changes.
    pub(super) absorbed: bool,
}

/// [`Head::changed`] of a page without changed boxes. Minimum and maximum extend it.
const NONE_CHANGED: (u8, u8) = (u8::MAX, 0);
/// [`Head::changed`] of a page whose boxes have moved.
const ALL_CHANGED: (u8, u8) = (0, u8::MAX);

/// Owner of a page within one version.
///
/// Dropping a box does not free the page; only [`Pages::retire`] removes a page from its version. A lost box is a leak,
/// never a use after free.
#[repr(transparent)]
pub(crate) struct PageBox(NonNull<Head>);

// SAFETY: a page is plain memory that is not tied to a thread. Shared access only reads (invariant 2).
unsafe impl Send for PageBox {}
// SAFETY: as above.
unsafe impl Sync for PageBox {}

impl Head {
    /// Returns the offset of the boxes, in cells.
    const fn boxes_at(self) -> usize {
        (self.words as usize * 4).div_ceil(size_of::<Cell>())
    }

    const fn body_len(self) -> usize {
        self.boxes_at() + self.boxes_max as usize
    }

    const fn size(self) -> usize {
        (size_of::<Self>() + self.body_len() * size_of::<Cell>()).next_multiple_of(LINE)
    }
}

impl PageBox {
    /// Allocates a page with this head.
    #[inline]
    fn allocate(pool: &mut Pool, head: Head) -> Self {
        let page = pool.allocate(head.size()).cast();
        // SAFETY: nothing else refers to the memory, which has room and alignment for a head.
        unsafe { page.write(head) };
        Self(page)
    }

    /// Frees the page. The pool keeps it for reuse if its free pages take at most `free_bytes_max`.
    ///
    /// # Safety
    /// The page comes from this pool, and no version has another box of it.
    #[inline]
    pub(super) unsafe fn release(self, pool: &mut Pool, free_bytes_max: usize) {
        // SAFETY: the caller guarantees it. The size of a page never changes.
        unsafe { pool.release(self.0.cast(), self.size(), free_bytes_max) };
    }

    #[inline]
    fn head(&self) -> Head {
        // SAFETY: the page is allocated as long as one of its boxes exists (invariant 3). Its head is only written
        // through an exclusive reference to the box.
        unsafe { *self.0.as_ptr() }
    }

    #[inline]
    pub(super) fn born(&self) -> Stamp {
        self.head().born
    }

    #[inline]
    pub(super) fn size(&self) -> usize {
        self.head().size()
    }

    /// Returns the address of the page's words, or of its boxes if it has no words.
    pub(super) const fn cells(&self) -> *const PageBox {
        // SAFETY: every page has a head, so this stays within or just behind the allocation.
        unsafe { self.0.as_ptr().add(1).cast() }
    }

    /// Prefetches what a search reads first: the head and the lines after it.
    #[inline]
    pub(crate) fn prefetch(&self) {
        prefetch_lines(self.0.as_ptr().cast(), PREFETCHED);
    }

    #[inline]
    fn raw(&self) -> *mut Page {
        ptr::slice_from_raw_parts_mut(self.0.as_ptr().cast::<Cell>(), self.head().body_len())
            as *mut Page
    }

    /// Returns the page for writing. Copies it first if another version may see it.
    ///
    /// # Safety
    /// The box belongs to the open version of `pages`: it is reachable from that version's content, or `pages` has made it.
    #[inline]
    pub(super) unsafe fn get_mut(&mut self, pages: &mut Pages<'_>) -> &mut Page {
        if self.born() <= pages.parent_stamp {
            *self = pages.copy(self);
        }
        // SAFETY: no other version sees the page, so it is reachable only through this box (invariants 1 and 2).
        unsafe { &mut *self.raw() }
    }

    /// Returns a second box of the same page, for another version.
    ///
    /// # Safety
    /// The new box must become part of a version that has no box of this page yet.
    pub(super) unsafe fn share(&self) -> Self {
        Self(self.0)
    }
}

impl Deref for PageBox {
    type Target = Page;

    #[inline]
    fn deref(&self) -> &Page {
        // SAFETY: the page is allocated as long as one of its boxes exists (invariant 3). It is written only through an
        // exclusive reference to its only box, or not at all (invariants 1 and 2).
        unsafe { &*self.raw() }
    }
}

impl Page {
    /// Returns the boxes of the child pages.
    #[inline]
    pub(crate) fn boxes(&self) -> &[PageBox] {
        let boxes = usize::from(self.head.boxes);
        // SAFETY: from there on, the body has `boxes_max` cells. The first `boxes` cells hold page boxes, which have the
        // size and alignment of a cell.
        unsafe {
            let first = self.body.as_ptr().add(self.head.boxes_at());
            slice::from_raw_parts(first.cast(), boxes)
        }
    }

    /// Returns one child box for writing.
    #[inline]
    pub(super) fn box_mut(&mut self, at: usize) -> &mut PageBox {
        assert!(at < usize::from(self.head.boxes), "the box exists");
        let (first, end) = &mut self.head.changed;
        let place = u8::try_from(at).expect("the index is below an 8-bit count");
        (*first, *end) = ((*first).min(place), (*end).max(place + 1));
        let cell = &raw mut self.box_cells()[at];
        // SAFETY: as in `boxes`. The reference to the page is exclusive, so this one is too.
        unsafe { &mut *cell.cast() }
    }

    /// Returns the maximum number of child boxes.
    #[inline]
    pub(crate) fn boxes_max(&self) -> usize {
        usize::from(self.head.boxes_max)
    }

    /// Returns the range of boxes that may lead to newer pages.
    pub(super) fn boxes_changed_since(&self, since: Since) -> Range<usize> {
        let boxes = usize::from(self.head.boxes);
        let (first, end) = if since.absorbed {
            ALL_CHANGED
        } else {
            self.head.changed
        };
        usize::from(first).min(boxes)..usize::from(end).min(boxes)
    }

    /// Inserts a box at position `at`.
    #[expect(clippy::needless_pass_by_value, reason = "the box goes into the page")]
    pub(super) fn insert_box(&mut self, at: usize, page: PageBox) {
        let boxes = usize::from(self.head.boxes);
        assert!(
            boxes < self.boxes_max() && at <= boxes,
            "a page has room for the box"
        );
        let cells = self.box_cells();
        cells.copy_within(at..boxes, at + 1);
        cells[at] = Cell::new(page.0.as_ptr());
        self.head.boxes += 1;
        self.head.changed = ALL_CHANGED;
    }

    /// Removes and returns a box.
    pub(super) fn remove_box(&mut self, at: usize) -> PageBox {
        let boxes = usize::from(self.head.boxes);
        assert!(at < boxes, "the removed box exists");
        let cells = self.box_cells();
        // SAFETY: as in `boxes`. The original is overwritten or out of range after this.
        let taken = unsafe { cells.as_ptr().add(at).cast::<PageBox>().read() };
        cells.copy_within(at + 1..boxes, at);
        self.head.boxes -= 1;
        self.head.changed = ALL_CHANGED;
        taken
    }

    /// Moves the boxes from `from` on to the end of another page.
    pub(super) fn move_boxes(&mut self, from: usize, to: &mut Self) {
        let (boxes, others) = (usize::from(self.head.boxes), usize::from(to.head.boxes));
        assert!(
            from <= boxes && others + boxes - from <= to.boxes_max(),
            "a page has room for the boxes"
        );
        to.box_cells()[others..][..boxes - from].copy_from_slice(&self.box_cells()[from..boxes]);
        let moved = u8::try_from(boxes - from).expect("the number of boxes has 8 bits");
        self.head.boxes -= moved;
        to.head.boxes += moved;
        (self.head.changed, to.head.changed) = (ALL_CHANGED, ALL_CHANGED);
    }

    /// Returns the cells for boxes.
    #[inline]
    fn box_cells(&mut self) -> &mut [Cell] {
        let at = self.head.boxes_at();
        &mut self.body[at..]
    }

    /// Returns the words.
    #[inline]
    pub(crate) fn words(&self) -> &[u32] {
        // SAFETY: a cell has room for two words, all bytes of a page are initialized, and the page was allocated for this
        // many words.
        unsafe { slice::from_raw_parts(self.body.as_ptr().cast(), self.head.words as usize) }
    }

    /// Returns the words for writing.
    pub(super) fn words_mut(&mut self) -> &mut [u32] {
        let words = self.head.words as usize;
        // SAFETY: as in `words`. The reference to the page is exclusive, so this one is too.
        unsafe { slice::from_raw_parts_mut(self.body.as_mut_ptr().cast(), words) }
    }
}

/// The version that the pages of a tree or of an array of slots belong to.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Owner {
    /// The address of the table's pool.
    pub(super) table: usize,
    pub(super) stamp: Stamp,
}

/// Allocates and frees pages while one version is open.
pub(crate) struct Pages<'a> {
    pub(super) pool: &'a mut Pool,
    /// Stamp of the open version.
    pub(super) stamp: Stamp,
    /// Stamp of its parent. No other version sees pages that are newer.
    pub(super) parent_stamp: Stamp,
    /// Pages that the open version has replaced, but that other versions may see.
    pub(super) dead: &'a mut Vec<PageBox>,
    /// Growth of the open version in bytes.
    pub(super) grown: isize,
}

impl Pages<'_> {
    /// Checks that a tree or an array belongs to the open version. An empty one becomes a part of it.
    #[inline]
    pub(super) fn claim(&self, owner: &mut Owner, is_empty: bool) {
        let (table, stamp) = (ptr::from_ref::<Pool>(self.pool).addr(), self.stamp);
        let open = Owner { table, stamp };
        assert!(
            is_empty || *owner == open,
            "only its own version changes a page"
        );
        *owner = open;
    }

    /// Returns the same pages for a shorter time, with a count of their own for the growth.
    #[inline]
    pub(super) const fn reborrow(&mut self) -> Pages<'_> {
        Pages {
            pool: self.pool,
            stamp: self.stamp,
            parent_stamp: self.parent_stamp,
            dead: self.dead,
            grown: 0,
        }
    }

    /// Allocates a page for the open version, without boxes. The content of its words is undefined.
    pub(super) fn make(&mut self, boxes_max: usize, words: usize) -> PageBox {
        let head = Head {
            born: self.stamp,
            boxes_max: u8::try_from(boxes_max).expect("a page has at most 128 boxes"),
            boxes: 0,
            changed: NONE_CHANGED,
            words: u32::try_from(words).expect("a page is smaller than 16 GiB"),
        };
        self.grown += head.size().cast_signed();
        PageBox::allocate(self.pool, head)
    }

    /// Removes a page from the open version, but not the pages below it.
    ///
    /// # Safety
    /// The box belongs to the open version: it was taken from that version's content, or these pages have made it.
    pub(super) unsafe fn retire(&mut self, page: PageBox) {
        self.grown -= page.size().cast_signed();
        self.discard(page);
    }

    /// Returns the growth of the open version in bytes since the last call.
    pub(super) fn take_grown(&mut self) -> isize {
        std::mem::take(&mut self.grown)
    }

    fn discard(&mut self, page: PageBox) {
        if page.born() > self.parent_stamp {
            // SAFETY: this was the only box of the page: its version owned one, and no other version sees it.
            unsafe { page.release(self.pool, OUTGROWN_BYTES_MAX) };
        } else {
            self.dead.push(page);
        }
    }

    fn copy(&mut self, page: &PageBox) -> PageBox {
        let old = page.head();
        let copy = PageBox::allocate(
            self.pool,
            Head {
                born: self.stamp,
                changed: NONE_CHANGED,
                ..old
            },
        );
        // SAFETY: both pages have a body of this length, and only this function has access to the new one. The boxes of
        // the old page now belong to this version through the copy, which replaces the old page (invariant 1).
        unsafe {
            let (from, to) = (page.raw(), copy.raw());
            ptr::copy_nonoverlapping(
                (&raw const (*from).body).cast::<Cell>(),
                (&raw mut (*to).body).cast::<Cell>(),
                old.body_len(),
            );
        }
        // SAFETY: the caller overwrites the original box with the one of the copy.
        let old = unsafe { page.share() };
        self.discard(old);
        copy
    }
}
