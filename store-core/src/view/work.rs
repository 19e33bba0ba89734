//! What a query has cost.

/// The work that a query has done so far. It does not depend on the machine, so a test can check that a query uses its index.
///
/// ```
/// # use store_core::{Meta, Object, Read, Store, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: u64 }
/// # schema! { struct Tables { Job } }
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// store.update(|tx| (0..100).try_for_each(|id| tx.create(Job { id, worker: id % 20, ..Job::default() }).map(drop)))?;
/// let view = store.view();
/// let mut rows = view.find(Job::BY_WORKER.eq(&7));
/// assert_eq!(rows.by_ref().count(), 5);
/// assert!(rows.work().objects < 10 && !rows.work().has_sorted);
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// The figures include what an iterator has read ahead, but not the searches in a tree, which take O(log n) and may each compare a key with
/// that of one object. Another release may do the work differently, so assert upper bounds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct QueryWork {
    /// The entries that it has read, from indexes and from its sorted list.
    pub entries: usize,
    /// How often it has read an object: to return it, to check it, or to sort it.
    pub objects: usize,
    /// How often it has checked an object against a range, a list of keys or a filter. Checking a list of n keys takes O(log n).
    pub checks: usize,
    /// Whether it has begun to sort the objects of a later operand, as [`Query::and`](crate::Query::and) describes.
    pub has_sorted: bool,
}
