//! The objects and the keys of one table in JSON.

use std::borrow::Borrow;
use std::io::Write;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use store_core::__private::TypeVisitor;
use store_core::internal::offline;
use store_core::plumbing::AnyObject as _;
use store_core::{DynObject, KeyBuf, Object, Query, Schema, Snapshot};

use crate::Result;
use crate::json::Derived;
use crate::lines::read_json;

type EncodeKey = fn(&str) -> serde_json::Result<Vec<u8>>;

pub(super) struct Form<S: Schema> {
    pub(super) table: &'static str,
    pub(super) ordinal: usize,
    /// Refuses an unknown field.
    pub(super) read: fn(&str) -> Result<DynObject>,
    /// Writes a line for each object, in key order.
    pub(super) list: fn(&Snapshot<S>, &mut dyn Write) -> Result,
    /// Whether an object is the same after it was written as JSON and read again.
    pub(super) survives: fn(&DynObject) -> bool,
    write: fn(&DynObject) -> serde_json::Result<String>,
    encode_key: Option<EncodeKey>,
}

impl<S: Schema> Form<S> {
    pub(super) fn of(table: &str) -> Result<Self> {
        let ordinal = crate::tables::ordinal_of::<S>(table)?;
        let mut finder = Finder {
            table,
            ordinal,
            found: None,
        };
        S::Any::visit_types(&mut finder);
        let lacks = || {
            format!(
                "table `{table}` has no JSON form, because it lacks `#[derive(Object)]`; use `export` instead"
            )
        };
        Ok(finder.found.ok_or_else(lacks)?)
    }

    /// Returns an encoded key. A string needs no quotes, and any other key is JSON.
    pub(super) fn key(&self, text: &str) -> Result<Vec<u8>> {
        let table = self.table;
        let encode = self.encode_key.ok_or_else(|| {
            format!("the key of table `{table}` has no JSON form of its own; use `list` and `put`")
        })?;
        let advice =
            "write a string as it is, and any other key as JSON, such as 7 or [\"web\",80]";
        Ok(encode(text)
            .map_err(|error| format!("`{text}` is no key of table `{table}`: {error}; {advice}"))?)
    }

    pub(super) fn pretty(&self, object: &DynObject) -> Result<String> {
        Ok((self.write)(object).map_err(|error| {
            format!("the object has no JSON form: {error}; use `export` instead")
        })?)
    }

    /// Returns the fields of an object without its `Meta`, whatever the name of that field is.
    pub(super) fn fields(&self, object: &DynObject) -> Result<Value> {
        let (mut fields, meta) = (
            serde_json::from_str::<Value>(&self.pretty(object)?)?,
            serde_json::to_value(object.meta())?,
        );
        if let Some(fields) = fields.as_object_mut() {
            fields.retain(|_, value| *value != meta);
        }
        Ok(fields)
    }
}

struct Finder<'a, S: Schema> {
    table: &'a str,
    ordinal: usize,
    found: Option<Form<S>>,
}

impl<S: Schema> TypeVisitor for Finder<'_, S> {
    fn encoded<O: Object>(&mut self) {}

    fn derived<O: Object + Serialize + DeserializeOwned>(&mut self) {
        if O::TABLE == self.table {
            self.found = Some(Form {
                table: O::TABLE,
                ordinal: self.ordinal,
                read: |text| offline::stored::<S, O>(&read_json::<O, Derived>(text.as_bytes())?),
                list: list::<S, O>,
                survives: |object| object.of::<O>().is_some_and(|it| survives::<O>(it)),
                write: |object| serde_json::to_string_pretty(&object.of::<O>().map(|it| &**it)),
                encode_key: None,
            });
        }
    }

    fn key<O: Object, K: DeserializeOwned + Borrow<O::Key>>(&mut self) {
        if let Some(form) = self.found.as_mut().filter(|it| it.table == O::TABLE) {
            form.encode_key = Some(|text| {
                let key = serde_json::from_value::<K>(text.into())
                    .or_else(|_| serde_json::from_str(text))?;
                Ok(KeyBuf::of::<O::Key>(key.borrow()).as_slice().to_vec())
            });
        }
    }
}

fn list<S: Schema, O: Object + Serialize>(state: &Snapshot<S>, out: &mut dyn Write) -> Result {
    for object in offline::table::<S, O>(state).find(Query::all()) {
        let line = serde_json::to_string(&**object);
        let line = line.map_err(|error| {
            format!(
                "{} has no JSON form: {error}; use `export` instead",
                offline::name(&**object)
            )
        })?;
        writeln!(out, "{line}")?;
    }
    Ok(())
}

fn survives<O: Object + Serialize + DeserializeOwned>(object: &O) -> bool {
    let mut bytes = Vec::new();
    let copy = serde_json::to_string(object).and_then(|json| serde_json::from_str::<O>(&json));
    offline::renew(object, &mut bytes).is_ok()
        && copy.is_ok_and(|copy| offline::encodes_like(&copy, &bytes))
}
