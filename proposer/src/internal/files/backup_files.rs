//! Puts backups into files, and removes the files that earlier backups have left.
//!
//! It removes only what it recognizes: an unfinished backup that no process is writing, and surplus backups of one epoch.

use std::fs::{self, File};
use std::io::{self, Read as _, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::internal::files::backup_rotation::{PositionOf, Sealed, read_begin, rotate};
use crate::internal::files::basics::remove_if_found;
use crate::internal::files::durable::{create_dir, is_part, write_and_name, write_and_place};
use crate::{Epoch, Version};

/// The stamp of a plain backup, and that of an encrypted one, begin with this.
const MAGIC: &[u8] = b"STATE";
const EXTENSION: &str = ".backup";

/// Writes a backup, and gives it the path once it is complete and durable. `write` returns the position of the backup.
///
/// A former backup that may have something which the new one lacks stays under another name, which the result contains.
///
/// # Errors
/// If `write` or the disk fails, or `path` exists and is not a regular file. [`io::ErrorKind::AlreadyExists`] if the former file is better,
/// or is no backup.
pub fn save_as<T>(
    path: &Path,
    position_of: PositionOf<'_>,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(Epoch, Version, T)>,
) -> io::Result<(Option<PathBuf>, T)> {
    save(path, position_of, Sealed::Refuse, write)
}

/// Like [`save_as`], for a caller that seals its backups with `age`. `position_of` also gets a former file of that kind.
///
/// # Errors
/// Like [`save_as`].
pub fn save_over_sealed<T>(
    path: &Path,
    position_of: PositionOf<'_>,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(Epoch, Version, T)>,
) -> io::Result<(Option<PathBuf>, T)> {
    save(path, position_of, Sealed::Compare, write)
}

fn save<T>(
    path: &Path,
    position_of: PositionOf<'_>,
    sealed: Sealed,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(Epoch, Version, T)>,
) -> io::Result<(Option<PathBuf>, T)> {
    // A wrong path fails before the work.
    read_begin(path, sealed)?;
    remove_abandoned(&path.with_file_name("."));
    let mut kept = None;
    let (_, (_, _, written)) = write_and_place(
        path,
        |out| Ok((path.to_owned(), write(out)?)),
        |part, path, (epoch, version, _)| {
            kept = rotate(part, path, (*epoch, *version), position_of, sealed)?;
            Ok(())
        },
    )?;
    if let Some(kept) = &kept {
        tracing::warn!(
            "the former {} is kept as {}, because it is not known to be an earlier backup of the same history; delete it once you no \
             longer need it",
            path.display(),
            kept.display()
        );
    }
    Ok((kept, written))
}

/// Writes a backup to a new file in a directory, and returns its path. `write` returns the position of the backup. Then removes that epoch's
/// other backups, except the `keep` with the greatest versions.
///
/// # Errors
/// If `write` or the disk fails.
pub fn save_in<T>(
    dir: &Path,
    keep: NonZeroUsize,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(Epoch, Version, T)>,
) -> io::Result<(PathBuf, T)> {
    create_dir(dir)?;
    remove_abandoned(dir);
    let (path, (epoch, written)) = write_and_name(&dir.join("backup"), |out| {
        let (epoch, version, written) = write(out)?;
        let name = name(epoch, SystemTime::now(), version)?;
        Ok((dir.join(name), (epoch, written)))
    })?;
    prune(dir, epoch, &path, keep).map_err(|error| {
        let what = format!(
            "{} is saved, but older backups stay: {error}",
            path.display()
        );
        io::Error::new(error.kind(), what)
    })?;
    Ok((path, written))
}

/// Returns `EPOCH-TIME-vVERSION.backup`. The time has no colons, because `scp` and `kubectl cp` would take them for the end of a host.
fn name(epoch: Epoch, time: SystemTime, version: Version) -> io::Result<String> {
    use std::fmt::Write as _;

    let mut text = String::new();
    let time = humantime::format_rfc3339_millis(time.max(SystemTime::UNIX_EPOCH));
    write!(text, "{time}").map_err(|_| io::Error::other("the clock is beyond the year 9999"))?;
    let time = text.replace(['-', ':'], "");
    Ok(format!("{epoch}-{time}-v{version}{EXTENSION}"))
}

/// Returns the version in a [`name`] of this epoch.
fn version_in(name: &str, epoch: Epoch) -> Option<u64> {
    let rest = name.strip_prefix(&format!("{epoch}-"))?;
    let (time, version) = rest.strip_suffix(EXTENSION)?.split_once("-v")?;
    let shape = time.replace(|it: char| it.is_ascii_digit(), "0");
    (shape == "00000000T000000.000Z").then(|| version.parse().ok())?
}

/// Keeps `new`, and the `keep` backups with the greatest versions. So neither a wrong clock nor a stale member displaces a later state.
///
/// Overlapping runs need no lock, because none of them removes a file unless it has seen `keep` later ones.
fn prune(dir: &Path, epoch: Epoch, new: &Path, keep: NonZeroUsize) -> io::Result<()> {
    let mut backups = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let version = entry
            .file_name()
            .to_str()
            .and_then(|it| version_in(it, epoch));
        if version.is_some() && entry.file_type()?.is_file() {
            backups.push((version, entry.path()));
        }
    }
    backups.sort();
    for (_, path) in backups.iter().rev().skip(keep.get()) {
        if path != new {
            remove_if_found(path)?;
        }
    }
    Ok(())
}

/// Removes the unfinished backups whose processes have ended. An error only costs space, so it must not prevent the next backup.
fn remove_abandoned(dir: &Path) {
    let remove = |path: &Path| -> io::Result<()> {
        // Some file systems lock only files that are open for writing.
        let file = File::options().read(true).write(true).open(path)?;
        file.try_lock()?;
        let mut begin = Vec::new();
        (&file).take(MAGIC.len() as u64).read_to_end(&mut begin)?;
        if MAGIC.starts_with(&begin) {
            fs::remove_file(path)?;
        }
        Ok(())
    };
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if is_part(&entry.file_name()) && entry.file_type().is_ok_and(|kind| kind.is_file()) {
            let _ = remove(&entry.path());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_name_keeps_its_format() {
        let recorded = include_str!("../../../tests/fixtures/backup-name-1").trim_end();
        let time = SystemTime::UNIX_EPOCH + Duration::from_millis(1_798_879_644_005);
        let (epoch, version) = (Epoch::new(1_798), Version::new(12));
        assert_eq!(name(epoch, time, version).unwrap(), recorded);
        assert_eq!(version_in(recorded, epoch), Some(12));
        assert_eq!(version_in(recorded, Epoch::new(179)), None);
    }

    /// A slow run counted its own file, although another run had removed it. That left two files of three.
    #[test]
    fn overlapping_runs_leave_enough_files() {
        for order in [[0, 1, 2, 3], [1, 0, 3, 2], [3, 2, 1, 0], [0, 3, 1, 2]] {
            let (dir, epoch) = (tempfile::tempdir().unwrap(), Epoch::new(1));
            let paths = [1, 2, 3, 4].map(|version| {
                let name = name(epoch, SystemTime::UNIX_EPOCH, Version::new(version));
                let path = dir.path().join(name.unwrap());
                fs::write(&path, "").unwrap();
                path
            });
            for at in order {
                prune(dir.path(), epoch, &paths[at], NonZeroUsize::new(3).unwrap()).unwrap();
            }
            assert_eq!(dir.path().read_dir().unwrap().count(), 3, "{order:?}");
            assert!(paths[3].exists());
        }
    }

    /// The stale backup took the place of version 3.
    #[test]
    fn a_stale_backup_displaces_no_later_one() {
        let (dir, epoch) = (tempfile::tempdir().unwrap(), Epoch::new(1));
        let paths = [1, 2, 3, 4].map(|version| {
            let name = name(epoch, SystemTime::UNIX_EPOCH, Version::new(version));
            let path = dir.path().join(name.unwrap());
            fs::write(&path, "").unwrap();
            path
        });
        prune(dir.path(), epoch, &paths[0], NonZeroUsize::new(2).unwrap()).unwrap();
        assert_eq!(paths.map(|path| path.exists()), [true, false, true, true]);
    }

    /// Each removed the other.
    #[test]
    fn of_two_backups_of_one_version_at_once_one_stays() {
        for order in [[0, 1], [1, 0]] {
            let (dir, epoch) = (tempfile::tempdir().unwrap(), Epoch::new(1));
            let paths = [0, 1].map(|seconds| {
                let time = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
                let path = dir.path().join(name(epoch, time, Version::new(5)).unwrap());
                fs::write(&path, "").unwrap();
                path
            });
            for at in order {
                prune(dir.path(), epoch, &paths[at], NonZeroUsize::MIN).unwrap();
            }
            assert_eq!(paths.map(|path| path.exists()), [false, true]);
        }
    }
}
