//! Writes the file of a backup, so that a crash leaves either the old file or the new one.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::process;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::disk::flush::{flush_dir, flush_file};

/// Lets `write` fill a file that only its owner can read, and that replaces `path` once it is complete and durable.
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
    let (part, mut file) = loop {
        let number = FILES.fetch_add(1, Ordering::Relaxed);
        let part = path.with_added_extension(format!("{}-{number}.part", process::id()));
        let mut options = File::options();
        match options.write(true).create_new(true).mode(0o600).open(&part) {
            // A killed process with the same ID has left it.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            file => break (part, file?),
        }
    };
    let written = write(&mut file).and_then(|written| {
        flush_file(&file)?;
        fs::rename(&part, path)?;
        flush_dir(&path.with_file_name("."))?;
        Ok(written)
    });
    // Fails if it was renamed.
    let _ = fs::remove_file(&part);
    written
}
