//! Adds the operation and the file to an error of the operating system. Other errors, such as damage, describe themselves and stay as they
//! are. The kind of an error never changes, and the original error is its source.
//!
//! Programs match on `raw_os_error`, so a public function returns the [`system_error`]. The description is for messages.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use rustix::io::Errno;

const FREE_DESCRIPTORS: &str = "; close connections, or raise the limit of open files";

/// What was done with a file or a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names say it")]
pub enum Operation {
    Open,
    Create,
    Read,
    Write,
    Flush,
    Truncate,
    Rename,
    Remove,
    List,
    Stat,
}

#[derive(Debug, thiserror::Error)]
struct FileError {
    /// `None` until a caller that knows the path has added it.
    path: Option<PathBuf>,
    operation: Operation,
    /// What to do if the error stays.
    advice: Option<&'static str>,
    #[source]
    cause: io::Error,
}

/// Describes the error of a result. The first operation and the first path count.
pub trait FileResult<T>: Sized {
    /// Names the operation.
    fn during(self, operation: Operation) -> io::Result<T>;

    /// Names the operation and the file.
    fn on(self, operation: Operation, path: &Path) -> io::Result<T>;
}

impl<T> FileResult<T> for io::Result<T> {
    fn during(self, operation: Operation) -> Self {
        self.map_err(|error| describe(error, operation, None))
    }

    fn on(self, operation: Operation, path: &Path) -> Self {
        self.map_err(|error| describe(error, operation, Some(path)))
    }
}

impl fmt::Display for FileError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(path) = &self.path {
            write!(f, "{}: ", path.display())?;
        }
        let verb = format!("{:?}", self.operation).to_lowercase();
        write!(f, "cannot {verb}: {}", self.cause)?;
        match self.advice {
            Some(advice) => write!(
                f,
                "; check the disk, and start again. If the file stays unreadable, do as follows. {advice}"
            ),
            None if is_out_of_descriptors(&self.cause) => f.write_str(FREE_DESCRIPTORS),
            None => Ok(()),
        }
    }
}

/// Whether a file was not opened because the process or the system has no descriptor left. Nothing has changed, so a retry is safe.
#[must_use]
pub fn is_out_of_descriptors(error: &io::Error) -> bool {
    let cause = described(error).map_or(error, |error| &error.cause);
    matches!(
        Errno::from_io_error(cause),
        Some(Errno::MFILE | Errno::NFILE)
    )
}

/// Returns the error without its description.
#[must_use]
pub fn system_error(error: io::Error) -> io::Error {
    match error.downcast::<FileError>() {
        Ok(described) => described.cause,
        Err(other) => other,
    }
}

/// Returns the end of the message for a start that has failed with this error.
pub(crate) fn advice_at_start(error: &io::Error) -> &'static str {
    match Errno::from_io_error(error) {
        Some(Errno::IO) => {
            "; check the disk, and start again. If the error stays, keep the directory, and use an empty one: \
             replace a member of a cluster, which loses nothing while the others have a quorum, or else give up the latest writes, \
             and restore a backup"
        }
        Some(Errno::MFILE | Errno::NFILE) => FREE_DESCRIPTORS,
        _ => "",
    }
}

/// Adds advice if the disk has not returned the content of an open file. That is how btrfs and ZFS report a wrong checksum.
#[must_use]
pub fn advise_if_unreadable(
    mut error: io::Error,
    path: Option<&Path>,
    advice: &'static str,
) -> io::Error {
    if let Some(known) =
        described_mut(&mut error).filter(|known| known.operation == Operation::Read)
    {
        known.path = known.path.take().or_else(|| path.map(Path::to_owned));
        known.advice = Some(advice);
    }
    error
}

/// Removes the path from an error, and returns it.
pub fn take_path(error: &mut io::Error) -> Option<PathBuf> {
    described_mut(error)?.path.take()
}

#[cold]
fn describe(mut error: io::Error, operation: Operation, path: Option<&Path>) -> io::Error {
    let path = path.map(Path::to_owned);
    if error.raw_os_error().is_some() {
        return io::Error::new(
            error.kind(),
            FileError {
                path,
                operation,
                advice: None,
                cause: error,
            },
        );
    }
    if let Some(known) = described_mut(&mut error) {
        known.path = known.path.take().or(path);
    }
    error
}

fn described(error: &io::Error) -> Option<&FileError> {
    error.get_ref()?.downcast_ref()
}

fn described_mut(error: &mut io::Error) -> Option<&mut FileError> {
    error.get_mut()?.downcast_mut()
}
