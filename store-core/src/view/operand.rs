//! The further operands of an *and*, in the form in which a scan checks them on each object.
//!
//! Preparing them moves ranges only to the front, so a filter never sees more objects than the query says.

use std::array;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use crate::engine::{Table, TableDef};
use crate::object::Object;
use crate::object::query::{Contains, KeyRange, Plan};

/// A plan in which the ranges that an *or* has in one index are one set.
pub(crate) type Operand<O> = Plan<O, RangeSet>;

/// Ranges that are sorted, and do not overlap, each with the [`head`] of its start. Clones share them.
#[derive(Clone)]
pub(crate) struct RangeSet(Arc<[(u64, KeyRange)]>);

impl RangeSet {
    fn of(range: KeyRange) -> Self {
        Self(Arc::new([(head(range.bounds().0), range)]))
    }

    fn union(ranges: Vec<&KeyRange>) -> Self {
        let filled = ranges.into_iter().filter(|range| !range.is_empty());
        let mut sorted: Vec<_> = filled.map(|it| (head(it.bounds().0), it)).collect();
        sorted.sort_unstable_by(|(a_head, a), (b_head, b)| {
            a_head
                .cmp(b_head)
                .then_with(|| a.bounds().0.cmp(b.bounds().0))
        });
        let mut union: Vec<(u64, KeyRange)> = Vec::with_capacity(sorted.len());
        for (head, range) in sorted {
            let (start, end) = range.bounds();
            match union.last_mut().filter(|(_, last)| last.contains(start)) {
                Some((_, last)) => {
                    let (first, last_end) = last.bounds();
                    *last = KeyRange::of_forms(first, end.zip(last_end).map(|(a, b)| a.max(b)));
                }
                None => union.push((head, range.clone())),
            }
        }
        Self(union.into())
    }

    pub(super) fn iter(&self) -> impl ExactSizeIterator<Item = &KeyRange> {
        self.0.iter().map(|(_, range)| range)
    }

    /// Returns the range, if there is exactly one.
    pub(super) fn single(&self) -> Option<&KeyRange> {
        self.iter().next().filter(|_| self.0.len() == 1)
    }
}

impl Contains for RangeSet {
    #[inline]
    fn contains(&self, key: &[u8]) -> bool {
        if let Some(range) = self.single() {
            return range.contains(key);
        }
        let key_head = head(key);
        let after = self.0.partition_point(|(head, range)| {
            head.cmp(&key_head)
                .then_with(|| range.bounds().0.cmp(key))
                .is_le()
        });
        self.0[..after]
            .last()
            .is_some_and(|(_, range)| range.contains(key))
    }
}

/// Returns the first eight bytes of a key, padded with zeros. If two heads differ, they give the order of their keys.
fn head(key: &[u8]) -> u64 {
    let padded = || array::from_fn(|at| key.get(at).copied().unwrap_or(0));
    u64::from_be_bytes(key.first_chunk().copied().unwrap_or_else(padded))
}

impl<O: Object> Operand<O> {
    /// Returns the index and the ranges of an operand that consists of nothing else.
    pub(super) fn ranges(&self, def: &TableDef<O>) -> Option<(Option<usize>, &RangeSet)> {
        match self {
            Self::Primary(set) => Some((None, set)),
            Self::Range { index, range } => Some((Some(def.find(index)?), range)),
            _ => None,
        }
    }
}

impl<O: Object> Table<O> {
    /// Prepares the operands of an *and*, and merges the [bounds](Table::bound) on each index.
    #[inline(never)]
    pub(super) fn add_operands(&self, plans: &VecDeque<Plan<O>>, operands: &mut Vec<Operand<O>>) {
        'plans: for plan in plans {
            let operand = self.operand(plan);
            if let Some((index, later)) = self.bound(&operand) {
                for earlier in &mut *operands {
                    if self.bound(earlier).is_some_and(|(of, _)| of == index)
                        && let Plan::Primary(set) | Plan::Range { range: set, .. } = earlier
                    {
                        let (_, earlier) = &set.0[0];
                        // The range of one key must stay exact, so that it can be intersected.
                        let (mut merged, other) = if later.exact {
                            (later.clone(), earlier)
                        } else {
                            (earlier.clone(), later)
                        };
                        merged.narrow(other);
                        *set = RangeSet::of(merged);
                        continue 'plans;
                    }
                }
            }
            operands.push(operand);
        }
    }

    /// Returns the index and the range of an operand that is a *bound*: one range, in an index in which no object has several keys.
    pub(super) fn bound<'p>(
        &self,
        operand: &'p Operand<O>,
    ) -> Option<(Option<usize>, &'p KeyRange)> {
        let (index, set) = operand.ranges(self.def())?;
        self.has_single_keys(index)
            .then_some((index, set.single()?))
    }

    fn operand(&self, plan: &Plan<O>) -> Operand<O> {
        let of = |index, range| match index {
            Some(index) => Plan::Range { index, range },
            None => Plan::Primary(range),
        };
        match plan {
            Plan::All => Plan::All,
            Plan::Primary(range) => of(None, RangeSet::of(range.clone())),
            Plan::Range { index, range } => of(Some(*index), RangeSet::of(range.clone())),
            Plan::And(plans) => {
                let mut all = Vec::new();
                self.add_operands(plans, &mut all);
                Plan::And(all.into())
            }
            Plan::Not(plan) => Plan::Not(Box::new(self.operand(plan))),
            Plan::Filter(accept) => Plan::Filter(Arc::clone(accept)),
            Plan::Or(plans) => {
                let (mut lists, mut any) = (BTreeMap::<_, Vec<_>>::new(), VecDeque::new());
                for plan in plans {
                    match plan {
                        Plan::Primary(range) => lists.entry(None).or_default().push(range),
                        Plan::Range { index, range } => {
                            lists.entry(Some(*index)).or_default().push(range);
                        }
                        other => any.push_back(self.operand(other)),
                    }
                }
                for (index, ranges) in lists {
                    any.push_front(of(index, RangeSet::union(ranges)));
                }
                let is_one = any.len() == 1;
                any.pop_front_if(|_| is_one).unwrap_or(Plan::Or(any))
            }
        }
    }
}
