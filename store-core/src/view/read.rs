//! Read operations.

use std::ops::RangeBounds;
use std::sync::Arc;

use crate::engine::TableMemory;
use crate::object::compound::FirstPart;
use crate::object::index::Index;
use crate::object::key::{Key, PrefixKey};
use crate::object::query::Query;
use crate::object::query::limited::Limited;
use crate::object::reference::ReferenceError;
use crate::schema::Schema;
use crate::schema::dyn_object::DynObject;
use crate::schema::kind::Kind;
use crate::schema::tables::StateView;
use crate::view::groups::Groups;
use crate::view::key_page::KeyPage;
use crate::view::pagination::PageError;
use crate::view::rows::Rows;

/// Read operations that snapshots and transactions have in common.
///
/// # Panics
/// On a snapshot [without a state](crate::Snapshot::has_state), the pages return an error, and all other methods panic.
pub trait Read: sealed::Sealed {
    /// The schema of the store.
    type Schema: Schema;

    #[doc(hidden)]
    fn tables(&self) -> StateView<'_, Self::Schema>;

    /// Returns the object with this primary key.
    ///
    /// # Complexity
    /// O(log n). Copies nothing.
    fn get<O: Kind<Self::Schema>>(&self, key: &O::Key) -> Option<&Arc<O>> {
        self.tables().table::<O>().get(key)
    }

    /// Returns the objects that match a query.
    ///
    /// # Panics
    /// If the query uses an index that [`Object::indexes`](crate::Object::indexes) does not list.
    #[inline]
    fn find<O: Kind<Self::Schema>>(&self, query: impl Into<Limited<O>>) -> Rows<'_, O> {
        self.tables().table::<O>().find(query)
    }

    /// Returns one page of a query's result, in the order of the primary keys: the first page, or the one after a token.
    ///
    /// Read each page from the newest state. A token works after any write, on every replica, and after a restart. **An object that
    /// matches the query throughout is returned exactly once**, however it changes, and no object is returned twice.
    ///
    /// The query can scan all objects, primary keys, one key of an index ([`Index::eq`]), or an *or* of those. It can have further
    /// conditions, and be [reversed](Query::rev). A page has at most `size` objects; a `size` of 0 counts as 1.
    ///
    /// The token may come from an untrusted client: no token yields an object that the query does not find. Limit `size` yourself.
    ///
    /// ```
    /// # use serde::{Deserialize, Serialize};
    /// # use store_core::{KeyPage, Kind, Meta, Object, PageError, Read, Schema, Store};
    /// # #[derive(Debug, Serialize, Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta, #[index] tenant: String }
    /// fn list<S: Schema>(store: &Store<S>, tenant: &str, token: Option<&str>) -> Result<KeyPage<Job>, PageError>
    /// where
    ///     Job: Kind<S>,
    /// {
    ///     store.view().page_after(Job::BY_TENANT.eq(tenant), 100, token)
    /// }
    /// ```
    ///
    /// # Errors
    /// If the token is damaged or comes from another query; only the closures of filters are not compared. Also if the query
    /// scans several keys of an index. For such a range, use [`Read::page_by_index`].
    ///
    /// A token of another release of your program works, unless that release [may order the objects differently](PageError::OtherRelease).
    /// A member that [has no state](crate::Snapshot::has_state) returns no page.
    ///
    /// # Panics
    /// Like [`Read::find`].
    ///
    /// # Complexity
    /// O(size + log n), and O(log n) for each operand of an *or*. Further conditions add what [`Query::and`] says.
    fn page_after<O: Kind<Self::Schema>>(
        &self,
        query: Query<O>,
        size: usize,
        token: Option<&str>,
    ) -> Result<KeyPage<O>, PageError> {
        self.require_state()?;
        self.tables().table::<O>().page_after(query, size, token)
    }

    /// Like [`Read::page_after`], but for any query, and in the order of [`Read::find`].
    ///
    /// An object that matches throughout is returned exactly once if it keeps its place in that order: its keys in the scanned indexes
    /// stay the same, and so do the operands of an *or* that it matches. **An object that moves may be missed, or returned again.** So
    /// order by something that does not change, such as a time of submission, or read all pages from one snapshot.
    ///
    /// The bounds of a range belong to the query. So a moving bound, as in `range(now..)`, must stay the same for all pages.
    ///
    /// # Errors
    /// If the token is damaged or comes from another query or [order](PageError::OtherRelease), or this
    /// member has no state.
    ///
    /// # Panics
    /// Like [`Read::find`].
    fn page_by_index<O: Kind<Self::Schema>>(
        &self,
        query: Query<O>,
        size: usize,
        token: Option<&str>,
    ) -> Result<KeyPage<O>, PageError> {
        self.require_state()?;
        self.tables().table::<O>().page_by_index(query, size, token)
    }

    /// Returns the objects whose key in `index` is the longest one that is a prefix of `text`. For example, with the
    /// routes `/a` and `/a/b`, the text `/a/b/c` finds `/a/b`.
    ///
    /// # Panics
    /// If the table does not have the index.
    fn find_longest_prefix<O: Kind<Self::Schema>, K: PrefixKey<Prefix = K> + ?Sized>(
        &self,
        index: &Index<O, K>,
        text: &K,
    ) -> Rows<'_, O> {
        let table = self.tables().table::<O>();
        table.find_longest_prefix(index, text)
    }

    /// Returns the objects of a table that [refer](crate::plumbing::References) to an object that does not exist, once for each such target.
    ///
    /// Transactions create no such references. They can come from a release of your program that did not declare the reference, or from a
    /// restore.
    ///
    /// # Complexity
    /// Reads the whole table.
    fn dangling_references<O: Kind<Self::Schema>>(&self) -> Vec<(Arc<O>, ReferenceError)> {
        let (tables, links) = (self.tables().0, Self::Schema::def().links());
        let dangling = links.map_or_default(|links| links.dangling(tables, O::ORDINAL));
        let typed = |(object, error): (DynObject, _)| (Arc::clone(object.typed()), error);
        dangling.into_iter().map(typed).collect()
    }

    /// Returns the memory that a table uses, not counting its objects.
    fn memory<O: Kind<Self::Schema>>(&self) -> TableMemory {
        self.tables().table::<O>().memory()
    }

    /// Returns the number of objects that match a query.
    ///
    /// # Complexity
    /// O(log n) for one key of an index, and for most ranges; see [`Table::count`](crate::Table::count).
    fn count<O: Kind<Self::Schema>>(&self, query: impl Into<Limited<O>>) -> usize {
        self.tables().table::<O>().count(query)
    }

    /// Returns the distinct keys that an index has in a range, each with its number of objects. This is `GROUP BY` and `DISTINCT`. The keys
    /// come in the order of the index, and `rev` reverses it.
    ///
    /// ```
    /// # use store_core::{Meta, Object, Read, Store, schema};
    /// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
    /// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
    /// # schema! { struct Tables { Job } }
    /// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
    /// for (id, worker) in [(1, "ant"), (2, "bee"), (3, "ant")] {
    ///     store.update(|tx| tx.create(Job { id, worker: worker.into(), ..Job::default() }))?;
    /// }
    /// let counts: Vec<_> = store.view().groups(&Job::BY_WORKER, ..).collect();
    /// assert_eq!(counts, [("ant".to_owned(), 2), ("bee".to_owned(), 1)]);
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Panics
    /// If the table does not have the index.
    ///
    /// # Complexity
    /// O(log n) for each key. In a non-unique index, it reads no object for strings, `Vec<u8>`, `bool`, the integers with a fixed width, and
    /// options and tuples of these. Otherwise it takes each key from one object.
    fn groups<'k, O: Kind<Self::Schema>, K>(
        &self,
        index: &Index<O, K>,
        range: impl RangeBounds<&'k K>,
    ) -> Groups<'_, O, K, K::Owned>
    where
        K: Key + ToOwned<Owned: Key + Send + Sync> + ?Sized + 'k,
    {
        Groups::new::<K>(self.tables().table::<O>(), index, range, K::to_owned)
    }

    /// Like [`Read::groups`], for the first part of a compound index. An object with several keys counts once for each of them.
    ///
    /// # Panics
    /// If the table does not have the index.
    fn groups_by_first<'k, O: Kind<Self::Schema>, K>(
        &self,
        index: &Index<O, K>,
        range: impl RangeBounds<&'k K::First>,
    ) -> Groups<'_, O, K, K::First>
    where
        K: Key + FirstPart<First: Clone + Send + Sync + 'k>,
    {
        let first = |key: &K| key.first_part().clone();
        Groups::new::<K::First>(self.tables().table::<O>(), index, range, first)
    }

    /// Returns the number of objects in a table, without reading them.
    fn len<O: Kind<Self::Schema>>(&self) -> usize {
        self.tables().table::<O>().len()
    }

    /// Whether a table is empty.
    fn is_empty<O: Kind<Self::Schema>>(&self) -> bool {
        self.len::<O>() == 0
    }
}

impl<S: Schema> Read for StateView<'_, S> {
    type Schema = S;

    fn tables(&self) -> StateView<'_, S> {
        StateView::of(self.0)
    }
}

impl<S: Schema> sealed::Sealed for StateView<'_, S> {}

pub(crate) mod sealed {
    //! Prevents other implementations of `Read`.

    use crate::view::pagination::PageError;

    pub trait Sealed {
        /// Fails for the snapshot of a member that has no state. An empty page would end the client's list.
        fn require_state(&self) -> Result<(), PageError> {
            Ok(())
        }
    }
}
