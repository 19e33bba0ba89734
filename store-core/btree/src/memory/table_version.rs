//! The content of one version of a table.

use crate::page_reads::count_page_read;

use super::page::{Owner, PageBox, Since, Stamp};
use super::slots::Slots;

/// A B+tree that maps byte keys to slots, in one version.
pub struct Tree {
    pub(super) root: Option<PageBox>,
    pub(super) owner: Owner,
    /// Number of entries.
    pub len: usize,
    /// Number of entries beyond the first one of each object. The table counts them.
    pub repeats: usize,
    /// Size of its pages in bytes.
    pub bytes: usize,
}

/// The content of one version of a table.
pub(crate) struct TableVersion<O> {
    pub(crate) slots: Slots<O>,
    pub(crate) trees: Vec<Tree>,
}

impl Tree {
    pub(crate) const fn new() -> Self {
        Self {
            root: None,
            owner: Owner { table: 0, stamp: 0 },
            len: 0,
            repeats: 0,
            bytes: 0,
        }
    }

    /// Returns this many empty trees.
    pub(super) fn list(len: usize) -> Vec<Self> {
        (0..len).map(|_| Self::new()).collect()
    }

    #[inline]
    pub(crate) const fn root(&self) -> Option<&PageBox> {
        self.root.as_ref()
    }
}

impl<O> TableVersion<O> {
    /// Returns the same content for another version. `trees` is an empty list to be reused.
    ///
    /// # Safety
    /// The result must become the content of the new version with this stamp.
    pub(super) unsafe fn share(&self, stamp: Stamp, mut trees: Vec<Tree>) -> Self {
        trees.reserve(self.trees.len());
        for tree in &self.trees {
            trees.push(Tree {
                // SAFETY: the caller guarantees it.
                root: tree.root.as_ref().map(|root| unsafe { root.share() }),
                owner: Owner {
                    stamp,
                    ..tree.owner
                },
                ..*tree
            });
        }
        // SAFETY: the caller guarantees it.
        let slots = unsafe { self.slots.share(stamp) };
        Self { slots, trees }
    }
}

/// Frees a page and everything below it, as far as it is newer than the given stamp.
///
/// # Safety
/// No version can reach any of these pages.
pub(super) unsafe fn free(page: PageBox, since: Since, release: &mut dyn FnMut(PageBox)) {
    count_page_read();
    if page.born() <= since.parent_stamp {
        return;
    }
    for below in &page.boxes()[page.boxes_changed_since(since)] {
        // SAFETY: the page that contains the original box is freed below. The caller guarantees the rest.
        unsafe { free(below.share(), since, release) };
    }
    release(page);
}
