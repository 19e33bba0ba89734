//! Versions of a table, and when the memory of a dropped version can be freed.
//!
//! A [`VersionHandle`] owns one version of a table: its trees and slots. Forking creates a new version that shares every
//! page; a change copies the pages that it writes. Versions form a tree of parents and forks. Usually it is a line, from
//! the oldest version that a snapshot holds to the newest. Dropping its handle ends a version, whether it was the
//! previous state, a snapshot or an aborted transaction.
//!
//! Each version has a *dead list*: the pages and objects that its parent sees, but that it has replaced or removed.
//!
//! # When a version is dropped
//! - If it has one child, the child *absorbs* it. Pages and objects on the child's dead list that are newer than the
//!   dropped version's parent are visible to nobody, and are freed. The others join the dropped version's dead list,
//!   which becomes the child's. So a snapshot pins only what it sees, and nothing that was created and removed later.
//! - If it has no child, it is *rolled back*: every page and object created since its parent is freed, and its dead list
//!   is discarded, because the parent still uses what is on it. The cost is proportional to the changes.
//! - If it has several children, it stays until only one is left.
//!
//! Dropping a handle only queues the version. The next fork of the table, or [`VersionHandle::collect`], does the work.
//! Long dead lists are processed in pieces, so that no single transaction pays for everything that an old snapshot kept
//! alive.

use std::collections::VecDeque;
use std::mem::ManuallyDrop;
use std::sync::{Arc, PoisonError};

use crate::sync::{Mutex, MutexGuard, lock};

use super::dead::{Dead, DeadRow};
use super::page::{PageBox, Pages, Since, Stamp};
use super::pool::{POOL_BYTES_MAX, Pool};
use super::slots::Slots;
use super::table_version::{TableVersion, Tree, free};

/// Longer dead lists are processed in pieces.
const DEAD_AT_ONCE: usize = 256;
/// How many entries of long dead lists one fork processes, plus twice as many as its parent has added, so that the lists
/// cannot grow without bound.
const DEAD_PER_FORK: usize = 64;

/// Owner of one version of a table.
pub struct VersionHandle<O> {
    shared: Arc<SharedVersions<O>>,
    id: u32,
    stamp: Stamp,
    content: TableVersion<O>,
}

/// Write access to a version. Holds the lock on the table's memory, so that versions change one at a time.
pub struct WriteGuard<'a, O> {
    versions: MutexGuard<'a, Versions<O>>,
    content: &'a mut TableVersion<O>,
    id: u32,
    stamp: Stamp,
}

/// What a change needs besides the content of the version.
pub(crate) struct PageWriter<'a, O> {
    pub(crate) pages: Pages<'a>,
    pub(super) dead_rows: &'a mut Vec<DeadRow<O>>,
}

/// Memory used by all versions of a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// Pages in use.
    pub pages: usize,
    /// Size of these pages in bytes.
    pub bytes: usize,
    /// Versions that are alive or wait to be freed.
    pub versions: usize,
}

/// State shared by all versions of a table.
struct SharedVersions<O> {
    versions: Mutex<Versions<O>>,
    /// Versions whose handle was dropped. It has a lock of its own, so that dropping a snapshot never waits for a
    /// transaction.
    dropped: Mutex<Vec<(u32, TableVersion<O>)>>,
}

struct Versions<O> {
    pool: Pool,
    records: Vec<Record<O>>,
    free_records: Vec<u32>,
    last_stamp: Stamp,
    /// Long dead lists that are processed in pieces, each with the version that it belongs to.
    long_dead_lists: VecDeque<(u32, Dead<O>)>,
    /// Objects to drop after releasing the lock, because their `Drop` is user code.
    garbage: Vec<Arc<O>>,
    /// Empty lists, kept to reuse their allocations.
    spare_dropped: Vec<(u32, TableVersion<O>)>,
    spare_trees: Vec<Tree>,
}

struct Record<O> {
    stamp: Stamp,
    parent: Option<u32>,
    children: u32,
    /// Exclusive or of the children's ids. With one child left, it is the id of that child.
    children_xor: u32,
    /// The content of the version, once its handle was dropped.
    dropped: Option<TableVersion<O>>,
    /// What the parent sees and this version does not.
    dead: Dead<O>,
    /// Number of entries in `dead` that came from absorbed versions.
    inherited: usize,
    /// Whether this version has absorbed any.
    absorbed: bool,
}

impl<O> VersionHandle<O> {
    /// Creates the first version of a table, with empty trees.
    #[must_use]
    pub fn new(trees: usize) -> Self {
        let mut versions = Versions {
            pool: Pool::new(),
            records: Vec::new(),
            free_records: Vec::new(),
            last_stamp: 0,
            long_dead_lists: VecDeque::new(),
            garbage: Vec::new(),
            spare_dropped: Vec::new(),
            spare_trees: Vec::new(),
        };
        let (id, stamp) = versions.open(None);
        Self {
            shared: Arc::new(SharedVersions {
                versions: Mutex::new(versions),
                dropped: Mutex::new(Vec::new()),
            }),
            id,
            stamp,
            content: TableVersion {
                slots: Slots::default(),
                trees: Tree::list(trees),
            },
        }
    }

    /// Returns the content of the version.
    pub(crate) const fn content(&self) -> &TableVersion<O> {
        &self.content
    }

    /// Starts a change of the version.
    ///
    /// This may drop objects. If such a drop panics, nothing has changed.
    #[inline(never)]
    pub fn write(&mut self) -> WriteGuard<'_, O> {
        let mut versions = self.shared.lock();
        if versions.is_shared(&self.shared, self.id) {
            // Forks of this version must keep what they see, so continue as a new fork.
            let (id, stamp) = versions.open(Some(self.id));
            // SAFETY: it becomes the content of the new version.
            let content = unsafe { self.content.share(stamp, Vec::new()) };
            let old = std::mem::replace(&mut self.content, content);
            versions.end_versions(&mut vec![(self.id, old)]);
            (self.id, self.stamp) = (id, stamp);
        }
        if !versions.garbage.is_empty() {
            // The lock is released for a moment. Nobody can fork this version meanwhile, because it is mutably borrowed.
            drop_garbage(versions);
            versions = self.shared.lock();
        }
        WriteGuard {
            versions,
            content: &mut self.content,
            id: self.id,
            stamp: self.stamp,
        }
    }

    /// Returns a new version with the same content.
    #[inline(never)]
    #[must_use]
    pub fn fork(&self) -> Self {
        let mut versions = self.shared.lock();
        let budget = DEAD_PER_FORK + 2 * versions.records[self.id as usize].own_dead();
        versions.collect(&self.shared, budget);
        let (id, stamp) = versions.open(Some(self.id));
        // SAFETY: it becomes the content of the new version.
        let content = unsafe {
            self.content
                .share(stamp, std::mem::take(&mut versions.spare_trees))
        };
        let fork = Self {
            shared: Arc::clone(&self.shared),
            id,
            stamp,
            content,
        };
        // Last, because it may panic. The fork is complete by now, and is dropped normally.
        drop_garbage(versions);
        fork
    }

    /// Frees all memory that no version uses.
    pub fn collect(&self) {
        let mut versions = self.shared.lock();
        versions.collect(&self.shared, usize::MAX);
        drop_garbage(versions);
    }

    /// Returns the memory used by all versions of the table.
    #[must_use]
    pub fn usage(&self) -> Usage {
        let versions = self.shared.lock();
        Usage {
            pages: versions.pool.pages,
            bytes: versions.pool.bytes,
            versions: versions.records.len() - versions.free_records.len(),
        }
    }

    /// Lets the table keep its pages in regions from this size on.
    #[cfg(feature = "testing")]
    pub fn use_regions_from(&self, bytes: usize) {
        self.shared.lock().pool.use_regions_from(bytes);
    }

    /// Returns the number of pages and of objects on the dead list of this version.
    #[cfg(feature = "testing")]
    #[must_use]
    pub fn dead(&self) -> (usize, usize) {
        let dead = &self.shared.lock().records[self.id as usize].dead;
        (dead.pages.len(), dead.rows.len())
    }
}

impl<O> Drop for VersionHandle<O> {
    fn drop(&mut self) {
        let content = TableVersion {
            slots: std::mem::take(&mut self.content.slots),
            trees: std::mem::take(&mut self.content.trees),
        };
        lock(&self.shared.dropped).push((self.id, content));
    }
}

impl<O> WriteGuard<'_, O> {
    /// Returns the content, and what a change needs besides it.
    #[inline]
    pub(crate) fn parts(&mut self) -> (&mut TableVersion<O>, PageWriter<'_, O>) {
        let versions = &mut *self.versions;
        let parent_stamp = versions.parent_stamp(self.id);
        let dead = &mut versions.records[self.id as usize].dead;
        let pages = Pages {
            pool: &mut versions.pool,
            stamp: self.stamp,
            parent_stamp,
            dead: &mut dead.pages,
            grown: 0,
        };
        let dead_rows = &mut dead.rows;
        (self.content, PageWriter { pages, dead_rows })
    }
}

impl<O> SharedVersions<O> {
    fn lock(&self) -> MutexGuard<'_, Versions<O>> {
        lock(&self.versions)
    }
}

impl<O> Drop for SharedVersions<O> {
    fn drop(&mut self) {
        // No version is left: process everything that is queued.
        let dropped = self
            .dropped
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        let versions = self
            .versions
            .get_mut()
            .unwrap_or_else(PoisonError::into_inner);
        versions.end_versions(dropped);
        versions.process_dead(usize::MAX);
        debug_assert!(
            versions.pool.pages == 0 || std::thread::panicking(),
            "a table without versions has no pages"
        );
    }
}

impl<O> Versions<O> {
    fn open(&mut self, parent: Option<u32>) -> (u32, Stamp) {
        self.last_stamp += 1;
        let stamp = self.last_stamp;
        let id = self.free_records.pop().unwrap_or_else(|| {
            self.records.push(Record::new());
            u32::try_from(self.records.len() - 1).expect("fewer than 2^32 versions fit into memory")
        });
        let record = &mut self.records[id as usize];
        (record.stamp, record.parent, record.absorbed) = (stamp, parent, false);
        if let Some(parent) = parent {
            let parent = &mut self.records[parent as usize];
            parent.children += 1;
            parent.children_xor ^= id;
        }
        (id, stamp)
    }

    /// Whether a version has a fork that still exists.
    fn is_shared(&mut self, shared: &SharedVersions<O>, id: u32) -> bool {
        if self.records[id as usize].children > 0 {
            self.collect(shared, DEAD_PER_FORK);
        }
        self.records[id as usize].children > 0
    }

    /// Ends the versions whose handles were dropped, and processes at most `budget` entries of long dead lists.
    fn collect(&mut self, shared: &SharedVersions<O>, budget: usize) {
        let mut dropped = std::mem::take(&mut self.spare_dropped);
        std::mem::swap(&mut dropped, &mut lock(&shared.dropped));
        self.end_versions(&mut dropped);
        self.spare_dropped = dropped;
        if !self.long_dead_lists.is_empty() {
            self.process_dead(budget);
        }
    }

    #[inline(never)]
    fn end_versions(&mut self, dropped: &mut Vec<(u32, TableVersion<O>)>) {
        for (id, content) in dropped.drain(..) {
            self.records[id as usize].dropped = Some(content);
            self.end_version(id);
        }
    }

    /// Ends a dropped version if it has at most one child. That may allow its parent to end too.
    fn end_version(&mut self, id: u32) {
        let mut next = Some(id);
        while let Some(id) = next {
            let record = &self.records[id as usize];
            next = match record.children {
                0 if record.dropped.is_some() => self.roll_back(id),
                1 if record.dropped.is_some() => {
                    self.absorb(id, record.children_xor);
                    None
                }
                _ => None,
            };
        }
    }

    /// Frees what was created since the version's parent, and returns the parent.
    fn roll_back(&mut self, id: u32) -> Option<u32> {
        let parent_stamp = self.parent_stamp(id);
        let record = &mut self.records[id as usize];
        let absorbed = record.absorbed;
        let since = Since {
            parent_stamp,
            absorbed,
        };
        let TableVersion { slots, mut trees } = record
            .dropped
            .take()
            .expect("only dropped versions are rolled back");
        let pool = &mut self.pool;
        // SAFETY: only this version saw what was created since its parent, and its handle was dropped.
        let mut release = |page: PageBox| unsafe { page.release(pool, POOL_BYTES_MAX) };
        for root in trees.drain(..).filter_map(|tree| tree.root) {
            // SAFETY: as above.
            unsafe { free(root, since, &mut release) };
        }
        self.spare_trees = trees;
        // SAFETY: as above.
        unsafe { slots.free(since, &mut release, &mut self.garbage) };
        // The parent still owns what this version listed as dead, except what is newer than the parent. So free the newer
        // entries and forget the others: dropping a page box or a dead row frees nothing. Short lists keep their
        // allocation.
        let mut dead = std::mem::take(&mut record.dead);
        self.free_newer(&mut dead, parent_stamp);
        dead.clear(DEAD_AT_ONCE);
        self.records[id as usize].dead = dead;
        let mut long_dead_lists = std::mem::take(&mut self.long_dead_lists);
        long_dead_lists.retain_mut(|(of, dead)| {
            if *of == id {
                self.free_newer(dead, parent_stamp);
            }
            *of != id
        });
        self.long_dead_lists = long_dead_lists;
        let parent = self.records[id as usize].parent;
        if let Some(parent) = parent {
            let parent = &mut self.records[parent as usize];
            parent.children -= 1;
            parent.children_xor ^= id;
        }
        self.free_record(id);
        parent
    }

    /// Merges a version into its only child, which becomes a child of the version's parent.
    fn absorb(&mut self, id: u32, child: u32) {
        let parent_stamp = self.parent_stamp(id);
        let parent = self.records[id as usize].parent;
        let mut dead = std::mem::take(&mut self.records[child as usize].dead);
        // The child's list is relative to this version. The parent never saw entries that are newer than itself.
        if dead.len() > DEAD_AT_ONCE {
            self.long_dead_lists
                .push_back((child, std::mem::take(&mut dead)));
        } else {
            self.free_newer(&mut dead, parent_stamp);
        }
        for (of, _) in self.long_dead_lists.iter_mut().filter(|(of, _)| *of == id) {
            *of = child;
        }
        let inherited = &mut self.records[id as usize].dead;
        if inherited.len() > 0 {
            dead = std::mem::take(inherited).with(dead);
        }
        let record = &mut self.records[child as usize];
        record.inherited = dead.len();
        record.dead = dead;
        record.parent = parent;
        record.absorbed = true;
        if let Some(parent) = parent {
            self.records[parent as usize].children_xor ^= id ^ child;
        }
        self.free_record(id);
    }

    /// Processes at most `budget` entries of long dead lists.
    #[inline(never)]
    fn process_dead(&mut self, budget: usize) {
        let mut left = budget;
        while left > 0
            && let Some((id, mut long)) = self.long_dead_lists.pop_front()
        {
            let parent_stamp = self.parent_stamp(id);
            let mut piece = long.split_off(left);
            left -= piece.len();
            if long.len() > 0 {
                self.long_dead_lists.push_front((id, long));
            }
            self.free_newer(&mut piece, parent_stamp);
            let record = &mut self.records[id as usize];
            record.inherited += piece.len();
            record.dead = std::mem::take(&mut record.dead).with(piece);
        }
    }

    /// Frees the entries that are newer than `parent_stamp`, and keeps the others.
    #[inline(never)]
    fn free_newer(&mut self, dead: &mut Dead<O>, parent_stamp: Stamp) {
        for at in (0..dead.pages.len()).rev() {
            if dead.pages[at].born() > parent_stamp {
                let page = dead.pages.swap_remove(at);
                // SAFETY: the versions that saw the page are gone: from the one that created it to the last one before its
                // replacement.
                unsafe { page.release(&mut self.pool, POOL_BYTES_MAX) };
            }
        }
        for at in (0..dead.rows.len()).rev() {
            if dead.rows[at].born > parent_stamp {
                let row = dead.rows.swap_remove(at);
                self.garbage.push(ManuallyDrop::into_inner(row.object));
            }
        }
    }

    /// Returns the stamp of a version's parent.
    fn parent_stamp(&self, id: u32) -> Stamp {
        self.records[id as usize]
            .parent
            .map_or(0, |parent| self.records[parent as usize].stamp)
    }

    fn free_record(&mut self, id: u32) {
        let record = &mut self.records[id as usize];
        if let Some(TableVersion { mut trees, .. }) = record.dropped.take() {
            trees.clear();
            self.spare_trees = trees;
        }
        (record.children, record.children_xor, record.inherited) = (0, 0, 0);
        self.free_records.push(id);
    }
}

impl<O> Record<O> {
    const fn new() -> Self {
        Self {
            stamp: 0,
            parent: None,
            children: 0,
            children_xor: 0,
            dropped: None,
            dead: Dead {
                pages: Vec::new(),
                rows: Vec::new(),
            },
            inherited: 0,
            absorbed: false,
        }
    }

    /// Returns the number of entries that this version itself added to its dead list.
    fn own_dead(&self) -> usize {
        self.dead.len().saturating_sub(self.inherited)
    }
}

/// Releases the lock, then drops the collected objects.
fn drop_garbage<O>(mut versions: MutexGuard<'_, Versions<O>>) {
    // Usually there is only one object. Then the list keeps its allocation.
    let last = versions.garbage.pop();
    let others = if versions.garbage.is_empty() {
        Vec::new()
    } else {
        std::mem::take(&mut versions.garbage)
    };
    drop(versions);
    drop((last, others));
}
