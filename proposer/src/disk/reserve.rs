//! Reserved disk space, so that the store can recover from a full disk.
//!
//! The space is allocated to a file without content. Removing that file makes room for operations that must succeed on a full disk: a
//! start, the next saved state, and transactions that do not grow the state. Transactions that grow it never use the reserve.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::PathBuf;

use rustix::fs::FallocateFlags;
use rustix::io::Errno;

use crate::disk::files::open_file;
use crate::disk::state_dir::StateDir;

/// Space for the log while the state is being saved, in addition to the space for the state.
const FOR_THE_LOG: u64 = 1 << 20;

/// Minimum size of the reserve in bytes. Less would be useless.
const BYTES_MIN: u64 = 64 << 10;

/// The unit of `st_blocks` in bytes.
const BLOCK_BYTES: u64 = 512;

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
            Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS) => occupy(&file, bytes),
            Err(error) => Err(error.into()),
        }
    }
}

/// Writes as much as a file lacks to occupy `bytes` on the disk. On ZFS, `fallocate` succeeds and allocates nothing.
///
/// The file grows from its beginning, so its blocks say where to go on. It gets noise, because compression would turn zeros into a hole.
fn occupy(file: &File, bytes: u64) -> io::Result<()> {
    let mut at = file.metadata()?.blocks().saturating_mul(BLOCK_BYTES);
    let (mut part, mut state) = (Vec::new(), at | 1);
    while at < bytes {
        let len = (bytes - at).min(BYTES_MIN);
        part.clear();
        for _ in 0..len.div_ceil(8) {
            // Marsaglia's xorshift.
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            part.extend(state.to_le_bytes());
        }
        file.write_all_at(&part, at)?;
        at += len;
    }
    Ok(())
}

/// Whether an operation failed because the disk or the user's quota is full.
pub(crate) fn is_full(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Regression: the reserve was a hole on ZFS, so removing it made no room for deletions.
    #[test]
    fn a_hole_is_filled_with_bytes_that_cannot_be_compressed() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("reserve");
        let file = File::create(&path).unwrap();
        for bytes in [BYTES_MIN, 4 * BYTES_MIN] {
            file.set_len(bytes).unwrap();
            occupy(&file, bytes).unwrap();
            let content = fs::read(&path).unwrap();
            let different: BTreeSet<_> = content.chunks(8).collect();
            // A file system may count a few blocks of its own, or have no holes.
            let occupied = file.metadata().unwrap().blocks() * BLOCK_BYTES;
            let is_noise = different.len() as u64 > bytes / 8 * 3 / 4;
            assert!(is_noise || (different.len() == 1 && occupied >= bytes));
        }
    }
}
