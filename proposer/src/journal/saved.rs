//! Files with saved states. Each is written under a temporary name and then renamed, so that a named one is always complete.
//!
//! The replica defines their content, and detects damage in it.

use std::fs::{File, remove_file, rename};
use std::io::{self, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};

use crate::journal::flush::{flush_dir, flush_file};
use crate::journal::state_dir::{self, failed};
use crate::{LogPosition, Replica, RestoreError, StartError, Version};

const PREFIX: &str = "state-";
const PART: &str = "state.part";

/// Saves the replica's state durably.
pub(super) fn write<T>(dir: &Path, replica: &dyn Replica<T>) -> io::Result<LogPosition> {
    let part = dir.join(PART);
    let file = state_dir::open_file(&part, File::options().write(true).create(true))?;
    file.set_len(0)?;
    let mut out = BufWriter::with_capacity(1 << 18, file);
    let position = replica.save(&mut out)?;
    out.flush()?;
    flush_file(out.get_ref())?;
    rename(&part, path(dir, position.version))?;
    flush_dir(dir)?;
    Ok(position)
}

/// Removes an unfinished saved state.
pub(super) fn remove_part(dir: &Path) -> io::Result<()> {
    match remove_file(dir.join(PART)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Returns the size of the newest saved state in bytes; zero if there is none.
pub(super) fn newest_bytes(dir: &Path) -> io::Result<u64> {
    let states = list(dir)?;
    states
        .last()
        .map_or(Ok(0), |(_, path)| Ok(path.metadata()?.len()))
}

/// Removes all saved states older than `than`.
pub(super) fn remove_older(dir: &Path, than: Version) -> io::Result<()> {
    for (version, path) in list(dir)? {
        if version < than {
            remove_file(path)?;
        }
    }
    flush_dir(dir)
}

/// What became of the saved states of a directory.
pub(super) struct Restored {
    /// Position of the saved state that was restored, if there is an intact one.
    pub(super) position: Option<LogPosition>,
    /// The newest saved state, if it is damaged: its version, and the error to report if the log cannot replace it.
    pub(super) damaged: Option<(Version, StartError)>,
}

/// Restores the newest intact saved state.
///
/// An older one exists only if the node crashed while replacing it. The log then still reaches back to it.
pub(super) fn restore_newest<T>(
    dir: &Path,
    replica: &dyn Replica<T>,
) -> Result<Restored, StartError> {
    let mut damaged = None;
    for (version, path) in list(dir).map_err(failed(dir))?.into_iter().rev() {
        let mut file = BufReader::with_capacity(
            1 << 18,
            state_dir::open_file(&path, File::options().read(true)).map_err(failed(&path))?,
        );
        match replica.restore(&mut file) {
            Ok(position) => {
                let position = Some(position);
                return Ok(Restored { position, damaged });
            }
            Err(RestoreError::Io(source)) => return Err(failed(&path)(source)),
            Err(source) => {
                let is_damaged = matches!(source, RestoreError::Damaged { .. });
                let path = path.display().to_string();
                let error = StartError::Restore { path, source };
                if !is_damaged {
                    return Err(error);
                }
                damaged.get_or_insert((version, error));
            }
        }
    }
    let position = None;
    Ok(Restored { position, damaged })
}

fn path(dir: &Path, version: Version) -> PathBuf {
    dir.join(format!("{PREFIX}{:020}", version.get()))
}

/// Returns the saved states, oldest first.
fn list(dir: &Path) -> io::Result<Vec<(Version, PathBuf)>> {
    let mut states = Vec::new();
    for entry in dir.read_dir()? {
        let path = entry?.path();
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
