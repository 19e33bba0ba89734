//! Flushes files and directories. `clippy.toml` forbids other flushes, because all must follow one rule.
//!
//! # Never repeat a failed flush
//! After a failed flush, the kernel may mark the pages as clean and keep them in its cache. Reads return the data and the next
//! flush succeeds, but the disk does not have it. Overwriting the same blocks may not help either.
//!
//! So everything written since the last successful flush counts as lost. The caller either stops, or discards the data and writes
//! it again: it cuts the file, or creates a new one. After a failed flush of a directory, it keeps all that the new entry replaces.
//!
//! # After a restart
//! The cache outlives the process. A start calls `evict` before it reads a file that may have unflushed data, and flushes a
//! directory before it relies on its entries. A file that is renamed only after a successful flush has no such data.
//!
//! # Tests
//! Without any one flush, a simulation of power losses must fail (`simulated.rs`). A flush with another purpose has a comment that begins
//! with "Not simulated:" and names that purpose.

#![expect(clippy::disallowed_methods, reason = "this module states the rule")]

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use crate::internal::files::file_error::{FileResult as _, Operation};

/// A test can set this function, whose error then fails a flush.
#[cfg(feature = "testing")]
pub static BEFORE_FLUSH: std::sync::OnceLock<fn(&File) -> io::Result<()>> =
    std::sync::OnceLock::new();

/// Makes the content and the metadata of a file durable.
///
/// # Errors
/// If the disk fails or is full. Do not retry: the unflushed data is lost, even if it can be read.
#[cfg_attr(feature = "testing", track_caller)]
pub fn flush_file(file: &File) -> io::Result<()> {
    flush(file, File::sync_all)
}

/// Like [`flush_file`], without the metadata that reads do not need.
#[cfg_attr(feature = "testing", track_caller)]
pub fn flush_data(file: &File) -> io::Result<()> {
    flush(file, File::sync_data)
}

/// Makes created, renamed and removed entries of a directory durable.
///
/// # Errors
/// If the disk fails or is full. Do not retry: a power loss may undo the changes.
#[cfg_attr(feature = "testing", track_caller)]
pub fn flush_dir(dir: &Path) -> io::Result<()> {
    // Not simulated: each caller counts as the place of this flush.
    OpenDir::new(dir)?.flush_entries()
}

/// An open directory. Flushing it needs no further descriptor, so open it before a change that cannot be undone.
#[derive(Debug)]
pub struct OpenDir {
    pub path: PathBuf,
    pub file: File,
}

impl OpenDir {
    /// Opens a directory.
    ///
    /// # Errors
    /// If that fails.
    pub fn new(path: &Path) -> io::Result<Self> {
        let file = File::open(path).on(Operation::Open, path)?;
        Ok(Self {
            path: path.to_owned(),
            file,
        })
    }

    /// Returns the path by which it was opened.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Like [`flush_dir`].
    ///
    /// # Errors
    /// Like [`flush_dir`].
    #[cfg_attr(feature = "testing", track_caller)]
    pub fn flush_entries(&self) -> io::Result<()> {
        flush(&self.file, File::sync_all).on(Operation::Flush, &self.path)
    }
}

/// Returns whether an error of [`flush_dir`] says that this user may not open the directory, or that its file system has no such flush.
#[must_use]
pub fn is_refusal(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem, Unsupported};
    [
        PermissionDenied,
        InvalidInput,
        Unsupported,
        ReadOnlyFilesystem,
    ]
    .contains(&error.kind())
}

/// Ignores such an error. Users keep backups and exports in write-only directories, and on network file systems.
pub fn unless_refused(error: io::Error) -> io::Result<()> {
    if is_refusal(&error) {
        Ok(())
    } else {
        Err(error)
    }
}

#[cfg_attr(feature = "testing", track_caller)]
fn flush(file: &File, sync: fn(&File) -> io::Result<()>) -> io::Result<()> {
    #[cfg(feature = "testing")]
    BEFORE_FLUSH.get().map_or(Ok(()), |check| check(file))?;
    #[cfg(feature = "testing")]
    if super::simulated::flush(file) {
        return Ok(());
    }
    sync(file).during(Operation::Flush)
}

/// Flushes a file and drops it from the kernel's cache, so that reads return what the disk has.
pub fn evict(file: &File) -> io::Result<()> {
    // Not simulated: the kernel drops only clean pages.
    flush_file(file)?;
    #[cfg(target_os = "linux")]
    rustix::fs::fadvise(file, 0, None, rustix::fs::Advice::DontNeed)?;
    Ok(())
}
