//! Reserved disk space, so that the store can recover from a full disk.
//!
//! The space is allocated to an empty file. Removing that file makes room for operations that must succeed on a full disk: a
//! start, the next saved state, and transactions that do not grow the state. Transactions that grow it never use the reserve.

use std::fs::{self, File};
use std::io;
use std::path::PathBuf;

use rustix::fs::FallocateFlags;
use rustix::io::Errno;

use crate::disk::files::{open_file, zero};
use crate::disk::state_dir::StateDir;

/// Space for the log while the state is being saved, in addition to the space for the state.
const FOR_THE_LOG: u64 = 1 << 20;

/// Minimum size of the reserve in bytes. Less would be useless.
const BYTES_MIN: u64 = 64 << 10;

pub(crate) struct Reserve {
    path: PathBuf,
    /// Number of bytes that are reserved.
    bytes: u64,
    is_short: bool,
}

impl Reserve {
    pub(crate) fn of(state_dir: &StateDir) -> Self {
        Self {
            path: state_dir.path().join("reserve"),
            bytes: 0,
            is_short: false,
        }
    }

    /// Whether the directory has a reserve. A start creates it after the log.
    pub(crate) fn exists(state_dir: &StateDir) -> bool {
        Self::of(state_dir).path.exists()
    }

    /// Whether the reserve is too small for the next saved state.
    pub(crate) const fn is_short(&self) -> bool {
        self.is_short
    }

    /// Returns the number of bytes that the reserve lacks, given the size of the last saved state.
    pub(crate) const fn missing_bytes(&self, state_bytes: u64) -> u64 {
        let needed = state_bytes.saturating_add(FOR_THE_LOG);
        needed.saturating_sub(self.bytes)
    }

    /// Frees the reserved space.
    pub(crate) fn release(&mut self) {
        // If the file does not exist, there is nothing to free.
        let _ = fs::remove_file(&self.path);
        self.bytes = 0;
        self.is_short = true;
    }

    /// Reserves space for the next saved state, given the size of the last one. Reserves less if the disk has less.
    pub(crate) fn refill(&mut self, state_bytes: u64) {
        self.bytes = 0;
        self.is_short = false;
        let mut bytes = state_bytes.saturating_add(FOR_THE_LOG);
        while bytes >= BYTES_MIN {
            match self.allocate(bytes) {
                Err(error) if is_full(&error) => self.is_short = true,
                Ok(()) => {
                    self.bytes = bytes;
                    return;
                }
                // The file system cannot reserve space, so the log works without a reserve.
                Err(_) => break,
            }
            bytes -= bytes / 4;
        }
        let _ = fs::remove_file(&self.path);
    }

    fn allocate(&self, bytes: u64) -> io::Result<()> {
        let file = open_file(&self.path, File::options().write(true).create(true))?;
        file.set_len(bytes)?;
        match rustix::fs::fallocate(&file, FallocateFlags::empty(), 0, bytes) {
            Err(Errno::OPNOTSUPP | Errno::NOSYS) => zero(&file, 0, bytes),
            allocated => Ok(allocated?),
        }
    }
}

/// Whether an operation failed because the disk or the user's quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}
