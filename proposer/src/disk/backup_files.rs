//! Puts backups into files, and removes the files that earlier backups have left.
//!
//! It removes only what it recognizes: an unfinished backup that no process is writing, and surplus backups of one epoch.

use std::fs::{self, File};
use std::io::{self, Read as _, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::disk::durable::{create_dir, is_part, write_and_name};
use crate::disk::files::remove_if_found;
use crate::disk::state_dir::await_lock;
use crate::{Epoch, Version};

/// The stamp of a plain backup, and that of an encrypted one, begin with this.
const MAGIC: &[u8] = b"STATE";
const EXTENSION: &str = ".backup";

/// Writes a backup to a file, which it replaces once the backup is complete and durable.
///
/// # Errors
/// If `write` or the disk fails, or `path` exists and is not a regular file.
pub fn save_as<T>(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    let what = match path.symlink_metadata() {
        Ok(found) if found.is_symlink() => "it is a symbolic link; name the file itself",
        Ok(found) if !found.is_file() => "it is not a regular file",
        _ => {
            remove_abandoned(&path.with_file_name("."));
            let named = write_and_name(path, |out| Ok((path.to_owned(), write(out)?)));
            return named.map(|(_, written)| written);
        }
    };
    Err(io::Error::new(io::ErrorKind::InvalidInput, what))
}

/// Writes a backup to a new file in a directory, and returns its path. `write` returns the position of the backup. Then removes that epoch's
/// backups with the lowest versions, until `keep` are left.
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

/// Keeps `new`, and the other backups with the greatest versions. So neither a wrong clock nor a stale member displaces a later state.
///
/// Overlapping runs take turns, because each would otherwise keep its own file and remove that of the other. If the directory cannot be
/// locked, a stale `new` stays in addition to the `keep` latest backups.
fn prune(dir: &Path, epoch: Epoch, new: &Path, keep: NonZeroUsize) -> io::Result<()> {
    let turn = File::open(dir)?;
    let is_locked = await_lock(dir, &turn, File::try_lock).is_ok();
    let mut others = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let version = entry
            .file_name()
            .to_str()
            .and_then(|it| version_in(it, epoch));
        if version.is_some() && entry.path() != new && entry.file_type()?.is_file() {
            others.push((version, entry.path()));
        }
    }
    others.sort();
    let saved = new
        .file_name()
        .and_then(|it| version_in(it.to_str()?, epoch));
    let is_later = |(version, path): &&(_, PathBuf)| (*version, path.as_path()) > (saved, new);
    let is_stale = others.iter().filter(is_later).count() >= keep.get();
    // With room for one file, a stale backup must not replace the latest state. An overlapping run may have removed `new` already.
    let takes_a_place = new.exists() && (!is_stale || is_locked && keep.get() > 1);
    let kept = keep.get() - usize::from(takes_a_place);
    for (_, path) in others.iter().rev().skip(kept) {
        remove_if_found(path)?;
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
        let recorded = include_str!("../../tests/fixtures/backup-name-1").trim_end();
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

    #[test]
    fn without_the_lock_a_stale_backup_displaces_no_other() {
        let (dir, epoch) = (tempfile::tempdir().unwrap(), Epoch::new(1));
        let paths = [1, 2, 3, 4].map(|version| {
            let name = name(epoch, SystemTime::UNIX_EPOCH, Version::new(version));
            let path = dir.path().join(name.unwrap());
            fs::write(&path, "").unwrap();
            path
        });
        let other = File::open(&dir).unwrap();
        other.lock().unwrap();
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
