//! Creates directories and replaces whole files, durably and for their owner alone. After a crash, a file has its old or its new content.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, OpenOptionsExt as _};
use std::path::{self, Path};
use std::process;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::disk::file_error::{FileResult as _, Operation};
use crate::disk::files::remove_if_found;
use crate::disk::flush::{flush_dir, flush_file, is_refusal};
use crate::disk::vault::PART;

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
    replace(create_new(&part)?, &part, path, |out| {
        out.write_all(content)
    })
}

/// Replaces a file in a directory that others use, too, with what `write` writes. Its temporary name is one that no file has.
///
/// # Errors
/// If `write` or the disk fails, or `path` is not a regular file.
pub fn replace_file<T>(
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    static FILES: AtomicU64 = AtomicU64::new(0);
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        let what = "it is not a regular file";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, what));
    }
    loop {
        let number = FILES.fetch_add(1, Ordering::Relaxed);
        let part = path.with_added_extension(format!("{}-{number}.{PART}", process::id()));
        match create_new(&part) {
            // A killed process with the same ID has left it.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            file => return replace(file?, &part, path, write),
        }
    }
}

fn create_new(path: &Path) -> io::Result<File> {
    File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)
}

fn replace<T>(
    mut file: File,
    part: &Path,
    path: &Path,
    write: impl FnOnce(&mut dyn Write) -> io::Result<T>,
) -> io::Result<T> {
    let written = write(&mut file).and_then(|written| {
        flush_file(&file)?;
        fs::rename(part, path)?;
        flush_dir(&path.with_file_name("."))?;
        Ok(written)
    });
    // Fails if it was renamed.
    let _ = fs::remove_file(part);
    written
}
