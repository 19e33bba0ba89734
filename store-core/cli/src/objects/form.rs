//! The objects and the keys of one table in JSON, without its type.

use std::borrow::Borrow;
use std::io::Write;
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use store_core::__private::TypeVisitor;
use store_core::internal::{correction, offline};
use store_core::plumbing::AnyObject as _;
use store_core::{DynObject, KeyBuf, Object, Query, Schema, Snapshot};

use super::bare;
use super::difference::Shown;
use crate::Result;
use crate::lines::check_size;

type EncodeKey = fn(&str) -> serde_json::Result<Vec<u8>>;
type Read = fn(&str, usize) -> Result<(DynObject, Option<String>)>;
type Find<S> = fn(&Snapshot<S>, &dyn Fn(&DynObject) -> bool) -> Option<DynObject>;

pub(super) struct Form<S: Schema> {
    pub(super) table: &'static str,
    pub(super) ordinal: usize,
    /// Reads a file within the size limit of a transaction. Also returns the fields as the file has them.
    pub(super) read: Read,
    /// Writes a line for each object, in key order.
    pub(super) list: fn(&Snapshot<S>, &mut dyn Write) -> Result,
    pub(super) pretty: fn(&DynObject) -> Result<String>,
    /// Whether JSON represents an object.
    pub(super) is_exact: fn(&DynObject) -> bool,
    /// Returns the fields of an object, as far as JSON shows them.
    pub(super) shown: fn(&DynObject) -> Shown,
    /// Returns the first object of the table that meets a condition.
    pub(super) find: Find<S>,
    encode_key: Option<EncodeKey>,
}

/// A key as an operator has written it: a string as it is, any other key as JSON, or any key as errors and the log show it.
pub(super) struct Key<'a> {
    pub(super) text: &'a str,
    encoded: std::result::Result<Vec<u8>, String>,
}

impl Key<'_> {
    pub(super) fn is_of(&self, object: &DynObject) -> bool {
        self.encoded
            .as_ref()
            .is_ok_and(|it| *it == offline::key(object))
            || self.may_be_shown() && offline::key_text(object) == self.text
    }

    /// Fails if the text was no key after all. Call it if no object has that text.
    pub(super) fn check(&self) -> Result {
        Ok(self.encoded.clone().map(drop)?)
    }

    /// Whether the log may show another key in this way.
    fn may_be_shown(&self) -> bool {
        self.encoded.is_err() || self.text.contains('\\')
    }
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

    pub(super) fn key<'a>(&self, text: &'a str) -> Key<'a> {
        let table = self.table;
        let advice =
            "write a string as it is, and any other key as JSON, such as 7 or [\"web\",80]";
        let encoded = match self.encode_key {
            Some(encode) => encode(text).map_err(|error| {
                format!("`{text}` is no key of table `{table}`: {error}; {advice}")
            }),
            None => Err(format!(
                "the key of table `{table}` has no JSON form of its own; write it as the log shows it"
            )),
        };
        Key { text, encoded }
    }

    pub(super) fn get(&self, state: &Snapshot<S>, key: &Key<'_>) -> Option<DynObject> {
        let encoded = key.encoded.as_ref().ok();
        let found = encoded.and_then(|it| correction::get(state, self.ordinal, it));
        found.or_else(|| {
            key.may_be_shown()
                .then(|| (self.find)(state, &|it| key.is_of(it)))?
        })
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
                read: |text, max| {
                    let (object, fields) = bare::read::<O>(text, max)?;
                    check_size(object.encoded_len(), max)?;
                    Ok((offline::stored::<S, O>(&object)?, fields))
                },
                list: |state, out| {
                    let mut objects = offline::table::<S, O>(state).find(Query::all());
                    objects
                        .try_for_each(|it| Ok(writeln!(out, "{}", bare::write::<O>(it, false)?)?))
                },
                pretty: |object| bare::write(typed::<O>(object), true),
                is_exact: |object| bare::exact(typed::<O>(object)).is_some(),
                shown: |object| {
                    let debug = |_| {
                        serde_json::json!({ "$debug": format!("{:?}", typed::<O>(object)) })
                            .to_string()
                    };
                    let json = serde_json::to_string(typed::<O>(object)).unwrap_or_else(debug);
                    Shown {
                        json,
                        meta: object.meta(),
                    }
                },
                find: |state, is_wanted| {
                    let objects = offline::table::<S, O>(state).find(Query::all());
                    objects
                        .map(|it| offline::unchanged::<S, O>(Arc::clone(it)))
                        .find(is_wanted)
                },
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

fn typed<O: Object>(object: &DynObject) -> &O {
    object
        .of::<O>()
        .expect("a form gets only the objects of its table")
}
