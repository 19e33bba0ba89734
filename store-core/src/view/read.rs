//! Read operations.

use std::sync::Arc;

use crate::engine::TableMemory;
use crate::object::index::Index;
use crate::object::key::PrefixKey;
use crate::object::query::Query;
use crate::schema::Schema;
use crate::schema::kind::Kind;
use crate::schema::tables::StateView;
use crate::view::rows::Rows;

/// Read operations that snapshots and transactions have in common.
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
        self.tables().0.get::<O>().get(key)
    }

    /// Returns the objects that match a query.
    ///
    /// # Panics
    /// If the query uses an index that [`Object::indexes`](crate::Object::indexes) does not list.
    fn find<O: Kind<Self::Schema>>(&self, query: Query<O>) -> Rows<'_, O> {
        self.tables().0.get::<O>().find(query)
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
        let table = self.tables().0.get::<O>();
        table.find_longest_prefix(index, text)
    }

    /// Returns the memory that a table uses, not counting its objects.
    fn memory<O: Kind<Self::Schema>>(&self) -> TableMemory {
        self.tables().0.get::<O>().memory()
    }

    /// Returns the number of objects that match a query.
    ///
    /// # Complexity
    /// O(log n) for one key of an index; see [`Table::count`](crate::Table::count).
    fn count<O: Kind<Self::Schema>>(&self, query: Query<O>) -> usize {
        self.tables().0.get::<O>().count(query)
    }

    /// Returns the number of objects in a table, without reading them.
    fn len<O: Kind<Self::Schema>>(&self) -> usize {
        self.tables().0.get::<O>().len()
    }

    /// Whether a table is empty.
    fn is_empty<O: Kind<Self::Schema>>(&self) -> bool {
        self.len::<O>() == 0
    }
}

impl<S: Schema> Read for StateView<'_, S> {
    type Schema = S;

    fn tables(&self) -> StateView<'_, S> {
        StateView(self.0)
    }
}

impl<S: Schema> sealed::Sealed for StateView<'_, S> {}

pub(crate) mod sealed {
    //! Prevents other implementations of `Read`.

    pub trait Sealed {}
}
