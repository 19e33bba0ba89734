//! The records from which objects of an earlier format were converted. They let a replica go back to the previous release.
//!
//! A checkpoint replaces the log. If it had only the converted objects, the previous release could not read it, although the new one
//! has written nothing. Nor can the store convert objects back. So it keeps their records until the table is first written in the new
//! format, and checkpoints contain both forms until then.
//!
//! Invariant: an original belongs to the current version of an object. Every change replaces it, removes it, or drops those of the table.

use std::collections::BTreeMap;
use std::sync::Arc;

use proposer::DecodeError;

use crate::engine::Table;
use crate::object::Object;
use crate::object::encoding::Encoding;
use crate::object::meta::Meta;
use crate::object::query::Query;

/// The record from which an object was converted.
#[derive(Debug)]
pub(crate) struct Original {
    /// The encoded primary key of the object.
    pub(super) key: Vec<u8>,
    pub(super) format: u32,
    pub(super) body: Box<[u8]>,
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
}

impl Encoding for Original {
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

    pub(crate) fn get(
        &self,
        ordinal: usize,
        key: impl FnOnce() -> Vec<u8>,
    ) -> Option<&Arc<Original>> {
        self.0.get(&ordinal)?.get(&key())
    }

    pub(super) fn remove(&mut self, ordinal: usize, key: impl FnOnce() -> Vec<u8>) {
        if let Some(table) = self.0.get_mut(&ordinal) {
            // The object may have none.
            let _ = Arc::make_mut(table).delete(&key());
        }
    }

    pub(super) fn clear(&mut self, ordinal: usize) {
        self.0.remove(&ordinal);
    }

    /// Keeps the tables that `keep` accepts. It gets the ordinal, the number of originals, and the first one.
    pub(crate) fn retain(&mut self, keep: &dyn Fn(usize, usize, &Original) -> bool) {
        self.0.retain(|&ordinal, table| {
            let first = table.find(Query::all()).next();
            first.is_some_and(|first| keep(ordinal, table.len(), first))
        });
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
