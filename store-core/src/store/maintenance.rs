//! Changes the indexes and frees the memory of a store in use.

use proposer::Version;

use crate::object::error::CreateError;
use crate::object::index::Index;
use crate::object::key::Key;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::store::Store;

/// # Indexes and memory
impl<S: Schema> Store<S> {
    /// Adds an index to a table in use, and fills it.
    ///
    /// The index exists only in this store, not in the log, in checkpoints or on other replicas. Snapshots taken before do not have
    /// it, and watches cannot use it.
    ///
    /// # Errors
    /// If the index is unique and two objects have the same key, or if a key is too long.
    ///
    /// # Panics
    /// If the table already has an index of that name, or if called inside a transaction of the same store.
    ///
    /// # Blocking
    /// Blocks until the transactions in flight have ended. Then fills the index in O(n log n), while nothing can commit.
    pub fn add_index<O: Kind<S>, K: Key + ?Sized + 'static>(
        &self,
        index: Index<O, K>,
    ) -> Result<(), CreateError> {
        self.core
            .shared
            .alter_tables(|tables| tables.get_mut::<O>(O::ORDINAL).add_index(index))
    }

    /// Removes an index from a table in use. Returns false if the table has no index of that name, or if a
    /// [reference](crate::plumbing::References) needs it.
    ///
    /// Snapshots taken before keep the index. Later queries that use it panic. Only this store drops the index: if the kind declares
    /// it, the index and its uniqueness are back after restoring a checkpoint or reopening the log.
    ///
    /// # Panics
    /// If called inside a transaction of the same store.
    ///
    /// # Blocking
    /// Like [`Store::add_index`].
    #[must_use = "returns false if the index was not dropped"]
    pub fn drop_index<O: Kind<S>>(&self, name: &str) -> bool {
        let links = S::def().links();
        if links.is_some_and(|links| links.use_index(O::ORDINAL, name)) {
            return false;
        }
        let dropped: Result<(), ()> = self.core.shared.alter_tables(|tables| {
            let dropped = tables.get_mut::<O>(O::ORDINAL).drop_index(name);
            if dropped { Ok(()) } else { Err(()) }
        });
        dropped.is_ok()
    }

    /// Frees all memory that no snapshot uses any more. Transactions do this gradually, so call it only for a store that is about
    /// to be idle.
    pub fn collect(&self) {
        self.core.shared.collect();
    }

    /// Encodes the deleted and replaced objects in the history up to a version, which frees them. Includes [`Store::collect`].
    ///
    /// The store does that by itself for [large objects](crate::StoreOptions::history_bytes_max). Call it to shrink an idle store further.
    ///
    /// Watches that resume receive the same events as before, but have to decode them. A server can call this every few seconds, with the
    /// version that it had at the previous call.
    ///
    /// Each object is encoded at most once, and only when nothing else keeps it, such as a snapshot, a watch or the log. Objects with
    /// stowed fields, and those without strings or collections, would not shrink, and stay as they are. Each change takes about 50 bytes
    /// more.
    ///
    /// # Blocking
    /// Encodes on this thread. Writers do not wait for that.
    pub fn pack_history(&self, through: Version) {
        self.core.shared.pack_history(through);
    }
}
