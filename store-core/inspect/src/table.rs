//! A table as JSON. Objects reach a response only through the function that the program chose for their table.

use std::borrow::Borrow as _;
use std::ops::Bound::{Excluded, Unbounded};

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use store_core::{Event, Kind, Object, Query, Read as _, Schema, Snapshot, Watch};

use crate::index::Indexes;
use crate::key_text::parse_key;
use crate::limits::fitting;

/// Which rows to return. Keys are text.
#[derive(Clone, Copy)]
pub(crate) enum Selection<'a> {
    Key(&'a str),
    Page {
        /// The name of an index, and a key in it.
        filter: Option<(&'a str, &'a str)>,
        after: Option<&'a str>,
    },
}

/// A table of any kind.
pub(crate) trait AnyTable<S: Schema>: Send + Sync {
    /// Returns a page, or why the selection is invalid.
    fn page(
        &self,
        view: &Snapshot<S>,
        indexes: &Indexes,
        selection: Selection<'_>,
        limit: usize,
    ) -> Result<Value, String>;
    fn watch(&self) -> Watch<S>;
    /// Returns the row of an event, if it belongs to this table.
    fn change(&self, event: &Event) -> Option<Value>;
}

/// Parses a key, and makes a query of it.
type Parse<O> =
    dyn Fn(&str, fn(&<O as Object>::Key) -> Query<O>) -> Result<Query<O>, String> + Send + Sync;

pub(crate) struct Table<O: Object> {
    pub(crate) parse: Box<Parse<O>>,
    pub(crate) key_text: fn(&O::Key) -> String,
    pub(crate) show: Box<dyn Fn(&O) -> Value + Send + Sync>,
}

impl<O: Object> Table<O> {
    fn row(&self, object: &O) -> Value {
        json!({
            "key": (self.key_text)(object.key()),
            "version": object.meta().version.get(),
            "object": (self.show)(object),
        })
    }
}

impl<S: Schema, O: Kind<S>> AnyTable<S> for Table<O> {
    fn page(
        &self,
        view: &Snapshot<S>,
        indexes: &Indexes,
        selection: Selection<'_>,
        limit: usize,
    ) -> Result<Value, String> {
        let query = match selection {
            Selection::Key(key) => (self.parse)(key, Query::key)?,
            Selection::Page { filter, after } => {
                let rest = match after {
                    Some(key) => {
                        (self.parse)(key, |key| Query::key_range((Excluded(key), Unbounded)))?
                    }
                    None => Query::all(),
                };
                match filter {
                    Some((index, key)) => indexes.find(index, key)?.and(rest),
                    None => rest,
                }
            }
        };
        let objects: Vec<_> = view.find(query).take(limit + 1).collect();
        let shown = &objects[..fitting(objects.iter().copied()).min(limit)];
        let with_references = |object: &O| {
            let (mut row, references) = (self.row(object), indexes.references(object));
            if !references.is_empty() {
                row["references"] = references.into();
            }
            row
        };
        let rows: Vec<_> = shown.iter().map(|object| with_references(object)).collect();
        let next = objects
            .get(rows.len())
            .and(rows.last())
            .map(|last| &last["key"]);
        let (position, referrers) = (view.position().to_string(), indexes.referrers(O::TABLE));
        Ok(json!({ "position": position, "next": next, "rows": rows, "referrers": referrers }))
    }

    fn watch(&self) -> Watch<S> {
        Watch::table::<O>()
    }

    fn change(&self, event: &Event) -> Option<Value> {
        let mut row = self.row(event.of::<O>()?.object());
        row["change"] = json!(match event {
            Event::Created(_) => "created",
            Event::Updated { .. } => "updated",
            Event::Deleted(_) => "deleted",
        });
        Some(row)
    }
}

/// Makes a query of the text of a primary key.
pub(crate) fn parse<O>(text: &str, query: fn(&O::Key) -> Query<O>) -> Result<Query<O>, String>
where
    O: Object<Key: Serialize + ToOwned<Owned: DeserializeOwned>>,
{
    let key = parse_key::<O::Key>(text)
        .map_err(|error| format!("this is not a key of the table {}: {error}", O::TABLE))?;
    Ok(query(key.borrow()))
}
