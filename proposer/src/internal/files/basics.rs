//! Missing files, and locks.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::internal::files::file_error::{FileResult as _, Operation};

/// The extension of a file that is still being written.
pub const PART: &str = "part";
/// The number of bytes that a disk writes atomically.
pub const SECTOR: usize = 512;
/// How long to wait for the lock. After a process was killed, it keeps the lock until the system has freed its memory.
pub const LOCK_TIMEOUT: Duration = Duration::from_secs(2);

/// Removes a file, if it exists.
pub fn remove_if_found(path: &Path) -> io::Result<()> {
    if_found(fs::remove_file(path))
        .map(drop)
        .on(Operation::Remove, path)
}

/// Turns the error for a missing file into `None`.
pub fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// Tries to lock a file until [`LOCK_TIMEOUT`] has passed.
pub fn lock_patiently(
    file: &File,
    try_lock: fn(&File) -> Result<(), TryLockError>,
) -> Result<(), TryLockError> {
    let begin = Instant::now();
    loop {
        match try_lock(file) {
            Err(TryLockError::WouldBlock) if begin.elapsed() < LOCK_TIMEOUT => {
                sleep(LOCK_TIMEOUT / 100);
            }
            ended => return ended,
        }
    }
}
