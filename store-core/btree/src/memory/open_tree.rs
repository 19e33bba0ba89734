//! Safe write access to the pages of a tree.
//!
//! Writing or retiring a page is sound only with the [`Pages`] of the version that owns its box. [`Tree::edit`] checks that once, for the
//! root. It then lends the boxes with a lifetime `'v` that is unique to that call. So the compiler refuses to let a box leave the call, or
//! meet the pages of another version.

use std::marker::PhantomData;
use std::ops::Deref;
use std::ptr;

use super::page::{Page, PageBox, Pages};
use super::table_version::Tree;

/// Makes `'v` invariant, so that the lifetimes of two calls are never converted to a common one.
type Brand<'v> = PhantomData<fn(&'v ()) -> &'v ()>;

/// A [`PageBox`] of the open version.
#[repr(transparent)]
pub(crate) struct OpenBox<'v>(Brand<'v>, PageBox);

/// A [`Page`] that only the open version sees.
#[repr(transparent)]
pub(crate) struct OpenPage<'v>(Brand<'v>, Page);

/// The [`Pages`] of the open version.
pub(crate) struct OpenPages<'v>(Brand<'v>, Pages<'v>);

impl Tree {
    /// Lends the root for a change, and updates the size of the tree.
    ///
    /// # Panics
    /// If the tree belongs to another version than `pages`.
    #[inline]
    pub(crate) fn edit<T>(
        &mut self,
        pages: &mut Pages<'_>,
        change: impl for<'v> FnOnce(&mut Option<OpenBox<'v>>, &mut OpenPages<'v>) -> T,
    ) -> T {
        pages.claim(&mut self.owner, self.root.is_none());
        let mut pages = OpenPages(PhantomData, pages.reborrow());
        // SAFETY: an `OpenBox` is a transparent wrapper of a non-null pointer, so the two options have the same layout.
        let root = unsafe { &mut *ptr::from_mut(&mut self.root).cast() };
        let result = change(root, &mut pages);
        self.bytes = self.bytes.wrapping_add_signed(pages.1.take_grown());
        result
    }
}

impl<'v> OpenBox<'v> {
    /// Returns the page for writing. Copies it first if another version may see it.
    #[inline]
    pub(crate) fn get_mut(&mut self, pages: &mut OpenPages<'v>) -> &mut OpenPage<'v> {
        // SAFETY: the box and the pages have the same `'v`, so they belong to one version.
        let page = unsafe { self.1.get_mut(&mut pages.1) };
        // SAFETY: an `OpenPage` is a transparent wrapper. The boxes in the page belong to that version too.
        unsafe { &mut *(ptr::from_mut(page) as *mut OpenPage<'v>) }
    }
}

impl<'v> OpenPage<'v> {
    /// Returns one child box for writing.
    #[inline]
    pub(crate) fn box_mut(&mut self, at: usize) -> &mut OpenBox<'v> {
        // SAFETY: an `OpenBox` is a transparent wrapper, and the box belongs to the version of this page.
        unsafe { &mut *ptr::from_mut(self.1.box_mut(at)).cast() }
    }

    /// Inserts a box at position `at`.
    pub(crate) fn insert_box(&mut self, at: usize, page: OpenBox<'v>) {
        self.1.insert_box(at, page.1);
    }

    /// Removes and returns a box.
    pub(crate) fn remove_box(&mut self, at: usize) -> OpenBox<'v> {
        OpenBox(PhantomData, self.1.remove_box(at))
    }

    /// Moves the boxes from `from` on to the end of another page.
    pub(crate) fn move_boxes(&mut self, from: usize, to: &mut Self) {
        self.1.move_boxes(from, &mut to.1);
    }

    /// Returns the words for writing.
    #[inline]
    pub(crate) fn words_mut(&mut self) -> &mut [u32] {
        self.1.words_mut()
    }
}

impl<'v> OpenPages<'v> {
    /// Allocates a page without boxes. The content of its words is undefined.
    pub(crate) fn make(&mut self, boxes_max: usize, words: usize) -> OpenBox<'v> {
        OpenBox(PhantomData, self.1.make(boxes_max, words))
    }

    /// Removes a page from the open version, but not the pages below it.
    pub(crate) fn retire(&mut self, page: OpenBox<'v>) {
        // SAFETY: the box and the pages have the same `'v`, so they belong to one version.
        unsafe { self.1.retire(page.1) };
    }
}

impl Deref for OpenBox<'_> {
    type Target = Page;

    #[inline]
    fn deref(&self) -> &Page {
        &self.1
    }
}

impl Deref for OpenPage<'_> {
    type Target = Page;

    #[inline]
    fn deref(&self) -> &Page {
        &self.1
    }
}
