//! Reads a whole backup without a store, and describes what it contains.

use std::fmt;
use std::io::Read;
use std::sync::Arc;

use proposer::internal::backup;
use proposer::{Epoch, Key, RestoreError, Version};

use crate::saved::digest::Digest;
use crate::saved::load;
use crate::saved::loaded::Keep;
use crate::schema::codec::Record;
use crate::schema::tables::Tables;
use crate::schema::{Schema, read_back};
use crate::view::snapshot::{Root, Snapshot};

/// A description of a backup. Saving and [checking](check_backup) a backup return the same report.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct BackupReport {
    /// The version of the state.
    pub version: Version,
    /// The history that the version belongs to.
    pub epoch: Epoch,
    /// The name and the number of objects of each table, in schema order.
    pub tables: Vec<(&'static str, usize)>,
    /// The [digest](Snapshot::digest) of the state. A store has the same digest after it has restored the backup.
    pub digest: Digest,
    /// Whether the backup is encrypted.
    pub is_encrypted: bool,
}

impl BackupReport {
    pub(crate) fn of<S: Schema>(state: &Snapshot<S>, is_encrypted: bool) -> Self {
        Self {
            version: state.version(),
            epoch: state.epoch(),
            tables: state.table_sizes().collect(),
            digest: state.digest(),
            is_encrypted,
        }
    }

    /// Returns the number of objects in all tables.
    #[must_use]
    pub fn objects(&self) -> usize {
        self.tables.iter().map(|(_, objects)| objects).sum()
    }
}

/// Shows one line, such as `version 12, plain text, digest v2:6c62…, job: 7, tenant: 2`.
impl fmt::Display for BackupReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let form = if self.is_encrypted {
            "encrypted"
        } else {
            "plain text"
        };
        write!(
            f,
            "version {}, {form}, digest {}",
            self.version, self.digest
        )?;
        let mut tables = self.tables.iter();
        tables.try_for_each(|(table, objects)| write!(f, ", {table}: {objects}"))
    }
}

/// Checks that this program could restore a backup, or the output of [`Store::save`](crate::Store::save). Needs no store and no cluster.
///
/// It reads every object and builds all indexes, so it needs about as much memory as a store with that state. A backup in plain text
/// passes with any key; the report says whether it is encrypted.
///
/// # Errors
/// If the key is missing or wrong; if the backup is damaged, is cut off, or has bytes after its end; or if the schema `S` cannot read it.
///
/// # Blocking
/// Blocks until it has read everything.
pub fn check_backup<S: Schema>(
    mut from: impl Read,
    key: Option<&Key>,
) -> Result<BackupReport, RestoreError> {
    let (state, is_encrypted) = read_backup::<S>(&mut from, key, &|object, _| Some(object))?;
    Ok(BackupReport::of(
        &Snapshot::new(Arc::new(state)),
        is_encrypted,
    ))
}

/// Gets an object and its record, and returns the object to keep in its place.
type Filter<'a, S> =
    &'a (dyn Fn(<S as Schema>::Any, Option<&Record<'_>>) -> Option<<S as Schema>::Any> + Sync);

/// Returns the state in a backup, and whether that is encrypted. It has the objects that `keep` returns.
pub(crate) fn read_backup<S: Schema>(
    from: &mut dyn Read,
    key: Option<&Key>,
    keep: Filter<'_, S>,
) -> Result<(Root<S>, bool), RestoreError> {
    backup::read(from, key, |saved| {
        let keep: Keep<'_, S> = &|object, record| Ok(keep(as_logged::<S>(&object)?, record));
        let (position, tables) = load::<S>(saved, keep, Tables::filled)?;
        Ok(Root { position, tables })
    })
}

/// Returns a saved object as other replicas will decode it from the log.
pub(crate) fn as_logged<S: Schema>(object: &S::Any) -> Result<S::Any, RestoreError> {
    read_back::converted::<S>(object).map_err(|error| RestoreError::Object(error.to_string()))
}
