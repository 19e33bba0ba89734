//! Opens, erases and removes the files of a state directory, and names them in errors.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use rustix::fs::OFlags;
use rustix::io::Errno;

use crate::disk::mode::Tampered;
use proposer::StartError;
use proposer::internal::files::flush_data;
use proposer::internal::files::if_found;
use proposer::internal::files::{FileResult as _, Operation, system_error, take_path};

/// Opens a file of the directory. Creates it with mode 0600, if `options` say so. Never blocks or follows a link.
///
/// # Errors
/// If it is not a regular file, or belongs neither to this user nor to the owner of the directory. Another user with write access
/// to the directory may have put it there.
pub(crate) fn open_file(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
    let flags = (OFlags::NOFOLLOW | OFlags::NONBLOCK).bits().cast_signed();
    let file = match options.mode(0o600).custom_flags(flags).open(path) {
        // A link, or a pipe without a reader.
        Err(error) if is_one_of(&error, [Errno::LOOP, Errno::NXIO]) => return Err(foreign()),
        opened => opened.on(Operation::Open, path)?,
    };
    let found = file.metadata().on(Operation::Stat, path)?;
    if !found.is_file() {
        return Err(foreign());
    }
    if !is_own(&found, path)? {
        let (owner, user) = (found.uid(), rustix::process::geteuid().as_raw());
        let what = format!(
            "it belongs to user {owner}, but this process runs as user {user}, so it was not opened. If the program used to run as user \
             {owner}, do that again, or give the directory to user {user}. Otherwise choose a directory that only this user can write to"
        );
        return Err(io::Error::new(io::ErrorKind::PermissionDenied, what));
    }
    Ok(file)
}

fn is_one_of(error: &io::Error, errors: [Errno; 2]) -> bool {
    errors
        .iter()
        .any(|one| error.raw_os_error() == Some(one.raw_os_error()))
}

/// Also accepts the owner of the directory, because some network file systems assign all files to one user.
fn is_own(found: &Metadata, path: &Path) -> io::Result<bool> {
    if found.uid() == rustix::process::geteuid().as_raw() {
        return Ok(true);
    }
    let dir = path.parent().map(fs::metadata).transpose()?;
    Ok(dir.is_some_and(|dir| dir.uid() == found.uid()))
}

fn foreign() -> io::Error {
    let what = "it is not a regular file of this user, so it was not opened; \
                choose a directory that only this user can write to";
    io::Error::new(io::ErrorKind::PermissionDenied, what)
}

/// Adds the path to an I/O error, unless that names one.
pub fn failed(path: &Path) -> impl FnOnce(io::Error) -> StartError {
    let path = path.to_owned();
    move |source| match source.downcast() {
        Ok(Tampered(offset)) => StartError::Tampered {
            path: path.display().to_string(),
            offset,
        },
        Err(source) => io_failed(&path, source),
    }
}

/// Returns a [`StartError::Io`] with the path that the error names, or else with this one.
#[must_use]
pub fn io_failed(path: &Path, mut error: io::Error) -> StartError {
    StartError::Io {
        path: take_path(&mut error)
            .as_deref()
            .unwrap_or(path)
            .display()
            .to_string(),
        source: system_error(error),
    }
}

/// Returns the paths in a directory.
///
/// # Errors
/// If it cannot be read.
pub fn paths_in(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let list = |entries: fs::ReadDir| entries.map(|entry| Ok(entry?.path())).collect();
    dir.read_dir().and_then(list).on(Operation::List, dir)
}

/// Returns the size of a file in bytes; zero if it does not exist.
pub(crate) fn len_if_found(path: &Path) -> io::Result<u64> {
    let found = if_found(path.metadata()).on(Operation::Stat, path)?;
    Ok(found.map_or(0, |found| found.len()))
}

/// Overwrites a file that has durably lost its last name. Ignores errors: not every disk overwrites in place anyway.
pub(crate) fn erase(file: &File) {
    if let Ok(found) = file.metadata()
        && found.nlink() == 0
    {
        // Not simulated: the kernel would never write the zeros of a removed file.
        let _ = zero(file, 0, found.len()).and_then(|()| flush_data(file));
    }
}

/// Writes zeros to a range of a file.
pub(crate) fn zero(file: &File, from: u64, to: u64) -> io::Result<()> {
    static ZEROS: [u8; 1 << 16] = [0; 1 << 16];
    let mut at = from;
    while at < to {
        let len = usize::try_from(to - at).map_or(ZEROS.len(), |left| left.min(ZEROS.len()));
        file.write_all_at(&ZEROS[..len], at)?;
        at += len as u64;
    }
    Ok(())
}
