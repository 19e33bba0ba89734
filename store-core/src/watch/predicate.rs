//! The predicate of a watch: its queries, its filters, and lists of both.
//!
//! All operands share the keys of an event's objects. A list finds its operands with the [`Lookup`] of a long *or*, and asks no others.

use std::sync::{Arc, OnceLock};

use smallvec::SmallVec;

use crate::object::query::candidate::{Candidate, Second};
use crate::object::query::condition::Condition;
use crate::object::query::lookup::{Guards, Lookup};
use crate::schema::event::Event;
use crate::schema::kind_def::KindDef;
use crate::watch::matching::{Known, Match};

/// Says whether an event matches a watch. `None` accepts every event.
pub(super) type Accept = Option<Arc<dyn Predicate>>;

/// Each form has a type of its own, which keeps an idle watch small.
pub(super) trait Predicate: Send + Sync {
    fn parts(&self) -> Parts<'_>;
}

pub(super) enum Parts<'a> {
    Query(&'static KindDef, &'a Condition),
    Filtered(&'a Accept, &'a dyn Fn(&Event) -> Match),
    AnyOf(&'a AnyOf),
}

pub(super) struct OfQuery(pub(super) &'static KindDef, pub(super) Condition);

/// The filter sees no tombstones, and no events that the first predicate refuses.
pub(super) struct Filtered<F>(pub(super) Accept, pub(super) F);

pub(super) struct AnyOf {
    pub(super) operands: Vec<Accept>,
    /// Made when it is first asked, so a list within another one needs none.
    pub(super) list: OnceLock<Box<List>>,
}

/// The operands of an *or*, without nested ones.
pub(super) struct List {
    operands: Vec<Accept>,
    /// The operands that may match a change in any table.
    unguarded: Vec<usize>,
    /// A schema has few tables, so a search is fast enough.
    by_table: Vec<Queries>,
}

/// The queries on one table that the operands of a list begin with.
struct Queries {
    table: &'static KindDef,
    /// For each query, the number of its operand.
    operands: Vec<usize>,
    by_any_key: Lookup,
    /// For an object of which only the primary key is known.
    by_primary_key: Lookup,
}

/// An event, with the keys of its objects that the operands have needed so far.
struct Subject<'a> {
    event: &'a Event,
    known: Known,
    new: Option<Candidate<'a>>,
    old: Option<Second<'a>>,
}

/// The object that an event has replaced.
enum Old<'s, 'a> {
    None,
    Unknown,
    Known(&'s mut Second<'a>),
}

impl Predicate for OfQuery {
    fn parts(&self) -> Parts<'_> {
        Parts::Query(self.0, &self.1)
    }
}

impl<F: Fn(&Event) -> Match + Send + Sync> Predicate for Filtered<F> {
    fn parts(&self) -> Parts<'_> {
        Parts::Filtered(&self.0, &self.1)
    }
}

impl Predicate for AnyOf {
    fn parts(&self) -> Parts<'_> {
        Parts::AnyOf(self)
    }
}

/// Returns whether an event matches a predicate.
pub(super) fn ask(predicate: Option<&dyn Predicate>, event: &Event, known: Known) -> Match {
    let mut subject = Subject {
        event,
        known,
        new: None,
        old: None,
    };
    subject.ask(predicate)
}

impl<'a> Subject<'a> {
    fn ask(&mut self, predicate: Option<&dyn Predicate>) -> Match {
        match predicate.map(Predicate::parts) {
            None => Match::Yes,
            Some(Parts::Query(table, condition)) => self.ask_query(table, condition),
            Some(Parts::Filtered(first, filter)) => {
                match (self.ask(first.as_deref()), self.known) {
                    (Match::No, _) => Match::No,
                    (_, Known::Key) => Match::Unknown,
                    (first, Known::Object) => first.min(filter(self.event)),
                }
            }
            Some(Parts::AnyOf(any)) => {
                let list = any.list.get_or_init(|| Box::new(List::of(&any.operands)));
                let found = self.operands_in(list).into_iter();
                Match::any(found.map(|at| self.ask(list.operands[at].as_deref())))
            }
        }
    }

    fn ask_query(&mut self, table: &KindDef, condition: &Condition) -> Match {
        let known = self.known;
        let Some((new, old)) = self.objects(table) else {
            return Match::No;
        };
        match old {
            _ if known == Known::Key => Match::by_key(condition, new),
            _ if condition.matches(new) => Match::Yes,
            Old::Known(old) => new.as_second(old, |it| condition.matches(it)).into(),
            Old::Unknown => Match::by_key(condition, new),
            Old::None => Match::No,
        }
    }

    /// Returns the numbers of the operands that may match, in ascending order.
    fn operands_in(&mut self, list: &List) -> SmallVec<usize, 4> {
        let known = self.known;
        let mut found = SmallVec::from(list.unguarded.as_slice());
        let ordinal = self.event.object().ordinal();
        if let Some(queries) = list.by_table.iter().find(|it| it.table.ordinal == ordinal)
            && let Some((new, old)) = self.objects(queries.table)
        {
            let mut add = |lookup: &Lookup, object: &mut Candidate<'_>| {
                for query in lookup.operands_for(object) {
                    found.push(queries.operands[query]);
                }
            };
            match (known, old) {
                (Known::Key, _) | (_, Old::Unknown) => add(&queries.by_primary_key, new),
                (_, Old::None) => add(&queries.by_any_key, new),
                (_, Old::Known(old)) => {
                    add(&queries.by_any_key, new);
                    new.as_second(old, |it| add(&queries.by_any_key, it));
                }
            }
        }
        found.sort_unstable();
        found.dedup();
        found
    }

    /// Returns `None` if the event belongs to another table.
    fn objects(&mut self, table: &KindDef) -> Option<(&mut Candidate<'a>, Old<'_, 'a>)> {
        let object = self.event.object();
        if object.ordinal() != table.ordinal {
            return None;
        }
        let candidate = || Candidate::new((table.catalog)(), object.as_any());
        let new = self.new.get_or_insert_with(candidate);
        let Event::Updated { old, .. } = self.event else {
            return Some((new, Old::None));
        };
        let Some(object) = old else {
            return Some((new, Old::Unknown));
        };
        let old = self.old.get_or_insert_with(|| Second::new(object.as_any()));
        Some((new, Old::Known(old)))
    }
}

impl List {
    fn of(given: &[Accept]) -> Self {
        let mut operands = Vec::new();
        let mut rest: Vec<_> = given.iter().rev().collect();
        while let Some(operand) = rest.pop() {
            match operand.as_deref().map(Predicate::parts) {
                Some(Parts::AnyOf(nested)) => rest.extend(nested.operands.iter().rev()),
                _ => operands.push(operand.clone()),
            }
        }
        let mut unguarded = Vec::new();
        let mut found: Vec<(&KindDef, Vec<_>)> = Vec::new();
        for (number, operand) in operands.iter().enumerate() {
            let mut rest = vec![operand];
            while let Some(part) = rest.pop() {
                match part.as_deref().map(Predicate::parts) {
                    None => unguarded.push(number),
                    Some(Parts::Filtered(first, _)) => rest.push(first),
                    Some(Parts::AnyOf(nested)) => rest.extend(&nested.operands),
                    Some(Parts::Query(table, condition)) => {
                        let at = found.iter().position(|it| it.0.ordinal == table.ordinal);
                        let at = at.unwrap_or_else(|| {
                            found.push((table, Vec::new()));
                            found.len() - 1
                        });
                        let all = &mut found[at].1;
                        condition.for_each_alternative(&mut |guards| all.push((number, guards)));
                    }
                }
            }
        }
        let mut by_table = Vec::new();
        for (table, all) in found {
            by_table.push(Queries::of(table, all));
        }
        Self {
            operands,
            unguarded,
            by_table,
        }
    }
}

impl Queries {
    fn of(table: &'static KindDef, all: Vec<(usize, Guards<'_>)>) -> Self {
        let (operands, mut guards): (_, Vec<_>) = all.into_iter().unzip();
        let by_any_key = Lookup::new(&guards);
        for of_query in &mut guards {
            of_query.retain(|guard| guard.index.is_none());
        }
        Self {
            table,
            operands,
            by_any_key,
            by_primary_key: Lookup::new(&guards),
        }
    }
}
