//! Decides what becomes of the file that has the path of a new backup, and carries that out.
//!
//! A file is given up only if it is known to have nothing that the new backup lacks. Any other backup gets a second name first, which is
//! durable before the file loses its path. No such name is ever replaced or removed.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use crate::internal::files::basics::if_found;
use crate::internal::files::basics::lock_patiently;
use crate::internal::files::durable::link_new;
use crate::internal::files::flush::{flush_dir, unless_refused};
use crate::{Epoch, Version};

/// The first bytes of a plain backup, and those of an encrypted one.
const MAGICS: [&[u8]; 2] = [b"STATEHSE", b"STATEBAK"];
/// This many bytes of a backup contain its position. An encrypted backup has it in a first part of 256 KiB.
pub const BEGIN_BYTES: u64 = 1 << 19;

/// Returns the position of the backup that begins with these bytes. Returns `None` if it is damaged, has another key, or is too new.
pub type PositionOf<'a> = &'a dyn Fn(&[u8]) -> Option<(Epoch, Version)>;

/// What becomes of a former file that `age` has sealed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Sealed {
    /// The caller writes no such backups, so the file is something else.
    Refuse,
    /// It is a backup like any other.
    Compare,
}

/// Whether `age` has sealed the file that begins with these bytes.
#[must_use]
pub fn is_sealed(begin: &[u8]) -> bool {
    begin.starts_with(b"age-encryption.org/") || begin.starts_with(b"-----BEGIN AGE ")
}

/// Returns the first bytes of the backup at `path`. Returns `None` if there is no file, or an empty one, as `mktemp` leaves it.
///
/// # Errors
/// If `path` is anything else, or cannot be read.
pub(super) fn read_begin(path: &Path, sealed: Sealed) -> io::Result<Option<Vec<u8>>> {
    let invalid = |what| Err(io::Error::new(io::ErrorKind::InvalidInput, what));
    match if_found(path.symlink_metadata())? {
        None => return Ok(None),
        Some(found) if found.is_symlink() => {
            return invalid("it is a symbolic link; name the file itself");
        }
        Some(found) if !found.is_file() => return invalid("it is not a regular file"),
        Some(_) => {}
    }
    let mut begin = Vec::new();
    if let Some(file) = if_found(File::open(path))? {
        file.take(BEGIN_BYTES).read_to_end(&mut begin)?;
    }
    if begin.is_empty() {
        Ok(None)
    } else if MAGICS.iter().any(|magic| begin.starts_with(magic))
        || (sealed == Sealed::Compare && is_sealed(&begin))
    {
        Ok(Some(begin))
    } else {
        Err(refusal(
            "the file there is no backup, so it stays; name another file, or remove it",
        ))
    }
}

/// Renames the complete backup `part`, which has the position `new`, to `path`. Returns the new name of the former file, if that is kept.
///
/// # Errors
/// [`io::ErrorKind::AlreadyExists`] if the former file is better, or is no backup. It then stays as it is.
pub(super) fn rotate(
    part: &Path,
    path: &Path,
    new: (Epoch, Version),
    position_of: PositionOf<'_>,
    sealed: Sealed,
) -> io::Result<Option<PathBuf>> {
    // Overlapping runs take turns, so that no file arrives between the comparison and the rename. A file system without locks, a
    // write-only directory, or a script that holds this lock itself, must not prevent the backup.
    let dir = path.with_file_name(".");
    let turn = File::open(&dir);
    if let Ok(turn) = &turn {
        let _ = lock_patiently(turn, File::try_lock);
    }

    let suffix = match read_begin(path, sealed)? {
        Some(begin) => suffix_to_keep(position_of(&begin), new)?,
        None => None,
    };
    let kept = suffix.map(|suffix| keep(path, &suffix)).transpose()?;
    if kept.is_some() {
        flush_dir(&dir).or_else(unless_refused)?;
    }
    fs::rename(part, path)?;
    Ok(kept)
}

/// Returns the suffix under which the former backup stays, or `None` if the new one replaces it.
fn suffix_to_keep(
    former: Option<(Epoch, Version)>,
    (epoch, version): (Epoch, Version),
) -> io::Result<Option<String>> {
    match former {
        Some((_, Version::ZERO)) => Ok(None),
        // A restore never leads to version 0, and a later restore from this path must not get an empty store.
        _ if version == Version::ZERO && former.is_some() => Err(refusal(
            "the backup there has data, but this store has never had a transaction, so that backup stays; check that the store has \
             opened the right log, or name another file",
        )),
        None => Ok(Some("kept".to_owned())),
        Some((other, _)) if other != epoch => Ok(Some(other.to_string())),
        Some((_, later)) if later > version => Err(refusal(&format!(
            "the backup there has version {later}, and this state only version {version} of the same history, so that backup stays; \
             back up a member that is up to date, or name another file"
        ))),
        Some(_) => Ok(None),
    }
}

/// Gives a file the first free name of `PATH.SUFFIX`, `PATH.SUFFIX.2` and so on.
fn keep(path: &Path, suffix: &str) -> io::Result<PathBuf> {
    let identity = |path: &Path| path.symlink_metadata().map(|it| (it.dev(), it.ino()));
    let own = identity(path)?;
    let mut name = path.with_added_extension(suffix);
    let mut number = 1_u64;
    loop {
        match link_new(path, &name) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            linked => return linked.map(|()| name),
        }
        // An interrupted run has given it this name.
        if identity(&name).is_ok_and(|found| found == own) {
            return Ok(name);
        }
        number += 1;
        name = path.with_added_extension(format!("{suffix}.{number}"));
    }
}

fn refusal(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::AlreadyExists, what)
}
