//! Lets the tests of `store-core` see the shape of a tree, and the cost of an operation.

use crate::memory::Tree;
pub use crate::page_reads::{COUNTS_PAGE_READS, count_page_reads};

/// Returns the number of pages on the path from the root to a leaf.
#[must_use]
pub fn height(tree: &Tree) -> usize {
    std::iter::successors(tree.root(), |page| page.boxes().first()).count()
}

/// Returns the words of the root page. An empty tree has none.
#[must_use]
pub fn root_words(tree: &Tree) -> &[u32] {
    tree.root().map_or(&[], |root| root.words())
}
