//! Queries: which objects to find, as a value.
//!
//! An [`Index`](crate::Index) creates simple queries. *And*, *or*, *not* and filters combine them. The first operand of an *and*
//! that has a range determines its order, and the smallest one its cost.
//!
//! Invariant: a plan is nested at most [`NESTING_MAX`] deep, because functions recurse into its operands. An *and* inside an
//! *and* is flattened, and so is an *or* inside an *or*.

use std::collections::VecDeque;
use std::fmt;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use crate::object::key::{Key, KeyBuf, PrefixKey};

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
/// # Complexity
/// An *or* of n ranges takes O(n log n) to start, and reads each index entry once, even if several ranges contain it. As a later
/// operand of an [*and*](Query::and), the *or* is checked on each object instead, in O(log n) for the ranges of one index. A watch checks
/// them one by one.
///
/// # Nesting
/// *And*, *or* and *not* can be nested 64 deep. Beyond that, the methods that combine queries panic. The number of operands of an
/// *and* or *or* does not count towards the depth.
pub struct Query<O> {
    pub(crate) plan: Plan<O>,
    /// The nesting depth of the plan.
    depth: usize,
    pub(crate) reverse: bool,
    pub(crate) limit: usize,
}

/// Maximum nesting depth of a plan. In a debug build, recursion to this depth takes less than a quarter of a thread's stack.
const NESTING_MAX: usize = 64;

type Predicate<O> = Arc<dyn Fn(&O) -> bool + Send + Sync>;

/// The conditions of a query. `R` is the type of its ranges: a watch keeps them in a smaller form, and a scan in sorted sets.
pub(crate) enum Plan<O, R = KeyRange> {
    All,
    Primary(R),
    Range { index: &'static str, range: R },
    And(VecDeque<Self>),
    Or(VecDeque<Self>),
    Not(Box<Self>),
    Filter(Predicate<O>),
}

/// A range of a [`Plan`].
pub(crate) trait Contains {
    /// Whether an encoded key is in the range.
    fn contains(&self, key: &[u8]) -> bool;
}

/// A range of encoded keys, from `start` (inclusive) to `end` (exclusive). `None` means up to the last key.
#[derive(Clone)]
pub(crate) struct KeyRange {
    pub(crate) start: KeyBuf,
    pub(crate) end: Option<KeyBuf>,
    /// Whether all keys in the range are equal. An object then has at most one entry in it.
    pub(crate) exact: bool,
}

impl KeyRange {
    /// Returns the range of one key. It contains everything that begins with the encoded key, because a non-unique index appends
    /// the primary key.
    pub(crate) fn exact<K: Key + ?Sized>(key: &K) -> Self {
        Self::exact_bytes(KeyBuf::of(key))
    }

    /// Returns the range of one encoded key.
    pub(crate) fn exact_bytes(form: KeyBuf) -> Self {
        Self {
            exact: true,
            ..Self::beginning_with(form)
        }
    }

    /// Returns the range of the keys with this prefix.
    pub(crate) fn prefix<K: PrefixKey + ?Sized>(prefix: &K::Prefix) -> Self {
        let mut buf = KeyBuf::new();
        K::encode_prefix(prefix, &mut buf);
        Self::beginning_with(buf)
    }

    /// Returns the range between two keys; `None` if it cannot contain any key.
    pub(crate) fn between<'k, K: Key + ?Sized + 'k>(
        range: impl RangeBounds<&'k K>,
    ) -> Option<Self> {
        Self::between_after(&KeyBuf::new(), range)
    }

    /// Like [`KeyRange::between`], for the part of a compound key that follows `prefix`.
    pub(crate) fn between_after<'k, K: Key + ?Sized + 'k>(
        prefix: &KeyBuf,
        range: impl RangeBounds<&'k K>,
    ) -> Option<Self> {
        let form = |key: &&K| {
            let mut form = prefix.clone();
            key.encode(&mut form);
            form
        };
        let start = match range.start_bound() {
            Bound::Unbounded => prefix.clone(),
            Bound::Included(key) => form(key),
            Bound::Excluded(key) => form(key).after()?,
        };
        let end = match range.end_bound() {
            Bound::Unbounded => prefix.after(),
            Bound::Included(key) => form(key).after(),
            Bound::Excluded(key) => Some(form(key)),
        };
        Some(Self {
            start,
            end,
            exact: false,
        })
    }

    /// Returns the range of all keys.
    pub(crate) const fn all() -> Self {
        Self {
            start: KeyBuf::new(),
            end: None,
            exact: false,
        }
    }

    /// Returns the range between two encoded keys, excluding `end`.
    pub(crate) fn of_forms(start: &[u8], end: Option<&[u8]>) -> Self {
        Self {
            start: start.into(),
            end: end.map(KeyBuf::from),
            exact: false,
        }
    }

    /// Returns the range of the keys that begin with these bytes.
    pub(crate) fn beginning_with(start: KeyBuf) -> Self {
        Self {
            end: start.after(),
            start,
            exact: false,
        }
    }

    /// Returns the part of the range that follows a key in the direction of reading.
    pub(crate) fn after(&self, key: &[u8], reverse: bool) -> Self {
        let (start, end) = self.bounds();
        if reverse {
            Self::of_forms(start, end.into_iter().chain([key]).min())
        } else {
            Self::of_forms(start.max(&[key, &[0]].concat()), end)
        }
    }

    /// Removes the keys that another range lacks. The range of one key keeps its start, and stays exact even if it becomes empty.
    pub(crate) fn narrow(&mut self, other: &Self) {
        let ((start, end), (other_start, other_end)) = (self.bounds(), other.bounds());
        if !self.exact {
            *self = Self::of_forms(
                start.max(other_start),
                end.into_iter().chain(other_end).min(),
            );
        } else if !other.contains(start) {
            self.end = Some(self.start.clone());
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        let (start, end) = self.bounds();
        end.is_some_and(|end| end <= start)
    }

    /// Returns the start (inclusive) and the end (exclusive) of the range.
    pub(crate) fn bounds(&self) -> (&[u8], Option<&[u8]>) {
        (
            self.start.as_slice(),
            self.end.as_ref().map(KeyBuf::as_slice),
        )
    }

    #[inline]
    pub(crate) fn contains(&self, key: &[u8]) -> bool {
        let (start, end) = self.bounds();
        key >= start && end.is_none_or(|end| key < end)
    }
}

impl Contains for KeyRange {
    fn contains(&self, key: &[u8]) -> bool {
        Self::contains(self, key)
    }
}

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

    /// Finds the objects that match any of these queries. Ignores their orders and limits.
    ///
    /// # Panics
    /// If the query is nested too deep, see [`Query`].
    #[must_use]
    pub fn any_of(queries: impl IntoIterator<Item = Self>) -> Self {
        queries.into_iter().fold(Self::none(), Self::or)
    }

    /// Finds the objects that match both queries.
    ///
    /// They come in the order of the first operand that has a range in an index. The order and limit of `other` are ignored.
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
    /// Ranges of one index, such as a lower and an upper bound, count as one operand while no object has several keys in that index. An
    /// object with several keys may meet each range with another key. [`QueryWork`](crate::QueryWork) shows what a query has cost.
    ///
    /// A [filter](Query::filter) sees only objects that match the operands before it.
    ///
    /// # Panics
    /// If the query is nested too deep, see [`Query`].
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        self.joined_with(other, Plan::and_operands, Plan::And)
    }

    /// Finds the objects that match at least one of the two queries.
    ///
    /// The order and limit of this query apply to the whole result, and those of `other` are ignored.
    ///
    /// # Panics
    /// If the query is nested too deep, see [`Query`].
    #[must_use]
    pub fn or(self, other: Self) -> Self {
        self.joined_with(other, Plan::or_operands, Plan::Or)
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
            depth: other.depth + 1,
            ..Self::of(Plan::Not(Box::new(other.plan)))
        })
    }

    /// Finds the objects that match this query and that the predicate accepts.
    ///
    /// # Panics
    /// If the query is nested too deep, see [`Query`].
    #[must_use]
    pub fn filter(self, accept: impl Fn(&O) -> bool + Send + Sync + 'static) -> Self {
        self.and(Self::of(Plan::Filter(Arc::new(accept))))
    }

    /// Reverses the order.
    #[must_use]
    pub fn rev(self) -> Self {
        Self {
            reverse: !self.reverse,
            ..self
        }
    }

    /// Removes the [limit](Query::limit).
    #[must_use]
    pub fn unlimited(self) -> Self {
        Self {
            limit: usize::MAX,
            ..self
        }
    }

    /// Returns at most `limit` objects.
    #[must_use]
    pub fn limit(self, limit: usize) -> Self {
        Self {
            limit: self.limit.min(limit),
            ..self
        }
    }

    pub(crate) fn range(index: &'static str, range: KeyRange) -> Self {
        Self::of(Plan::Range { index, range })
    }

    /// Combines two queries with *and* or *or*. `operands` returns the operands of a plan that already uses this operator.
    fn joined_with(
        mut self,
        mut other: Self,
        operands: fn(&mut Plan<O>) -> Option<&mut VecDeque<Plan<O>>>,
        operator: fn(VecDeque<Plan<O>>) -> Plan<O>,
    ) -> Self {
        let (left, right) = (operands(&mut self.plan), operands(&mut other.plan));
        let depth = usize::max(
            self.depth + usize::from(left.is_none()),
            other.depth + usize::from(right.is_none()),
        );
        assert!(
            depth <= NESTING_MAX,
            "a query is nested more than {NESTING_MAX} deep; join its operands on fewer levels, or test some in a filter"
        );
        match (left, right) {
            (None, None) => self.plan = operator([self.plan, other.plan].into()),
            (Some(left), None) => left.push_back(other.plan),
            (None, Some(right)) => {
                right.push_front(self.plan);
                self.plan = other.plan;
            }
            // Move the shorter list. So each of n operands moves at most log n times, whatever the order of combining.
            (Some(left), Some(right)) if left.len() < right.len() => {
                while let Some(last) = left.pop_back() {
                    right.push_front(last);
                }
                self.plan = other.plan;
            }
            (Some(left), Some(right)) => left.append(right),
        }
        Self { depth, ..self }
    }

    pub(crate) const fn of(plan: Plan<O>) -> Self {
        Self {
            plan,
            depth: 0,
            reverse: false,
            limit: usize::MAX,
        }
    }
}

impl<O> Clone for Query<O> {
    fn clone(&self) -> Self {
        Self {
            plan: self.plan.clone(),
            depth: self.depth,
            reverse: self.reverse,
            limit: self.limit,
        }
    }
}

impl<O> Plan<O> {
    const fn and_operands(&mut self) -> Option<&mut VecDeque<Self>> {
        match self {
            Self::And(plans) => Some(plans),
            _ => None,
        }
    }

    const fn or_operands(&mut self) -> Option<&mut VecDeque<Self>> {
        match self {
            Self::Or(plans) => Some(plans),
            _ => None,
        }
    }
}

impl<O, R: Clone> Clone for Plan<O, R> {
    fn clone(&self) -> Self {
        // `VecDeque::clone` takes several times as long to compile, for each table.
        let clone_all = |plans: &VecDeque<Self>| {
            let mut clones = VecDeque::with_capacity(plans.len());
            for plan in plans {
                clones.push_back(plan.clone());
            }
            clones
        };
        match self {
            Self::All => Self::All,
            Self::Primary(range) => Self::Primary(range.clone()),
            Self::Range { index, range } => Self::Range {
                index,
                range: range.clone(),
            },
            Self::And(plans) => Self::And(clone_all(plans)),
            Self::Or(plans) => Self::Or(clone_all(plans)),
            Self::Not(plan) => Self::Not(plan.clone()),
            Self::Filter(accept) => Self::Filter(Arc::clone(accept)),
        }
    }
}

impl<O> fmt::Debug for Query<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            plan,
            depth: _,
            reverse,
            limit,
        } = self;
        let mut out = f.debug_struct("Query");
        out.field("plan", plan).field("reverse", reverse);
        if *limit < usize::MAX {
            out.field("limit", limit);
        }
        out.finish()
    }
}

impl<O> fmt::Debug for Plan<O> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Primary(range) => write!(f, "key {range:?}"),
            Self::Range { index, range } => write!(f, "{index} {range:?}"),
            Self::And(plans) => f.debug_tuple("and").field(plans).finish(),
            Self::Or(plans) => f.debug_tuple("or").field(plans).finish(),
            Self::Not(plan) => f.debug_tuple("not").field(plan).finish(),
            Self::Filter(_) => f.write_str("filter"),
        }
    }
}

impl fmt::Debug for KeyRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}..", self.start)?;
        match &self.end {
            Some(end) => write!(f, "{end:?}"),
            None => Ok(()),
        }
    }
}
