//! Files with checkpoints. Each is written under a temporary name and then renamed, so that a named one is always complete.
//!
//! The replica defines their content, and detects damage in it.

use std::fs::{File, rename};
use std::io;
use std::path::{Path, PathBuf};

use crate::disk::files::{failed, len_if_found, open_file, paths_in};
use crate::disk::stored_file::{NewFile, StoredFile};
use crate::disk::vault::Vault;
use proposer::internal::SALVAGE_ADVICE;
use proposer::internal::files::flush_dir;
use proposer::internal::files::remove_if_found;
use proposer::internal::files::{FileResult as _, Operation};
use proposer::{LogPosition, Replica, RestoreError, StartError, Version};

/// The keys of stored files are derived from this text, so it must never change.
pub(crate) const PURPOSE: &str = "saved state";
const PREFIX: &str = "state-";
const PART: &str = "state.part";

/// Saves a state durably. `save` writes it, and returns its position.
pub(crate) fn write(
    vault: &Vault,
    save: impl FnOnce(&mut dyn io::Write) -> io::Result<LogPosition>,
) -> io::Result<LogPosition> {
    let (_writing, dir) = (vault.writing(), vault.dir());
    let part = dir.join(PART);
    let file = open_file(&part, File::options().write(true).create(true))?;
    file.set_len(0).on(Operation::Truncate, &part)?;
    let written = NewFile::begin(file, &vault.mode(), PURPOSE).and_then(|mut out| {
        let position = save(&mut out)?;
        out.finish().map(|_| position)
    });
    let position = written.on(Operation::Write, &part)?;
    rename(&part, path(dir, position.version)).on(Operation::Rename, &part)?;
    flush_dir(dir)?;
    Ok(position)
}

/// Removes an unfinished checkpoint.
pub(crate) fn remove_part(dir: &Path) -> io::Result<()> {
    remove_if_found(&dir.join(PART))
}

/// Returns the size of the newest checkpoint in bytes; zero if there is none.
pub(crate) fn newest_bytes(dir: &Path) -> io::Result<u64> {
    let states = list(dir)?;
    states.last().map_or(Ok(0), |(_, path)| len_if_found(path))
}

/// Removes all checkpoints older than `than`.
pub(crate) fn remove_older(vault: &Vault, than: Version) -> io::Result<()> {
    let (_names, dir) = (vault.pin_names(), vault.dir());
    for (version, path) in list(dir)? {
        if version < than {
            remove_if_found(&path)?;
        }
    }
    // Not simulated: an old state that comes back is never loaded, but it takes space, and may be unencrypted.
    flush_dir(dir)
}

/// What became of the checkpoints of a directory.
pub(crate) struct Restored {
    /// Position of the checkpoint that was restored, if there is an intact one.
    pub(crate) position: Option<LogPosition>,
    /// The newest checkpoint, if it is damaged: its version, and the error to report if the log cannot replace it.
    pub(crate) damaged: Option<(Version, StartError)>,
}

/// Restores the newest intact checkpoint.
///
/// An older one exists only if the node crashed while replacing it. The log then still reaches back to it.
pub(crate) fn restore_newest(vault: &Vault, replica: &dyn Replica) -> Result<Restored, StartError> {
    let dir = vault.dir();
    let mut damaged = None;
    for (version, path) in list(dir).map_err(failed(dir))?.into_iter().rev() {
        match read(vault, &path, |saved| replica.restore(saved)) {
            Ok(position) => {
                let position = Some(position);
                return Ok(Restored { position, damaged });
            }
            Err(RestoreError::Io(source)) => match failed(&path)(source) {
                error @ StartError::Tampered { .. } => {
                    damaged.get_or_insert((version, error));
                }
                error => return Err(error),
            },
            Err(RestoreError::Damaged { offset, what }) => {
                let (path, what) = (
                    path.display().to_string(),
                    format!("{what}. {SALVAGE_ADVICE}"),
                );
                let source = RestoreError::Damaged { offset, what };
                damaged.get_or_insert((version, StartError::Restore { path, source }));
            }
            Err(source) => {
                let path = path.display().to_string();
                return Err(StartError::Restore { path, source });
            }
        }
    }
    let position = None;
    Ok(Restored { position, damaged })
}

/// Passes the content of a checkpoint to `load`.
pub(crate) fn read<T>(
    vault: &Vault,
    path: &Path,
    load: impl FnOnce(&mut dyn io::Read) -> Result<T, RestoreError>,
) -> Result<T, RestoreError> {
    let file = open_file(path, File::options().read(true))?;
    load(&mut StoredFile::open(file, &vault.mode(), PURPOSE)?.read(0..u64::MAX))
}

pub(crate) fn path(dir: &Path, version: Version) -> PathBuf {
    dir.join(format!("{PREFIX}{:020}", version.get()))
}

/// Returns the checkpoints, oldest first.
pub(crate) fn list(dir: &Path) -> io::Result<Vec<(Version, PathBuf)>> {
    let mut states = Vec::new();
    for path in paths_in(dir)? {
        let name = path.file_name().and_then(|name| name.to_str());
        if let Some(Ok(version)) = name
            .and_then(|name| name.strip_prefix(PREFIX))
            .map(str::parse)
        {
            states.push((Version::new(version), path));
        }
    }
    states.sort_unstable();
    Ok(states)
}
