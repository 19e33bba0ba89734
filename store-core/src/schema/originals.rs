//! The records from which objects of an earlier format were converted. They let a replica go back to the previous release.
//!
//! A saved state replaces the log. If it had only the converted objects, the previous release could not read it, although the new one
//! has written nothing. Nor can the store convert objects back. So it keeps their records until the table is first written in the new
//! format, and saved states contain both forms until then.
//!
//! Invariant: an original belongs to the current version of an object. Every change replaces it, removes it, or drops those of the table.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::DecodeError;

use crate::engine::Table;
use crate::object::Object;
use crate::object::meta::Meta;
use crate::object::query::Query;
use crate::schema::codec::{self, Record};
use crate::schema::event::Event;
use crate::schema::{AnyObject as _, Schema, kind_of};

/// The record from which an object was converted.
#[derive(Debug)]
pub(crate) struct Original {
    /// The encoded primary key of the object.
    key: Vec<u8>,
    format: u32,
    body: Box<[u8]>,
}

impl Original {
    /// Returns the original of an object, if this record of it has an earlier format.
    pub(crate) fn of<S: Schema>(object: &S::Any, record: &Record<'_>) -> Option<Arc<Self>> {
        let kind = kind_of::<S>(object);
        (record.format < kind.format && record.table == kind.table()).then(|| {
            Arc::new(Self {
                key: (kind.key)(object),
                format: record.format,
                body: record.body.into(),
            })
        })
    }

    /// Returns the original of each decoded change. Empty if none has one, or the schema has an encoding of its own.
    pub(crate) fn of_changes<S: Schema>(
        changes: &[Event<S>],
        bytes: &[u8],
    ) -> Vec<Option<Arc<Self>>> {
        let has_older_formats = |change: &Event<S>| kind_of::<S>(change.object()).format > 1;
        if !changes.iter().any(has_older_formats) {
            return Vec::new();
        }
        let changes = changes.iter().zip(codec::records_of_changes::<S>(bytes));
        let originals = changes.map(|(change, record)| Self::of::<S>(change.object(), &record));
        let originals: Vec<_> = originals.collect();
        if originals.iter().all(Option::is_none) {
            return Vec::new();
        }
        originals
    }

    /// Returns the record for a saved state, which also has the converted object.
    pub(crate) fn record(&self, table: &'static str) -> Record<'_> {
        Record {
            table,
            format: self.format,
            body: &self.body,
            is_repeated: true,
        }
    }
}

/// The engine keeps the originals, so that each version of the state has its own.
impl Object for Original {
    type Key = [u8];
    const TABLE: &'static str = "original";

    fn key(&self) -> &[u8] {
        &self.key
    }

    fn meta(&self) -> Meta {
        Meta::default()
    }

    fn set_meta(&mut self, _: Meta) {}

    fn encode(&self, _: &mut Vec<u8>) {
        unreachable!("no schema lists this table");
    }

    fn decode(_: &[u8]) -> Result<Self, DecodeError> {
        unreachable!("no schema lists this table");
    }
}

/// The originals of one state, by the ordinal of their kind.
#[derive(Clone, Default)]
pub(crate) struct Originals(BTreeMap<usize, Arc<Table<Original>>>);

impl Originals {
    /// Follows a change. `original` is `None` if the change has the current format.
    pub(crate) fn follow<S: Schema>(&mut self, change: &Event<S>, original: Option<Arc<Original>>) {
        match (change, original) {
            (Event::Deleted(object), _) => {
                if let Some(table) = self.0.get_mut(&object.ordinal()) {
                    // The object may have none.
                    let _ = Arc::make_mut(table).delete(&(kind_of::<S>(object).key)(object));
                }
            }
            (_, Some(original)) => self.put(change.ordinal(), original),
            (_, None) => drop(self.0.remove(&change.ordinal())),
        }
    }

    pub(crate) fn put(&mut self, ordinal: usize, original: Arc<Original>) {
        let table = self.0.entry(ordinal);
        let table = Arc::make_mut(table.or_insert_with(|| Arc::new(Table::new())));
        let is_stored = match table.get(&original.key) {
            Some(_) => table.update(original).is_ok(),
            None => table.create(original).is_ok(),
        };
        // Only a key at the limit of its length fails.
        if !is_stored {
            self.0.remove(&ordinal);
        }
    }

    /// Returns the originals that a saved state should have: those of each table in which all objects have one.
    ///
    /// Leaves out records that this program would not read any more, or that are not in the encoding of its saved states.
    pub(crate) fn to_save<S: Schema>(&self, len: impl Fn(usize) -> usize) -> Self {
        let mut complete = self.0.clone();
        complete.retain(|&ordinal, table| {
            let is_readable = |original: &Arc<Original>| {
                let mut bytes = Vec::new();
                original
                    .record(S::kinds()[ordinal].table())
                    .write(&mut bytes);
                S::read_record(&mut bytes.as_slice()).is_ok()
            };
            table.len() == len(ordinal) && table.find(Query::all()).next().is_some_and(is_readable)
        });
        Self(complete)
    }

    pub(crate) fn get<S: Schema>(&self, object: &S::Any) -> Option<&Arc<Original>> {
        let table = self.0.get(&object.ordinal())?;
        table.get(&(kind_of::<S>(object).key)(object))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
