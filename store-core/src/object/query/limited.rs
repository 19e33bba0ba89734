//! A query with a limit. It is a type of its own, so that the compiler refuses it wherever the limit would have no effect.

use std::fmt;

use crate::object::query::Query;

/// A query that returns only its first objects. [`Query::limit`] makes it, and each query converts into one without a limit.
///
/// `find`, `count` and the deletions take it. It cannot be an operand, and pages, watches and reconcilers refuse it, because each write
/// changes which objects are the first. For a limit in each group, run one query for each group:
///
/// ```
/// # use store_core::{Meta, Object, Read, Store, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
/// # schema! { struct Tables { Job } }
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// for (id, worker) in [(1, "ant"), (2, "bee"), (3, "ant"), (4, "bee")] {
///     store.update(|tx| tx.create(Job { id, worker: worker.into(), ..Job::default() }))?;
/// }
/// let view = store.view();
/// let last_of_each = ["ant", "bee"].into_iter().flat_map(|worker| view.find(Job::BY_WORKER.eq(worker).rev().limit(1)));
/// assert!(last_of_each.map(|job| job.id).eq([3, 4]));
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
pub struct Limited<O> {
    pub(crate) query: Query<O>,
    pub(crate) limit: usize,
}

impl<O> Query<O> {
    /// Returns at most `limit` objects. Call it last.
    #[must_use]
    pub const fn limit(self, limit: usize) -> Limited<O> {
        Limited { query: self, limit }
    }
}

impl<O> Limited<O> {
    /// Returns the query without its limit.
    #[must_use]
    pub fn unlimited(self) -> Query<O> {
        self.query
    }
}

impl<O> From<Query<O>> for Limited<O> {
    #[inline]
    fn from(query: Query<O>) -> Self {
        query.limit(usize::MAX)
    }
}

impl<O> Clone for Limited<O> {
    fn clone(&self) -> Self {
        self.query.clone().limit(self.limit)
    }
}

impl<O> fmt::Debug for Limited<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Limited")
            .field("query", &self.query)
            .field("limit", &self.limit)
            .finish()
    }
}
