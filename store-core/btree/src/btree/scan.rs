//! Scans a range of a tree leaf by leaf, in either direction.

use std::fmt;

use super::memory::{Page, PageBox, Tree};
use super::tree::{FullKeys, child, is_leaf, node};

/// Maximum height of a tree. With only four children per page, that is a billion leaves.
const HEIGHT_MAX: usize = 16;

/// A scan in progress.
pub struct Scan<'a> {
    tree: &'a Tree,
    reverse: bool,
    /// Inner pages from the root down, each with the index of the child on the path.
    path: [Option<(&'a PageBox, usize)>; HEIGHT_MAX],
    depth: usize,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    NotStarted,
    Running,
    Done,
}

/// Adjacent entries of one leaf.
#[derive(Clone, Copy)]
pub struct Run<'a> {
    leaf: &'a Page,
    /// Position of the first entry in the leaf.
    pub from: usize,
    /// Position after the last entry.
    pub to: usize,
}

impl<'a> Run<'a> {
    /// Returns the slots of the whole leaf; the entries are `from..to`.
    #[cfg_attr(not(debug_assertions), inline)]
    #[must_use]
    pub fn slots(&self) -> &'a [u32] {
        node(self.leaf).values()
    }

    /// Appends as much of the key at a position as the leaf stores.
    ///
    /// # Panics
    /// If the leaf has no such position.
    #[inline]
    pub fn push_stored_key(&self, at: usize, out: &mut Vec<u8>) {
        node(self.leaf).push_key(at, out);
    }

    /// Returns the complete key at a position. The run must come from `tree`.
    ///
    /// # Panics
    /// If the leaf has no such position, or `full` lacks the key.
    #[inline]
    pub fn full_key(&self, tree: &Tree, at: usize, full: &dyn FullKeys) -> Vec<u8> {
        tree.full_key(self.leaf, at, full)
    }

    /// Returns the number of keys in the whole leaf that are smaller than `key`. The run must come from `tree`.
    #[inline]
    pub fn lower_bound(&self, tree: &Tree, key: &[u8], full: &dyn FullKeys) -> usize {
        tree.lower_bound(self.leaf, key, full)
    }

    /// Whether the run has no entries.
    #[inline]
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.from == self.to
    }

    /// Returns the positions of the entries, in the direction of reading.
    #[inline]
    pub fn positions(&self, reverse: bool) -> impl Iterator<Item = usize> + use<> {
        let Self { from, to, .. } = *self;
        (from..to).map(move |at| if reverse { from + to - 1 - at } else { at })
    }

    /// Removes up to `len` entries in the direction of reading, and returns them.
    #[inline]
    #[must_use]
    pub fn take(&mut self, len: usize, reverse: bool) -> Self {
        let (mut taken, len) = (*self, len.min(self.to - self.from));
        if reverse {
            self.to -= len;
            taken.from = self.to;
        } else {
            self.from += len;
            taken.to = self.from;
        }
        taken
    }
}

impl<'a> Scan<'a> {
    /// Starts a scan, in descending order if `reverse` is set.
    #[inline]
    #[must_use]
    pub const fn new(tree: &'a Tree, reverse: bool) -> Self {
        Self {
            tree,
            reverse,
            path: [None; HEIGHT_MAX],
            depth: 0,
            state: State::NotStarted,
        }
    }

    /// Lets the range begin later from the next call on, in the direction of the scan.
    #[inline]
    pub const fn skip(&mut self) {
        self.state = State::NotStarted;
    }

    /// Whether it is known that the range has no further entries.
    #[inline]
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.state == State::Done
    }

    /// Returns the entries of the next leaf that lie in the range. Every call must pass the same range, unless it [skips](Scan::skip).
    pub fn next(
        &mut self,
        start: &[u8],
        end: Option<&[u8]>,
        full: &dyn FullKeys,
    ) -> Option<Run<'a>> {
        let fresh = self.state == State::NotStarted;
        loop {
            let leaf = match self.state {
                State::Done => return None,
                State::NotStarted => self.first(if self.reverse { end } else { Some(start) }),
                State::Running => self.neighbour(),
            };
            self.state = if leaf.is_some() {
                State::Running
            } else {
                State::Done
            };
            let leaf = leaf?;
            let len = node(leaf).len();
            // Only the first leaf can reach beyond the near end of the range, and only the last one beyond the far end.
            let from = if start.is_empty() || !self.reverse && !fresh {
                0
            } else {
                self.tree.lower_bound(leaf, start, full)
            };
            let to = match end {
                Some(end) if fresh || !self.reverse => self.tree.lower_bound(leaf, end, full),
                _ => len,
            };
            if if self.reverse { from > 0 } else { to < len } {
                self.state = State::Done;
            }
            if from < to {
                return Some(Run { leaf, from, to });
            }
        }
    }

    /// Descends to the leaf that a key belongs to, or to the last leaf if there is no key.
    fn first(&mut self, key: Option<&[u8]>) -> Option<&'a Page> {
        let mut top = self.tree.root()?;
        // After a skip, the search begins at the lowest page of the path that reaches beyond the key.
        while let (Some(up), Some(key)) = (self.depth.checked_sub(1), key) {
            let (page, _) = self.path[up].expect("every level of the path is set");
            let (at, last) = (child(page, key), page.boxes().len() - 1);
            if up == 0 || at != if self.reverse { 0 } else { last } {
                (self.path[up], top) = (Some((page, at)), &page.boxes()[at]);
                break;
            }
            self.depth = up;
        }
        Some(self.descend(top, |page| {
            key.map_or(page.boxes().len() - 1, |key| child(page, key))
        }))
    }

    /// Moves to the next leaf in scan direction.
    fn neighbour(&mut self) -> Option<&'a Page> {
        while let Some(up) = self.depth.checked_sub(1) {
            let (page, at) = self.path[up].expect("every level of the path is set");
            let next = if self.reverse {
                at.checked_sub(1)
            } else {
                Some(at + 1).filter(|at| *at < page.boxes().len())
            };
            if let Some(next) = next {
                self.path[up] = Some((page, next));
                let reverse = self.reverse;
                return Some(self.descend(&page.boxes()[next], |page| {
                    if reverse { page.boxes().len() - 1 } else { 0 }
                }));
            }
            self.depth = up;
        }
        None
    }

    fn descend(&mut self, mut page: &'a PageBox, take: impl Fn(&Page) -> usize) -> &'a Page {
        while !is_leaf(page) {
            let at = take(page);
            self.path[self.depth] = Some((page, at));
            self.depth += 1;
            page = &page.boxes()[at];
        }
        page
    }
}

impl fmt::Debug for Scan<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scan")
            .field("reverse", &self.reverse)
            .finish_non_exhaustive()
    }
}

impl fmt::Debug for Run<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Run")
            .field("from", &self.from)
            .field("to", &self.to)
            .finish_non_exhaustive()
    }
}
