//! The indexes of all tables: building them at the end of a start, enforcing the unique ones, and carrying them over to another state.

use proposer::Version;

use super::{Kinds, SharedTable, Tables, unfilled};
use crate::engine::Share;
use crate::object::caught::indexing;
use crate::schema::kind_def::{Indexing, KindDef};

fn empty(kind: &KindDef, mode: Indexing) -> SharedTable {
    (kind.fill_table)(&[], mode).expect("no objects have no conflict")
}

impl Tables {
    /// Returns empty tables that get their indexes [later](Tables::build_indexes).
    pub(crate) fn without_indexes(kinds: Kinds) -> Self {
        let list = kinds.iter().map(|kind| empty(kind, Indexing::Deferred));
        Self::from_list(kinds, &list.collect::<Vec<_>>())
    }

    /// Whether a table has all declared indexes, and none of them is relaxed.
    pub(crate) fn is_indexed(&self, ordinal: usize) -> bool {
        let (table, declared) = (self.any(ordinal), (self.kinds[ordinal].new_table)());
        table.has_indexes_of(&declared.table) && !table.has_relaxed_index()
    }

    /// Adds the declared indexes that the tables of a version lack. If two objects conflict, some of their table's indexes are relaxed.
    ///
    /// # Errors
    /// If a key is too long, or an index function panics.
    pub(crate) fn build_indexes(&mut self, version: Version) -> Result<(), String> {
        for kind in self.kinds {
            let declared = (kind.new_table)();
            if self.any(kind.ordinal).has_indexes_of(&declared.table) {
                continue;
            }
            let table = self.any_mut(kind.ordinal);
            indexing(kind.table(), version, &mut || {
                let built = table.adopt_indexes(&declared.table);
                let built =
                    built.or_else(|_| table.adopt_indexes(&empty(kind, Indexing::Relaxed).table));
                built.map_err(|error| {
                    let mut objects = Vec::new();
                    table.scan(Share::ALL, &mut |_, object| objects.push(object));
                    unfilled(error, &objects)
                })
            })?;
        }
        Ok(())
    }

    /// Makes all relaxed indexes unique again.
    ///
    /// # Errors
    /// If two objects still have the same key.
    pub(crate) fn enforce_unique(&mut self) -> Result<(), String> {
        for ordinal in 0..self.kinds.len() {
            if !self.any(ordinal).has_relaxed_index() {
                continue;
            }
            self.any_mut(ordinal).enforce_unique().map_err(|error| {
                format!(
                    "{error}; the log has two objects with this key. Open it with the program that wrote them, and change or delete \
                     one, or do not declare the index as unique"
                )
            })?;
        }
        Ok(())
    }

    /// Adds the indexes that other tables have gained at run time.
    pub(crate) fn adopt_indexes(&mut self, from: &Self) -> Result<(), String> {
        for (ordinal, from) in from.iter().enumerate() {
            // Writing would drop the cached digest.
            if self.any(ordinal).has_indexes_of(from) {
                continue;
            }
            let adopted = self.any_mut(ordinal).adopt_indexes(from);
            adopted.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}
