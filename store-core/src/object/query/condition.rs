//! The one form in which a query answers whether an object matches: for scans, repeats, watches and results.
//!
//! Preparing a plan sorts its lists of keys, and merges the bounds on one index. It moves ranges only to the front, so a filter never sees
//! more objects than the query says. Nothing here names the type of a table, so it is compiled once.

use std::any::Any;
use std::collections::{BTreeMap, VecDeque};
use std::vec;

use crate::object::query::candidate::{Candidate, Catalog};
use crate::object::query::lookup::{Guard, Guards, Lookup};
use crate::object::query::plan::Plan;
use crate::object::query::ranges::{RangeSet, Span};

/// An *or* with up to this many operands checks them one by one. The ranges of one index are one operand.
const FEW_OPERANDS_MAX: usize = 4;

/// The predicate of a query, for an object of its table.
pub(crate) type Filter = Box<dyn Fn(&dyn Any) -> bool + Send + Sync>;

/// A prepared [`Plan`].
pub(crate) enum Condition {
    /// The object has one of these keys in an index, or as its primary key for `None`.
    Keys(Option<usize>, RangeSet),
    And(Box<[Self]>),
    Or(Box<[Self]>, Option<Box<Lookup>>),
    Not(Box<Self>),
    Filter(Filter),
}

impl Condition {
    pub(crate) fn all() -> Self {
        Self::And(Box::default())
    }

    /// Prepares a plan for the objects of all versions of a table.
    pub(crate) fn of(catalog: &dyn Catalog, plan: &Plan, filters: Vec<Filter>) -> Self {
        Preparation::new(catalog, &|index| index.is_none(), filters).condition(plan)
    }

    /// Whether an object matches. A list of n keys takes O(log n) for each key of the object.
    pub(crate) fn matches(&self, candidate: &mut Candidate<'_>) -> bool {
        match self {
            Self::Keys(index, set) => {
                candidate.checks += 1;
                candidate.keys(*index).any(|key| set.contains(key))
            }
            Self::And(all) => all.iter().all(|it| it.matches(candidate)),
            Self::Or(any, None) => any.iter().any(|it| it.matches(candidate)),
            Self::Or(any, Some(lookup)) => {
                let operands = lookup.operands_for(candidate);
                operands.iter().any(|at| any[*at].matches(candidate))
            }
            Self::Not(condition) => !condition.matches(candidate),
            Self::Filter(accept) => {
                candidate.checks += 1;
                accept(candidate.object)
            }
        }
    }

    /// Returns the index and the ranges of a condition that consists of nothing else.
    pub(crate) const fn keys(&self) -> Option<(Option<usize>, &RangeSet)> {
        match self {
            Self::Keys(index, set) => Some((*index, set)),
            _ => None,
        }
    }

    /// Returns the guard of a condition that consists of ranges.
    pub(crate) fn guard(&self) -> Option<Guard<'_>> {
        let (index, set) = self.keys()?;
        let spans = set.iter().collect();
        Some(Guard { index, spans })
    }

    /// Passes the guards of each operand of an *or*, or else those of the whole condition.
    pub(crate) fn for_each_alternative<'a>(&'a self, visit: &mut dyn FnMut(Guards<'a>)) {
        match self {
            Self::Or(any, _) => any.iter().for_each(|it| it.for_each_alternative(visit)),
            _ => visit(self.guards()),
        }
    }

    fn guards(&self) -> Guards<'_> {
        match self {
            Self::And(all) => all.iter().filter_map(Self::guard).collect(),
            _ => self.guard().into_iter().collect(),
        }
    }
}

/// Turns the parts of a plan into conditions. It must get them in their order, because it hands out the filters in theirs.
pub(crate) struct Preparation<'a> {
    pub(crate) catalog: &'a dyn Catalog,
    /// Whether no object has several keys in an index. Ranges of such an index are *bounds*, of which an *and* needs only the intersection.
    has_single_keys: &'a dyn Fn(Option<usize>) -> bool,
    filters: vec::IntoIter<Filter>,
}

impl<'a> Preparation<'a> {
    pub(crate) fn new(
        catalog: &'a dyn Catalog,
        has_single_keys: &'a dyn Fn(Option<usize>) -> bool,
        filters: Vec<Filter>,
    ) -> Self {
        Self {
            catalog,
            has_single_keys,
            filters: filters.into_iter(),
        }
    }

    /// Adds a plan to the operands of an *and*. `Plan::All` adds nothing.
    pub(crate) fn add_operand(&mut self, plan: &Plan, operands: &mut Vec<Condition>) {
        match self.condition(plan) {
            Condition::And(all) => all.into_iter().for_each(|it| self.merge(it, operands)),
            condition => self.merge(condition, operands),
        }
    }

    fn merge(&self, operand: Condition, operands: &mut Vec<Condition>) {
        if let Condition::Keys(index, later) = &operand
            && (self.has_single_keys)(*index)
        {
            for other in &mut *operands {
                if let Condition::Keys(of, earlier) = other
                    && of == index
                {
                    *earlier = earlier.intersection(later);
                    return;
                }
            }
        }
        operands.push(operand);
    }

    fn condition(&mut self, plan: &Plan) -> Condition {
        match plan {
            Plan::All => Condition::all(),
            Plan::Primary(_) | Plan::Range { .. } => {
                let range = plan.range(self.catalog);
                let (index, range) = range.expect("a range because it was matched");
                Condition::Keys(index, RangeSet::of(Span::of(range)))
            }
            Plan::And(plans) => {
                let mut all = Vec::with_capacity(plans.len());
                for plan in plans {
                    self.add_operand(plan, &mut all);
                }
                only(&mut all).unwrap_or_else(|| Condition::And(all.into()))
            }
            Plan::Or(plans) => self.alternatives(plans),
            Plan::Not(plan) => Condition::Not(Box::new(self.condition(plan))),
            Plan::Filter => {
                let filter = self.filters.next();
                Condition::Filter(filter.expect("a predicate for each filter of the plan"))
            }
        }
    }

    fn alternatives(&mut self, plans: &VecDeque<Plan>) -> Condition {
        let (mut lists, mut others) = (BTreeMap::<_, Vec<_>>::new(), Vec::new());
        for plan in plans {
            match plan.range(self.catalog) {
                Some((index, range)) => lists.entry(index).or_default().push(Span::of(range)),
                None => others.push(self.condition(plan)),
            }
        }
        let set = |(index, spans)| Condition::Keys(index, RangeSet::union(spans));
        let mut any: Vec<_> = lists.into_iter().map(set).chain(others).collect();
        only(&mut any).unwrap_or_else(|| {
            let guards = || any.iter().map(Condition::guards).collect::<Vec<_>>();
            let lookup = (any.len() > FEW_OPERANDS_MAX).then(|| Box::new(Lookup::new(&guards())));
            Condition::Or(any.into(), lookup)
        })
    }
}

/// Takes the operand of a list that has exactly one.
fn only(operands: &mut Vec<Condition>) -> Option<Condition> {
    let is_one = operands.len() == 1;
    operands.pop_if(|_| is_one)
}
