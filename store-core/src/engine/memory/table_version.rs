//! The content of one version of a table.

use crate::engine::page_reads::count_page_read;

use super::page::{PageBox, Since};
use super::slots::Slots;

/// A tree of pages in one version. `tree.rs` defines its content.
pub(in crate::engine) struct Tree {
    pub(in crate::engine) root: Option<PageBox>,
    /// Number of entries.
    pub(in crate::engine) len: usize,
    /// Size of its pages in bytes.
    pub(in crate::engine) bytes: usize,
}

/// The content of one version of a table.
pub(in crate::engine) struct TableVersion<O> {
    pub(in crate::engine) slots: Slots<O>,
    pub(in crate::engine) trees: Vec<Tree>,
}

impl Tree {
    pub(in crate::engine) const fn new() -> Self {
        Self {
            root: None,
            len: 0,
            bytes: 0,
        }
    }
}

impl<O> TableVersion<O> {
    /// Returns the same content for another version. `trees` is an empty list to be reused.
    ///
    /// # Safety
    /// The result must become the content of a new version.
    pub(super) unsafe fn share(&self, mut trees: Vec<Tree>) -> Self {
        trees.extend(self.trees.iter().map(|tree| Tree {
            // SAFETY: the caller guarantees it.
            root: tree.root.as_ref().map(|root| unsafe { root.share() }),
            ..*tree
        }));
        // SAFETY: the caller guarantees it.
        let slots = unsafe { self.slots.share() };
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
