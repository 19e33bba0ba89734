//! Translates a query into selectors, by which the queue finds a watch without visiting the others.
//!
//! The queue looks up the keys of each event among the selectors. Unless they are exact, the query then checks the events that they find.
//!
//! Invariant: if an object matches a plan, its keys meet one of the plan's selectors.

use std::collections::VecDeque;

use watch_queue::{KeyCondition, Selector};

use crate::object::key::key_range::KeyRange;
use crate::object::query::candidate::Catalog;
use crate::object::query::plan::Plan;
use crate::object::topic::{Topic, dimension_of};

/// An *and* of *or*s needs a selector for each combination of their operands. It gets at most this many, or as many as its largest *or*
/// has operands. The predicate checks the *or*s that are left out.
const COMBINATIONS_MAX: usize = 16;

/// Conditions that must all hold. Without any, it stands for the whole table.
type Conjunction = Vec<KeyCondition>;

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
    ///
    /// # Panics
    /// If the plan uses an index that the table lacks.
    pub(crate) fn of(ordinal: usize, catalog: &dyn Catalog, plan: &Plan) -> Self {
        let selector = |conditions: Conjunction| {
            let table = Selector::new(Topic::table(ordinal));
            conditions.into_iter().fold(table, Selector::and)
        };
        let selectors = alternatives(catalog, plan).into_iter().map(selector);
        Self {
            selectors: Some(selectors.collect()),
            is_exact: is_exact(plan),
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
fn is_exact(plan: &Plan) -> bool {
    match plan {
        Plan::All | Plan::Primary(_) | Plan::Range { .. } => true,
        Plan::Or(plans) => plans.iter().all(is_exact),
        Plan::And(_) | Plan::Not(_) | Plan::Filter => false,
    }
}

/// Returns conjunctions such that every object that matches the plan meets at least one.
fn alternatives(catalog: &dyn Catalog, plan: &Plan) -> Vec<Conjunction> {
    let of_all = |plans: &VecDeque<_>| plans.iter().map(|it| alternatives(catalog, it)).collect();
    match plan {
        Plan::All | Plan::Not(_) | Plan::Filter => vec![Vec::new()],
        Plan::Primary(range) => vec![vec![condition(None, range)]],
        Plan::Range { index, range } => vec![vec![condition(Some(catalog.position(index)), range)]],
        Plan::And(plans) => combinations(of_all(plans)),
        Plan::Or(plans) => union(of_all(plans)),
    }
}

/// Returns the alternatives of an *or*, from those of its operands.
fn union(operands: Vec<Vec<Conjunction>>) -> Vec<Conjunction> {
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
fn combinations(mut operands: Vec<Vec<Conjunction>>) -> Vec<Conjunction> {
    let lacks_key = |conditions: &Conjunction| conditions.iter().all(KeyCondition::is_range);
    operands.sort_by_cached_key(|operand| operand.iter().any(lacks_key));
    let mut all: Vec<Conjunction> = vec![Vec::new()];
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
                both.sort_by_key(KeyCondition::is_range);
                both.truncate(KeyCondition::PER_SELECTOR_MAX);
                both
            })
            .collect();
    }
    all
}
