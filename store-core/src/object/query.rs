//! Queries: which objects to find, as a value.
//!
//! An [`Index`](crate::Index) creates simple queries. *And*, *or*, *not* and filters combine them. The first operand of an *and*
//! that has a range determines its order, and the smallest one its cost.

pub(crate) mod candidate;
pub(crate) mod condition;
pub(crate) mod limited;
pub(crate) mod lookup;
pub(crate) mod plan;
pub(crate) mod primary_key;
pub(crate) mod ranges;

use std::any::Any;
use std::collections::VecDeque;
use std::fmt;
use std::sync::{Arc, OnceLock};

use crate::object::key::key_range::KeyRange;
use crate::object::query::candidate::Catalog;
use crate::object::query::condition::{Condition, Filter};
use crate::object::query::plan::{Operator, Plan};

/// Selects objects of kind `O`, and their order. Each [`Index`](crate::Index) makes queries, and reads and watches take them.
///
/// ```
/// # use store_core::{Meta, Object, Read, Store, schema};
/// # #[derive(Clone, Debug, Default, serde::Serialize, serde::Deserialize, Object)]
/// # struct Job { #[key] id: u64, meta: Meta, #[index] worker: String }
/// # schema! { struct Tables { Job } }
/// # let store = Store::<Tables>::new(proposer::Loopback::new())?;
/// for (id, worker) in [(1, "ant"), (2, "bee"), (3, "ant"), (4, "ant")] {
///     store.update(|tx| tx.create(Job { id, worker: worker.into(), ..Job::default() }))?;
/// }
/// let last_two = Job::BY_WORKER.eq("ant").rev().limit(2);
/// assert!(store.view().find(last_two).map(|job| job.id).eq([4, 3]));
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// # Order
/// Objects come in the order of the index, and in an [*and*](Query::and) in that of its first operand. An *or* returns the objects of its
/// first operand, then the remaining ones of the second, and so on. It returns each object once.
///
/// [`rev`](Query::rev) and [`limit`](Query::limit) apply to the whole result, so they come last. A query with a limit has
/// [another type](crate::Limited), which cannot be an operand. Combining panics if a later operand is reversed.
///
/// # Complexity
/// An *or* of n ranges takes O(n log n) to start, and reads each index entry once, even if several ranges contain it. As a later
/// operand of an [*and*](Query::and), the *or* is checked on each object instead, in O(log n). So it is in a watch. Operands such as
/// `a.and(b)` are looked up by `a` or by `b`, and only those are checked whose range has a key of the object.
///
/// # Nesting
/// *And*, *or* and *not* can be nested 64 deep. Beyond that, the methods that combine queries panic. The number of operands of an
/// *and* or *or* does not count towards the depth.
pub struct Query<O> {
    pub(crate) plan: Plan,
    /// One for each filter of the plan, in its order.
    predicates: Vec<Predicate<O>>,
    /// The nesting depth of the plan.
    depth: usize,
    pub(crate) reverse: bool,
    /// Keeps the result of [`Query::condition`], if the plan has operands. Without the box, no constant could refer to a query.
    prepared: Option<Box<OnceLock<Arc<Condition>>>>,
}

const REVERSED_OPERAND: &str = "a later operand of a query is reversed, but a result has the order of its first operand; put the operand \
    with the order first, and call `rev` on the whole query, as in `BY_TIME.all().and(BY_TENANT.eq(tenant)).rev()`";

type Predicate<O> = Arc<dyn Fn(&O) -> bool + Send + Sync>;

impl<O> Query<O> {
    /// Finds all objects, in the order of their primary keys.
    #[must_use]
    pub const fn all() -> Self {
        Self::of(Plan::All)
    }

    /// Finds nothing.
    #[must_use]
    pub const fn none() -> Self {
        Self::of(Plan::Or(VecDeque::new()))
    }

    /// Finds the objects that match any of these queries.
    ///
    /// # Panics
    /// If one of them is reversed, or the query is nested too deep; see [`Query`].
    #[must_use]
    pub fn any_of(queries: impl IntoIterator<Item = Self>) -> Self {
        queries.into_iter().fold(Self::none(), Self::or)
    }

    /// Finds the objects that match both queries.
    ///
    /// They come in the order of the first operand that has a range in an index.
    ///
    /// # Complexity
    /// **An *and* costs what its most selective operand costs, in any order.** That is the operand with the fewest index entries, say m.
    /// The indexes count them in O(log n). An *or* has the entries of all its operands; a *not* and a filter do not count.
    ///
    /// The query begins to scan the first operand that has a range, and checks the others on each object. Once it has rejected 16 objects,
    /// and one for each range of the others, it counts their entries:
    ///
    /// - Single keys of indexes and ranges of primary keys are all in the order of the primary key. If the scanned range and the smallest
    ///   other operand are of this kind, they skip to each other's entries, and read almost no object. A page then costs about what it
    ///   would with the operands swapped. The scan just goes on if that operand has over eight times as many entries as the scan has left.
    /// - Otherwise the scan goes on until it has rejected m objects. It then sorts the m objects of that operand into its own order, unless
    ///   it has fewer entries left. That takes memory for their keys, and each page does it again. The ranges of a scanned *or* count their
    ///   rejections together, and always share that sort, unless the *and* is itself part of an *or*.
    ///
    /// So a query reads O(m) entries and objects, and does at most about three times the work of the plain scan, also if it stops early.
    /// The sort computes all keys that its objects have in the scanned index. If they have more than two each, m stands for the number of
    /// those keys. If no operand has a range, the query reads the whole table.
    ///
    /// Ranges of one index, such as lower and upper bounds, count as one operand while no object has several keys in that index. An
    /// object with several keys may meet each range with another key. [`QueryWork`](crate::QueryWork) shows what a query has cost.
    ///
    /// A [filter](Query::filter) sees only objects that match the operands before it.
    ///
    /// # Panics
    /// If `other` is reversed, or the query is nested too deep; see [`Query`].
    #[must_use]
    #[track_caller]
    pub fn and(self, other: Self) -> Self {
        self.joined_with(Operator::And, other)
    }

    /// Finds the objects that match at least one of the two queries.
    ///
    /// If this query is reversed, so is the whole result.
    ///
    /// # Panics
    /// If `other` is reversed, or the query is nested too deep; see [`Query`].
    #[must_use]
    #[track_caller]
    pub fn or(self, other: Self) -> Self {
        self.joined_with(Operator::Or, other)
    }

    /// Finds the objects that match this query but not `other`.
    ///
    /// # Complexity
    /// Reads all objects that match this query. To find objects that lack something, give them a key for it, such as an empty string.
    ///
    /// # Panics
    /// If the query is nested too deep, see [`Query`].
    #[must_use]
    pub fn and_not(self, other: Self) -> Self {
        self.and(Self {
            plan: Plan::Not(Box::new(other.plan)),
            depth: other.depth + 1,
            // Its objects are not in the result, so their order means nothing.
            reverse: false,
            ..other
        })
    }

    /// Finds the objects that match this query and that the predicate accepts.
    ///
    /// # Panics
    /// If the query is nested too deep, see [`Query`].
    #[must_use]
    pub fn filter(self, accept: impl Fn(&O) -> bool + Send + Sync + 'static) -> Self {
        let mut filter = Self::of(Plan::Filter);
        filter.predicates.push(Arc::new(accept));
        self.and(filter)
    }

    /// Reverses the order.
    #[must_use]
    pub fn rev(self) -> Self {
        Self {
            reverse: !self.reverse,
            ..self
        }
    }

    pub(crate) fn range(index: &'static str, range: KeyRange) -> Self {
        Self::of(Plan::Range { index, range })
    }

    #[track_caller]
    fn joined_with(mut self, operator: Operator, mut other: Self) -> Self {
        assert!(!other.reverse, "{REVERSED_OPERAND}");
        self.depth = (self.plan).join(operator, other.plan, [self.depth, other.depth]);
        self.predicates.append(&mut other.predicates);
        self.prepared.get_or_insert_default().take();
        self
    }

    pub(crate) const fn of(plan: Plan) -> Self {
        Self {
            plan,
            predicates: Vec::new(),
            depth: 0,
            reverse: false,
            prepared: None,
        }
    }
}

impl<O: 'static> Query<O> {
    /// Returns the predicates without their type.
    pub(crate) fn filters(&self) -> Vec<Filter> {
        let mut filters = Vec::<Filter>::with_capacity(self.predicates.len());
        for predicate in &self.predicates {
            let accept = Arc::clone(predicate);
            filters.push(Box::new(move |object| accept(typed(object))));
        }
        filters
    }

    /// Returns the plan in the form that checks objects. Each call must pass the indexes that the table declares.
    pub(crate) fn condition(&self, declared: &dyn Catalog) -> Arc<Condition> {
        let prepare = || Arc::new(Condition::of(declared, &self.plan, self.filters()));
        match &self.prepared {
            Some(prepared) => Arc::clone(prepared.get_or_init(prepare)),
            None => prepare(),
        }
    }
}

/// Gives an object its type back.
#[inline]
pub(crate) fn typed<O: 'static>(object: &dyn Any) -> &O {
    let object = object.downcast_ref();
    object.expect("a query sees only the objects of its table")
}

impl<O> Clone for Query<O> {
    fn clone(&self) -> Self {
        Self {
            plan: self.plan.clone(),
            predicates: self.predicates.clone(),
            prepared: self.prepared.clone(),
            ..*self
        }
    }
}

impl<O> fmt::Debug for Query<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Query")
            .field("plan", &self.plan)
            .field("reverse", &self.reverse)
            .finish_non_exhaustive()
    }
}
