//! Creates directories and replaces whole files, durably and for their owner alone. After a crash, a file has its old or its new content.

use std::ffi::OsStr;
use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{self, Path, PathBuf};
use std::process;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::internal::files::basics::PART;
use crate::internal::files::basics::remove_if_found;
use crate::internal::files::file_error::{FileResult as _, Operation};
use crate::internal::files::flush::{flush_dir, flush_file, is_refusal, unless_refused};

/// Creates a directory and its parents if they are missing. Makes the whole path durable, because another program or a killed process may
/// have just created or moved a part of it.
///
/// # Errors
/// If a missing directory cannot be created durably, or the disk fails.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    let dir = path::absolute(dir)?;
    let missing = dir.ancestors().take_while(|dir| !dir.is_dir()).count();
    if missing > 0 && dir.exists() {
        return Err(io::ErrorKind::NotADirectory.into());
    }
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&dir)
        .during(Operation::Create)?;
    let (device, dir) = (
        dir.metadata().during(Operation::Stat)?.dev(),
        dir.canonicalize()?,
    );
    let is_on_device = |parent: &&Path| parent.metadata().is_ok_and(|found| found.dev() == device);
    for (level, parent) in dir.ancestors().skip(1).take_while(is_on_device).enumerate() {
        match flush_dir(parent) {
            Err(error) if level >= missing && is_refusal(&error) => {}
            flushed => flushed?,
        }
    }
    Ok(())
}

/// Replaces a file that has only one writer. Its temporary name has the extension `part`, so the next call removes what a crash has left.
///
/// # Errors
/// If the disk fails.
pub fn write_file(path: &Path, content: &[u8]) -> io::Result<()> {
    let part = path.with_extension(PART);
    remove_if_found(&part)?;
    let write = |out: &mut dyn Write| Ok((path.to_owned(), out.write_all(content)?));
    replace(create_new(&part)?, &part, write, rename).map(drop)
}

/// Replaces a file in a directory that others use, too, with what `write` writes. Its temporary name is one that no file has.
///
/// # Errors
/// If `write` or the disk fails, or `path` is not a regular file.
pub fn replace_file<T>(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        let what = "it is not a regular file";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
    }
    let named = write_and_name(path, |out| Ok((path.to_owned(), write(out)?)));
    named.map(|(_, written)| written)
}

/// Creates a file with what `write` writes. It gets its name once it is complete and durable.
///
/// # Errors
/// If `write` or the disk fails. [`io::ErrorKind::AlreadyExists`] if `path` exists.
pub fn create_file<T>(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    expect_free(path)?;
    let write = |out: &mut dyn Write| Ok((path.to_owned(), write(out)?));
    let named = write_and_place(path, write, |part, path, _| link_new(part, path));
    named.map(|(_, written)| written)
}

/// Gives a file a second name, which must be free. On a file system without hard links, the file loses its first name.
pub(crate) fn link_new(file: &Path, name: &Path) -> io::Result<()> {
    fs::hard_link(file, name).or_else(|_| {
        expect_free(name)?;
        fs::rename(file, name)
    })
}

fn expect_free(path: &Path) -> io::Result<()> {
    if path.symlink_metadata().is_ok() {
        let what = "it exists already; choose a new name";
        return Err(io::Error::new(io::ErrorKind::AlreadyExists, what));
    }
    Ok(())
}

/// Writes a file under a new name that begins with `draft`, and then gives it the path that `write` returns. The file is locked meanwhile,
/// so that others can tell whether its writer still runs.
pub(crate) fn write_and_name<T>(
    draft: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(PathBuf, T)>,
) -> io::Result<(PathBuf, T)> {
    write_and_place(draft, write, rename)
}

/// Like [`write_and_name`], but `place` gives the complete file its path. It gets the temporary name, the path, and what `write` returns.
pub(crate) fn write_and_place<T>(
    draft: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(PathBuf, T)>,
    place: impl FnOnce(&Path, &Path, &T) -> io::Result<()>,
) -> io::Result<(PathBuf, T)> {
    static FILES: AtomicU64 = AtomicU64::new(0);
    loop {
        let number = FILES.fetch_add(1, Ordering::Relaxed);
        let part = draft.with_added_extension(format!("{}-{number}.{PART}", process::id()));
        let file = match create_new(&part) {
            // A killed process with the same ID has left it.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => continue,
            file => file?,
        };
        // On a file system without locks, nobody removes the file either. Before the lock, another process may have removed it.
        let _ = file.lock();
        if part.exists() {
            return replace(file, &part, write, place);
        }
    }
}

/// Whether [`write_and_name`] may have chosen this name.
pub(crate) fn is_part(name: &OsStr) -> bool {
    let numbers = || {
        let (stem, numbers) = name
            .to_str()?
            .strip_suffix(PART)?
            .strip_suffix('.')?
            .rsplit_once('.')?;
        numbers.split_once('-').filter(|_| !stem.is_empty())
    };
    numbers().is_some_and(|(id, number)| id.parse::<u32>().is_ok() && number.parse::<u64>().is_ok())
}

fn create_new(path: &Path) -> io::Result<File> {
    File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

fn rename<T>(part: &Path, path: &Path, _: &T) -> io::Result<()> {
    fs::rename(part, path)
}

fn replace<T>(
    mut file: File,
    part: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<(PathBuf, T)>,
    place: impl FnOnce(&Path, &Path, &T) -> io::Result<()>,
) -> io::Result<(PathBuf, T)> {
    let written = write(&mut file).and_then(|(path, written)| {
        flush_file(&file)?;
        place(part, &path, &written)?;
        // After a link, the flush also makes the removal of the temporary name durable.
        let _ = fs::remove_file(part);
        flush_dir(&path.with_file_name(".")).or_else(unless_refused)?;
        Ok((path, written))
    });
    if written.is_err() {
        let _ = fs::remove_file(part);
    }
    written
}
