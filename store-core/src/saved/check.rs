//! Reads a whole backup without a store, and describes what it contains.

use std::fmt;
use std::io::Read;
use std::sync::Arc;

use proposer::internal::backup;
use proposer::{Epoch, Key, RestoreError, Version};

use crate::saved::digest::Digest;
use crate::saved::load;
use crate::saved::loaded::Reader;
use crate::schema::Schema;
use crate::schema::def::SchemaDef;
use crate::schema::kind_def::Indexing;
use crate::schema::program::{KEPT_BY_VARIABLE, Occasion, Program};
use crate::view::snapshot::{AnySnapshot, Root};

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
    /// The [digest](crate::Snapshot::digest) of the state. A store has the same digest after it has restored the backup.
    pub digest: Digest,
    /// Whether the backup is encrypted.
    pub is_encrypted: bool,
}

impl BackupReport {
    pub(crate) fn of(schema: &SchemaDef, state: &AnySnapshot, is_encrypted: bool) -> Self {
        Self {
            version: state.root.position.version,
            epoch: state.root.position.epoch,
            tables: state.table_sizes().collect(),
            digest: Digest::of(state, schema.digest_order),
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
    check(S::def(), &mut from, key)
}

fn check(
    schema: &'static SchemaDef,
    from: &mut dyn Read,
    key: Option<&Key>,
) -> Result<BackupReport, RestoreError> {
    let (mut state, is_encrypted) = read_backup(Reader::new(schema), from, key)?;
    let program = Program::new(schema, KEPT_BY_VARIABLE.clone(), false);
    program
        .admit(&mut state.tables, Occasion::Start)
        .map_err(RestoreError::Refused)?;
    let state = AnySnapshot::new(Arc::new(state));
    Ok(BackupReport::of(schema, &state, is_encrypted))
}

/// Returns the state in a backup, and whether that is encrypted.
pub(crate) fn read_backup(
    reader: Reader<'_>,
    from: &mut dyn Read,
    key: Option<&Key>,
) -> Result<(Root, bool), RestoreError> {
    backup::read(from, key, |saved| load(reader, saved, Indexing::Enforced))
}
