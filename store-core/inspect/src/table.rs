//! A table as JSON. Objects reach a response only through the function that the program chose for their table.

use std::borrow::Borrow as _;
use std::ops::Bound::{Excluded, Unbounded};

use serde::Serialize;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json};
use store_core::{Event, Kind, Object, Query, Read as _, Schema, Snapshot, Watch};

use crate::index::Indexes;
use crate::json;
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

/// Converts a value. An error takes its place, so that one object cannot hide a table.
pub(crate) fn to_json(value: &(impl Serialize + ?Sized)) -> Value {
    json::to_value(value).unwrap_or_else(|error| json!(format!("cannot be shown as JSON: {error}")))
}

/// Returns a string as it is, and any other key as JSON.
pub(crate) fn key_text<K: Serialize + ?Sized>(key: &K) -> String {
    KeyText::of(key).text
}

#[derive(PartialEq)]
pub(crate) struct KeyText {
    pub(crate) text: String,
    is_string: bool,
}

impl KeyText {
    pub(crate) fn of<K: Serialize + ?Sized>(key: &K) -> Self {
        let (text, is_string) = match json::to_value(key) {
            Ok(Value::String(text)) => (text, true),
            Ok(other) => (other.to_string(), false),
            // A `Value` holds no number of more than 64 bits, but a text does.
            Err(_) => (
                json::to_string(key).unwrap_or_else(|_| to_json(key).to_string()),
                false,
            ),
        };
        Self { text, is_string }
    }

    /// Whether it is a string such as `80`, whose text a key of another JSON type can have, too.
    pub(crate) fn is_ambiguous_string(&self) -> bool {
        self.is_string
            && !self.text.starts_with('"')
            && serde_json::from_str::<IgnoredAny>(&self.text).is_ok()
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

/// Reads what [`key_text`] returns.
pub(crate) fn parse_key<K>(text: &str) -> serde_json::Result<K::Owned>
where
    K: Serialize + ToOwned<Owned: DeserializeOwned> + ?Sized,
{
    // Some types, such as `Bytes`, accept a string although their own text is a list.
    let has_text = |key: &K::Owned| key_text::<K>(key.borrow()) == text;
    match (
        serde_json::from_value(json!(text)),
        serde_json::from_str(text),
    ) {
        (Ok(string), Ok(json)) if !has_text(&string) && has_text(&json) => Ok(json),
        (Err(_), Ok(json)) => Ok(json),
        (string, _) => string,
    }
}
