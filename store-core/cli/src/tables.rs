//! The work on each table, without its type.

use std::{iter, thread};

use proposer::internal::ahead::Ahead;
use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::__private::TypeVisitor;
use store_core::internal::offline;
use store_core::plumbing::AnyObject as _;
use store_core::{Object, Query, Schema, Snapshot};

use crate::Result;
use crate::flaws::Flaws;
use crate::format::Line;
use crate::json::{Derived, Encoded, Form};
use crate::lines::{self, Imported, Lines, Stamp};

/// A thread converts about this many bytes at a time.
pub(crate) const JOB_BYTES: usize = 1 << 20;

type Export<S> = fn(&Snapshot<S>, &mut dyn FnMut(Lines) -> Result) -> Result;
type FindFlaws<S> = fn(&Snapshot<S>, &mut dyn FnMut(&[u8], String));

pub(crate) struct Table<S: Schema> {
    pub(crate) name: &'static str,
    pub(crate) format: u32,
    /// Returns the encoded size of all objects.
    pub(crate) bytes: fn(&Snapshot<S>) -> usize,
    pub(crate) has_tombstones: fn(&Snapshot<S>) -> bool,
    pub(crate) export: Export<S>,
    pub(crate) import: fn(&Line<'_>, &Stamp) -> Result<Imported>,
    flaws: FindFlaws<S>,
    unreadable: FindFlaws<S>,
}

impl<S: Schema> Table<S> {
    /// Returns the tables in the order of the schema.
    pub(crate) fn all() -> Result<Vec<Self>> {
        offline::check_schema::<S>()?;
        let mut list = List(Vec::new());
        S::Any::visit_types(&mut list);
        if list.0.len() != S::def().kinds().len() {
            return Err("these commands need a schema that is declared with `schema!`".into());
        }
        Ok(list.0)
    }

    pub(crate) fn find<'a>(tables: &'a [Self], name: &str) -> Result<&'a Self> {
        Ok(&tables[ordinal_of::<S>(name)?])
    }

    /// Fails with a list of the duplicates and dangling references. `place` gets the ordinal and the key of each, and says where it is.
    pub(crate) fn check(
        tables: &[Self],
        state: &Snapshot<S>,
        place: impl FnMut(usize, &[u8]) -> String,
    ) -> Result {
        let finders = tables.iter().map(|table| table.flaws);
        refuse("duplicates and dangling references", finders, state, place)
    }

    /// Fails with a list of the objects that have a stowed value which this release cannot read.
    pub(crate) fn check_stowed(tables: &[Self], state: &Snapshot<S>) -> Result {
        let finders = tables.iter().map(|table| table.unreadable);
        refuse("unreadable values", finders, state, |_, _| String::new())
    }

    fn of<O: Object, F: Form<O>>() -> Self {
        Self {
            name: O::TABLE,
            format: O::FORMAT,
            bytes: |state| {
                offline::table::<S, O>(state)
                    .find(Query::all())
                    .map(|it| it.encoded_len())
                    .sum()
            },
            has_tombstones: |state| {
                let table = offline::table::<S, O>(state);
                table
                    .find(Query::all())
                    .take(1)
                    .all(|it| it.tombstone().is_some())
            },
            export: export::<S, O, F>,
            import: lines::read::<S, O, F>,
            flaws: offline::flaws::<S, O>,
            unreadable: unreadable::<S, O>,
        }
    }
}

/// Returns the position of a table in the schema, or an error that names all tables.
pub(crate) fn ordinal_of<S: Schema>(table: &str) -> Result<usize> {
    let names = Vec::from_iter(S::def().kinds().iter().map(|kind| kind.table()));
    let ordinal = names.iter().position(|name| *name == table);
    Ok(ordinal.ok_or_else(|| {
        format!(
            "there is no table `{table}`; this program has {}",
            names.join(", ")
        )
    })?)
}

/// Fails with a list of what the functions find, of which there is one for each table.
fn refuse<S: Schema>(
    heading: &str,
    finders: impl Iterator<Item = FindFlaws<S>>,
    state: &Snapshot<S>,
    mut place: impl FnMut(usize, &[u8]) -> String,
) -> Result {
    let mut flaws = Flaws::default();
    for (ordinal, find) in finders.enumerate() {
        find(state, &mut |key, what| {
            flaws.add(|| place(ordinal, key) + &what);
        });
    }
    flaws.refuse(heading)
}

fn unreadable<S: Schema, O: Object>(state: &Snapshot<S>, report: &mut dyn FnMut(&[u8], String)) {
    let mut bytes = Vec::new();
    for object in offline::table::<S, O>(state).find(Query::all()) {
        if let Err(error) = offline::renew(&**object, &mut bytes) {
            report(&[], format!("{}: {error}", offline::name(&**object)));
        }
    }
}

struct List<S: Schema>(Vec<Table<S>>);

impl<S: Schema> TypeVisitor for List<S> {
    fn encoded<O: Object>(&mut self) {
        self.0.push(Table::of::<O, Encoded>());
    }

    fn derived<O: Object + Serialize + DeserializeOwned>(&mut self) {
        self.0.push(Table::of::<O, Derived>());
    }
}

fn export<S: Schema, O: Object, F: Form<O>>(
    state: &Snapshot<S>,
    take: &mut dyn FnMut(Lines) -> Result,
) -> Result {
    let mut rows = offline::table::<S, O>(state).find(Query::all()).fuse();
    let mut jobs = iter::from_fn(|| {
        let (mut objects, mut bytes) = (Vec::new(), 0);
        while bytes < JOB_BYTES
            && let Some(object) = rows.next()
        {
            bytes += object.encoded_len();
            objects.push(object);
        }
        (!objects.is_empty()).then_some(move || lines::write::<S, O, F>(state, &objects))
    });
    thread::scope(|scope| {
        let mut ahead = Ahead::new(scope, 0);
        iter::from_fn(|| ahead.next_of(&mut jobs)).try_for_each(|lines| take(lines?))
    })
}
