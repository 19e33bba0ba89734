//! Rebuilds as much as possible from the directory of a damaged journal. Changes no file.
//!
//! It begins with the newest intact checkpoint, or with the file `backup` if that is newer. It then applies each intact transaction that
//! continues the state, wherever the damage is. It stops at the first gap, because later transactions were built on the missing ones.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::BufReader;
use std::path::Path;

use crate::disk::files::failed;
use crate::disk::log_end::LogEnd;
use crate::disk::read::LogFiles;
use crate::disk::record::{Kind, Record};
use crate::disk::saved;
use crate::disk::scan::{Item, LogFile};
use crate::disk::state_dir::StateDir;
use crate::disk::survey::survey;
use crate::journal::recover::OF_A_MEMBER;
use proposer::internal::backup;
use proposer::internal::files::if_found;
use proposer::{
    Epoch, LogPosition, Proposal, ProposalId, Replica, RestoreError, StartError, Version,
};

/// The name under which an operator adds a backup to the directory.
const BACKUP: &str = "backup";

/// What a salvage has found.
pub(crate) struct Salvaged {
    /// The version at which the replay has begun.
    pub(crate) first: Version,
    /// The greatest version that the directory is known to have had.
    pub(crate) newest: Version,
}

/// Gives the replica all that can be rebuilt, or all up to the version `last`.
pub(crate) fn salvage(
    state_dir: &StateDir,
    replica: &dyn Replica,
    last: Option<Version>,
) -> Result<Salvaged, StartError> {
    let (vault, files) = (&state_dir.vault, LogFiles::find(state_dir)?.list());
    let restored = saved::restore_newest(vault, replica)?;
    let noted = LogEnd::noted(state_dir).map(|end| end.version);
    let mut newest = noted.max(restored.damaged.map(|(version, _)| version));
    let mut epochs: BTreeSet<_> = restored.position.iter().map(|it| it.epoch).collect();
    let mut intact = replica.log_position().version;
    survey(vault, &files, |file, item| {
        let position = position_of(file, &item)?;
        newest = newest.max(Some(position.version));
        intact = intact.max(position.version);
        epochs.insert(position.epoch);
        Ok(true)
    })?;
    restore_backup(state_dir, replica, &epochs, intact)?;
    let mut reached = replica.log_position();
    let first = reached.version;
    survey(vault, &files, |file, item| {
        let position = position_of(file, &item)?;
        let id = ProposalId {
            term: position.term,
            incarnation: position.incarnation,
            version: position.version,
        };
        match item {
            _ if last.is_some_and(|last| reached.version >= last) => Ok(false),
            Item::Record(record) if record.kind == Kind::Entry && reached.is_continued_by(id) => {
                apply(replica, id, &record).map_err(|what| incompatible(&file.path, what))?;
                reached = position;
                Ok(true)
            }
            _ => Ok(position.version <= reached.version),
        }
    })?;
    Ok(Salvaged {
        first,
        newest: newest.unwrap_or_default().max(reached.version),
    })
}

/// Returns the position of the log after a head or a record.
fn position_of(file: &LogFile, item: &Item) -> Result<LogPosition, StartError> {
    match item {
        Item::Head(head) => Ok(head.point.accepted),
        Item::Record(record) => match record.kind {
            Kind::Entry | Kind::Lead | Kind::Cluster | Kind::Purge => Ok(record.position),
            _ => Err(incompatible(&file.path, OF_A_MEMBER.to_owned())),
        },
        Item::End { .. } => unreachable!("a survey passes only heads and records"),
    }
}

/// Restores the backup in the directory, if there is one and it is newer than the replica. Its epoch must be one of the directory's, if
/// that still shows any. `intact` is the greatest version in an intact file.
fn restore_backup(
    state_dir: &StateDir,
    replica: &dyn Replica,
    epochs: &BTreeSet<Epoch>,
    intact: Version,
) -> Result<(), StartError> {
    let path = state_dir.path().join(BACKUP);
    let Some(file) = if_found(File::open(&path)).map_err(failed(&path))? else {
        return Ok(());
    };
    let key = state_dir.vault.key();
    let restored = backup::read(&mut BufReader::new(file), key.as_ref(), |saved| {
        replica.restore(saved)
    });
    match restored {
        Ok((position, _)) if epochs.is_empty() || epochs.contains(&position.epoch) => Ok(()),
        Ok((LogPosition { epoch, version, .. }, _)) => {
            let advice = if version > intact && Some(&epoch) > epochs.last() {
                "It is newer than all that is intact here. If it is a backup of this store, restore it alone, and not this directory"
            } else {
                "Unless you want to go back to it, move it elsewhere, and salvage the directory without it"
            };
            let what = format!(
                "this backup is of another epoch than the journal: it has version {version} in epoch {epoch}, and the journal's intact \
                 files reach at most version {intact}. {advice}"
            );
            Err(incompatible(&path, what))
        }
        Err(RestoreError::Older { .. }) => Ok(()),
        Err(mut source) => {
            if let RestoreError::Damaged { what, .. } = &mut source {
                what.push_str(
                    ". Put an older backup in its place, or salvage the directory without one",
                );
            }
            let path = path.display().to_string();
            Err(StartError::Restore { path, source })
        }
    }
}

fn apply(replica: &dyn Replica, id: ProposalId, record: &Record) -> Result<(), String> {
    let payload = replica
        .decode(&record.payload)
        .map_err(|error| format!("this program cannot read transaction {id}: {error}"))?;
    let epoch = record.position.epoch;
    replica
        .apply(Proposal { id, epoch, payload })
        .require_accepted(id)
}

fn incompatible(path: &Path, what: String) -> StartError {
    let path = path.display().to_string();
    StartError::Incompatible { path, what }
}
