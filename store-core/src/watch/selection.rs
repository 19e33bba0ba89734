//! Translates a query into selectors, by which the queue finds a watch without visiting the others.
//!
//! ```text
//! Query ── compact ──> WatchPlan ─┬─ selection ──> selectors: the queue looks up the keys of each event among them
//!                                 └─ predicate: runs on the events that the selectors find, unless they are exact
//! ```
//!
//! Invariant: if an object matches a plan, its keys meet one of the plan's selectors.

use std::collections::VecDeque;

use watch_queue::{KeyCondition, Selector};

use crate::engine::TableDef;
use crate::object::Object;
use crate::object::query::{Contains, KeyRange, Plan};
use crate::object::topic::{Topic, dimension_of};

/// An *and* of *or*s needs a selector for each combination of their operands. It gets at most this many, or as many as its largest *or*
/// has operands. The predicate checks the *or*s that are left out.
const COMBINATIONS_MAX: usize = 16;

/// A plan whose ranges share their bytes with the selectors.
pub(crate) type WatchPlan<O> = Plan<O, KeyCondition>;

/// Conditions that must all hold. Without any, it stands for the whole table.
type Conjunction<'a> = Vec<&'a KeyCondition>;

/// The events for which a commit visits a watch.
#[derive(Clone)]
pub(crate) struct Selection {
    /// `None` means all events.
    pub(crate) selectors: Option<Vec<Selector<Topic>>>,
    /// Whether each of these events matches the watch, so that a commit needs no predicate.
    pub(crate) is_exact: bool,
}

impl Selection {
    pub(crate) const EVERYTHING: Self = Self {
        selectors: None,
        is_exact: true,
    };

    pub(crate) const NOTHING: Self = Self {
        selectors: Some(Vec::new()),
        is_exact: true,
    };

    /// Returns the selection of a plan on the table with this ordinal.
    #[inline(never)]
    pub(crate) fn of<O>(ordinal: usize, plan: &WatchPlan<O>) -> Self {
        Self::of_alternatives(ordinal, &alternatives(plan), is_exact(plan))
    }

    fn of_alternatives(ordinal: usize, alternatives: &[Conjunction<'_>], is_exact: bool) -> Self {
        let selector = |conditions: &Conjunction<'_>| {
            let table = Selector::new(Topic::table(ordinal));
            conditions
                .iter()
                .copied()
                .cloned()
                .fold(table, Selector::and)
        };
        Self {
            selectors: Some(alternatives.iter().map(selector).collect()),
            is_exact,
        }
    }

    /// Adds the events of another selection.
    pub(crate) fn add(&mut self, other: Self) {
        self.is_exact &= other.is_exact;
        match (&mut self.selectors, other.selectors) {
            (Some(all), Some(more)) => all.extend(more),
            _ => self.selectors = None,
        }
    }
}

impl Contains for KeyCondition {
    fn contains(&self, key: &[u8]) -> bool {
        self.accepts(key)
    }
}

/// Converts the plan of a query.
///
/// # Panics
/// If the plan uses an index that the table lacks.
#[inline(never)]
pub(crate) fn compact<O: Object>(table: &TableDef<O>, plan: Plan<O>) -> WatchPlan<O> {
    let all = |plans: VecDeque<_>| plans.into_iter().map(|plan| compact(table, plan)).collect();
    match plan {
        Plan::All => Plan::All,
        Plan::Primary(range) => Plan::Primary(condition(None, &range)),
        Plan::Range { index, range } => Plan::Range {
            index,
            range: condition(Some(table.position(index)), &range),
        },
        Plan::And(plans) => Plan::And(all(plans)),
        Plan::Or(plans) => Plan::Or(all(plans)),
        Plan::Not(plan) => Plan::Not(Box::new(compact(table, *plan))),
        Plan::Filter(accept) => Plan::Filter(accept),
    }
}

fn condition(index: Option<usize>, range: &KeyRange) -> KeyCondition {
    let (start, end) = range.bounds();
    if range.exact {
        KeyCondition::equal(dimension_of(index), start)
    } else {
        KeyCondition::range(dimension_of(index), start, end)
    }
}

/// Whether the selectors of a plan find only the changes that match it. Those of an *and* do not, because the old object may meet one
/// condition and the new object the other.
fn is_exact<O>(plan: &WatchPlan<O>) -> bool {
    match plan {
        Plan::All | Plan::Primary(_) | Plan::Range { .. } => true,
        Plan::Or(plans) => plans.iter().all(is_exact),
        Plan::And(_) | Plan::Not(_) | Plan::Filter(_) => false,
    }
}

/// Returns conjunctions such that every object that matches the plan meets at least one.
fn alternatives<O>(plan: &WatchPlan<O>) -> Vec<Conjunction<'_>> {
    match plan {
        Plan::All | Plan::Not(_) | Plan::Filter(_) => vec![Vec::new()],
        Plan::Primary(range) | Plan::Range { range, .. } => vec![vec![range]],
        Plan::And(plans) => combinations(of_operands(plans)),
        Plan::Or(plans) => union(of_operands(plans)),
    }
}

fn of_operands<O>(plans: &VecDeque<WatchPlan<O>>) -> Vec<Vec<Conjunction<'_>>> {
    let mut operands = Vec::with_capacity(plans.len());
    for plan in plans {
        operands.push(alternatives(plan));
    }
    operands
}

/// Returns the alternatives of an *or*, from those of its operands.
fn union(operands: Vec<Vec<Conjunction<'_>>>) -> Vec<Conjunction<'_>> {
    let all: Vec<_> = operands.into_iter().flatten().collect();
    if all.iter().any(Vec::is_empty) {
        return vec![Vec::new()];
    }
    all
}

/// Returns the alternatives of an *and*, from those of its operands.
///
/// Single keys come before ranges, here and within each conjunction: a key of an event equals at most one of them, but may be in many
/// ranges. Otherwise, the order of the operands stays.
fn combinations(mut operands: Vec<Vec<Conjunction<'_>>>) -> Vec<Conjunction<'_>> {
    let lacks_key = |conditions: &Conjunction<'_>| conditions.iter().all(|one| one.is_range());
    operands.sort_by_cached_key(|operand| operand.iter().any(lacks_key));
    let mut all: Vec<Conjunction<'_>> = vec![Vec::new()];
    for operand in operands {
        let limit = COMBINATIONS_MAX.max(all.len()).max(operand.len());
        if all.len().saturating_mul(operand.len()) > limit {
            continue;
        }
        let pairs = all
            .iter()
            .flat_map(|first| operand.iter().map(move |second| (first, second)));
        all = pairs
            .map(|(first, second)| {
                let mut both = [&first[..], second].concat();
                both.sort_by_key(|condition| condition.is_range());
                both.truncate(KeyCondition::PER_SELECTOR_MAX);
                both
            })
            .collect();
    }
    all
}
