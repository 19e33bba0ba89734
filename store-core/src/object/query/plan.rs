//! Plans: the conditions of a query, as the program has written them.
//!
//! Invariant: a plan is nested at most [`NESTING_MAX`] deep, because functions recurse into its operands. An *and* inside an
//! *and* is flattened, and so is an *or* inside an *or*.

use std::collections::VecDeque;
use std::fmt;

use crate::object::key::key_range::KeyRange;
use crate::object::query::candidate::Catalog;

/// Maximum nesting depth of a plan. In a debug build, recursion to this depth takes less than a quarter of a thread's stack.
const NESTING_MAX: usize = 64;

#[derive(Clone)]
pub(crate) enum Plan {
    All,
    Primary(KeyRange),
    Range {
        index: &'static str,
        range: KeyRange,
    },
    And(VecDeque<Self>),
    Or(VecDeque<Self>),
    Not(Box<Self>),
    /// The query keeps the predicates, in the order of the plan. So a plan does not depend on the type of its table.
    Filter,
}

#[derive(Clone, Copy)]
pub(in crate::object) enum Operator {
    And,
    Or,
}

impl Plan {
    /// Returns the index and the range of a plan that consists of nothing else.
    #[inline]
    pub(crate) fn range(&self, catalog: &dyn Catalog) -> Option<(Option<usize>, &KeyRange)> {
        match self {
            Self::Primary(range) => Some((None, range)),
            Self::Range { index, range } => Some((Some(catalog.position(index)), range)),
            _ => None,
        }
    }

    /// Combines this plan with a later one. Takes the nesting depths of both, and returns that of the result.
    pub(in crate::object) fn join(
        &mut self,
        operator: Operator,
        mut other: Self,
        depths: [usize; 2],
    ) -> usize {
        let (left, right) = (self.operands(operator), other.operands(operator));
        let depth = usize::max(
            depths[0] + usize::from(left.is_none()),
            depths[1] + usize::from(right.is_none()),
        );
        assert!(
            depth <= NESTING_MAX,
            "a query is nested more than {NESTING_MAX} deep; join its operands on fewer levels, or test some in a filter"
        );
        match (left, right) {
            (None, None) => {
                let both = [std::mem::replace(self, Self::All), other].into();
                *self = match operator {
                    Operator::And => Self::And(both),
                    Operator::Or => Self::Or(both),
                };
            }
            (Some(left), None) => left.push_back(other),
            (None, Some(right)) => {
                right.push_front(std::mem::replace(self, Self::All));
                *self = other;
            }
            // Move the shorter list. So each of n operands moves at most log n times, whatever the order of combining.
            (Some(left), Some(right)) if left.len() < right.len() => {
                while let Some(last) = left.pop_back() {
                    right.push_front(last);
                }
                *self = other;
            }
            (Some(left), Some(right)) => left.append(right),
        }
        depth
    }

    /// Appends bytes that differ for any two plans. Event IDs have a hash of them, so a change only costs each client one whole result.
    pub(crate) fn describe(&self, out: &mut Vec<u8>) {
        let mut add = |bytes: &[u8]| {
            out.extend((bytes.len() as u64).to_le_bytes());
            out.extend(bytes);
        };
        let mut add_range = |index: &str, range: &KeyRange| {
            add(if range.end.is_some() {
                b"range"
            } else {
                b"from"
            });
            add(index.as_bytes());
            for key in [Some(&range.start), range.end.as_ref()]
                .into_iter()
                .flatten()
            {
                add(key.as_slice());
            }
        };
        match self {
            Self::Primary(range) => add_range("", range),
            Self::Range { index, range } => add_range(index, range),
            Self::All => add(b"all"),
            Self::Filter => add(b"filter"),
            Self::Not(plan) => {
                add(b"not");
                plan.describe(out);
            }
            Self::And(plans) | Self::Or(plans) => {
                add(if matches!(self, Self::And(_)) {
                    b"and"
                } else {
                    b"or"
                });
                add(&(plans.len() as u64).to_le_bytes());
                for plan in plans {
                    plan.describe(out);
                }
            }
        }
    }

    /// Returns the operands of a plan that already uses this operator.
    const fn operands(&mut self, operator: Operator) -> Option<&mut VecDeque<Self>> {
        match (self, operator) {
            (Self::And(plans), Operator::And) | (Self::Or(plans), Operator::Or) => Some(plans),
            _ => None,
        }
    }
}

impl fmt::Debug for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::All => f.write_str("all"),
            Self::Primary(range) => write!(f, "key {range:?}"),
            Self::Range { index, range } => write!(f, "{index} {range:?}"),
            Self::And(plans) => f.debug_tuple("and").field(plans).finish(),
            Self::Or(plans) => f.debug_tuple("or").field(plans).finish(),
            Self::Not(plan) => f.debug_tuple("not").field(plan).finish(),
            Self::Filter => f.write_str("filter"),
        }
    }
}
