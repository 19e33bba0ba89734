//! The predicate of a watch: its queries, its filters, and lists of both.
//!
//! All operands share the keys of an event's objects. A list finds its operands with the [`Lookup`] of a long *or*, and asks no others.

use std::any::Any;
use std::marker::PhantomData;
use std::sync::{Arc, OnceLock};

use smallvec::SmallVec;

use crate::object::query::candidate::{Candidate, Catalog, Second};
use crate::object::query::condition::Condition;
use crate::object::query::lookup::{Guards, Lookup};
use crate::schema::event::Event;
use crate::schema::kind::Kind;
use crate::schema::{AnyObject as _, Schema};
use crate::watch::matching::{Known, Match};

/// Says whether an event matches a watch. `None` accepts every event.
pub(super) type Accept<S> = Option<Arc<dyn Predicate<S>>>;

/// Each kind has a type of its own, which keeps an idle watch small.
pub(super) trait Predicate<S: Schema>: Send + Sync {
    fn parts(&self) -> Parts<'_, S>;
}

pub(super) enum Parts<'a, S: Schema> {
    Query(Table<S>, &'a Condition),
    Filtered(&'a Accept<S>, &'a dyn Fn(&Event<S>) -> Match),
    AnyOf(&'a AnyOf<S>),
}

pub(super) struct OfQuery<O>(pub(super) Condition, pub(super) PhantomData<fn(O)>);

/// The filter sees no tombstones, and no events that the first predicate refuses.
pub(super) struct Filtered<S: Schema, F>(pub(super) Accept<S>, pub(super) F);

pub(super) struct AnyOf<S: Schema> {
    pub(super) operands: Vec<Accept<S>>,
    /// Made when it is first asked, so a list within another one needs none.
    pub(super) list: OnceLock<Box<List<S>>>,
}

/// The table of a query.
pub(super) struct Table<S: Schema> {
    ordinal: usize,
    catalog: &'static (dyn Catalog + Sync),
    /// Returns an object of this table without its variant.
    unwrap: fn(&S::Any) -> Option<&dyn Any>,
}

/// The operands of an *or*, without nested ones.
pub(super) struct List<S: Schema> {
    operands: Vec<Accept<S>>,
    /// The operands that may match a change in any table.
    unguarded: Vec<usize>,
    /// A schema has few tables, and each program would compile a map.
    by_table: Vec<Queries<S>>,
}

/// The queries on one table that the operands of a list begin with.
struct Queries<S: Schema> {
    table: Table<S>,
    /// For each query, the number of its operand.
    operands: Vec<usize>,
    by_any_key: Lookup,
    /// For an object of which only the primary key is known.
    by_primary_key: Lookup,
}

/// An event, with the keys of its objects that the operands have needed so far.
struct Subject<'a, S: Schema> {
    event: &'a Event<S>,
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

impl<S: Schema, O: Kind<S>> Predicate<S> for OfQuery<O> {
    fn parts(&self) -> Parts<'_, S> {
        let table = Table {
            ordinal: O::ORDINAL,
            catalog: O::table(),
            unwrap: |object| Some(&**O::unwrap(object)?),
        };
        Parts::Query(table, &self.0)
    }
}

impl<S: Schema, F: Fn(&Event<S>) -> Match + Send + Sync> Predicate<S> for Filtered<S, F> {
    fn parts(&self) -> Parts<'_, S> {
        Parts::Filtered(&self.0, &self.1)
    }
}

impl<S: Schema> Predicate<S> for AnyOf<S> {
    fn parts(&self) -> Parts<'_, S> {
        Parts::AnyOf(self)
    }
}

/// Returns whether an event matches a predicate.
pub(super) fn ask<S: Schema>(
    predicate: Option<&dyn Predicate<S>>,
    event: &Event<S>,
    known: Known,
) -> Match {
    let mut subject = Subject {
        event,
        known,
        new: None,
        old: None,
    };
    subject.ask(predicate)
}

impl<'a, S: Schema> Subject<'a, S> {
    fn ask(&mut self, predicate: Option<&dyn Predicate<S>>) -> Match {
        match predicate.map(Predicate::parts) {
            None => Match::Yes,
            Some(Parts::Query(table, condition)) => self.ask_query(&table, condition),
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

    fn ask_query(&mut self, table: &Table<S>, condition: &Condition) -> Match {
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
    fn operands_in(&mut self, list: &List<S>) -> SmallVec<usize, 4> {
        let known = self.known;
        let mut found = SmallVec::from(list.unguarded.as_slice());
        let ordinal = self.event.object().ordinal();
        if let Some(queries) = list.by_table.iter().find(|it| it.table.ordinal == ordinal)
            && let Some((new, old)) = self.objects(&queries.table)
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
    fn objects(&mut self, table: &Table<S>) -> Option<(&mut Candidate<'a>, Old<'_, 'a>)> {
        let object = (table.unwrap)(self.event.object())?;
        let new = (self.new).get_or_insert_with(|| Candidate::new(table.catalog, object));
        let Event::Updated { old, .. } = self.event else {
            return Some((new, Old::None));
        };
        let Some(object) = old.as_ref().and_then(table.unwrap) else {
            return Some((new, Old::Unknown));
        };
        let old = self.old.get_or_insert_with(|| Second::new(object));
        Some((new, Old::Known(old)))
    }
}

impl<S: Schema> List<S> {
    fn of(given: &[Accept<S>]) -> Self {
        let mut operands = Vec::new();
        let mut rest: Vec<_> = given.iter().rev().collect();
        while let Some(operand) = rest.pop() {
            match operand.as_deref().map(Predicate::parts) {
                Some(Parts::AnyOf(nested)) => rest.extend(nested.operands.iter().rev()),
                _ => operands.push(operand.clone()),
            }
        }
        let mut unguarded = Vec::new();
        let mut found: Vec<(Table<S>, Vec<_>)> = Vec::new();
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

impl<S: Schema> Queries<S> {
    fn of(table: Table<S>, all: Vec<(usize, Guards<'_>)>) -> Self {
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
