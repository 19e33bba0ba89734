//! Reserved disk space, so that the store can recover from a full disk.
//!
//! The space is allocated to a file without content. Removing that file makes room for operations that must succeed on a full disk: a
//! start, the next checkpoint, and transactions that do not grow the state. Transactions that grow it never use the reserve.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::PathBuf;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use rustix::fs::FallocateFlags;
use rustix::io::Errno;

use crate::disk::files::open_file;
use crate::disk::state_dir::StateDir;
use proposer::internal::files::is_out_of_descriptors;
use proposer::internal::lock;

/// Space for the log while the state is being saved, in addition to the space for the state.
const FOR_THE_LOG: u64 = 1 << 20;

/// Minimum size of the reserve in bytes. Less would be useless.
const BYTES_MIN: u64 = 64 << 10;

/// The unit of `st_blocks` in bytes.
const BLOCK_BYTES: u64 = 512;

/// The thread that has saved a state resizes the reserve, which takes long on some file systems. A log waits for it only on a full disk.
pub(crate) struct Reserve {
    path: PathBuf,
    /// The size of the last checkpoint in bytes. Locked while the file changes.
    state_bytes: Mutex<u64>,
    /// Number of bytes that the reserve lacks.
    missing_bytes: AtomicU64,
    is_short: AtomicBool,
    /// Whether the last attempt to fill it found no free descriptor.
    is_postponed: AtomicBool,
}

impl Reserve {
    pub(crate) fn of(state_dir: &StateDir) -> Self {
        Self {
            path: state_dir.path().join("reserve"),
            state_bytes: Mutex::new(0),
            missing_bytes: AtomicU64::new(0),
            is_short: AtomicBool::new(false),
            is_postponed: AtomicBool::new(false),
        }
    }

    /// Whether the directory has a reserve. A start creates it after the log.
    pub(crate) fn exists(state_dir: &StateDir) -> bool {
        Self::of(state_dir).path.exists()
    }

    /// Whether the reserve is too small for the next checkpoint.
    pub(crate) fn is_short(&self) -> bool {
        self.is_short.load(Ordering::Relaxed)
    }

    /// Whether to [refill](Self::refill) the reserve even if the disk has no more room than before.
    pub(crate) fn is_postponed(&self) -> bool {
        self.is_postponed.load(Ordering::Relaxed)
    }

    /// Returns the number of bytes that a short reserve lacks.
    pub(crate) fn missing_bytes(&self) -> u64 {
        self.missing_bytes.load(Ordering::Relaxed)
    }

    /// Returns the space that a [release](Self::release) would free, in bytes.
    pub(crate) fn held_bytes(&self) -> u64 {
        let file = self.path.metadata();
        file.map_or(0, |file| file.blocks().saturating_mul(BLOCK_BYTES))
    }

    /// Frees the reserved space.
    pub(crate) fn release(&self) {
        self.release_for(|| ());
    }

    /// Frees the reserved space, and keeps other threads from reserving it again until `write` has used it.
    pub(crate) fn release_for<R>(&self, write: impl FnOnce() -> R) -> R {
        let state_bytes = lock(&self.state_bytes);
        // If the file does not exist, there is nothing to free.
        let _ = fs::remove_file(&self.path);
        self.note(state_bytes.saturating_add(FOR_THE_LOG), true);
        write()
    }

    /// Reserves space for the next checkpoint, given the size of the last one. Reserves less if the disk has less.
    pub(crate) fn resize(&self, state_bytes: u64) {
        let mut held = lock(&self.state_bytes);
        *held = state_bytes;
        self.fill(state_bytes);
    }

    /// Like [`resize`](Self::resize), for the same state as before.
    pub(crate) fn refill(&self) {
        let held = lock(&self.state_bytes);
        self.fill(*held);
    }

    fn fill(&self, state_bytes: u64) {
        let needed = state_bytes.saturating_add(FOR_THE_LOG);
        let mut bytes = needed;
        self.is_postponed.store(false, Ordering::Relaxed);
        while bytes >= BYTES_MIN {
            match self.allocate(bytes) {
                Err(error) if is_full(&error) => {}
                Err(error) if is_out_of_descriptors(&error) => {
                    return self.is_postponed.store(true, Ordering::Relaxed);
                }
                Ok(()) => return self.note(needed - bytes, bytes < needed),
                // The file system cannot reserve space, so the log works without a reserve.
                Err(_) => break,
            }
            bytes -= bytes / 4;
        }
        let _ = fs::remove_file(&self.path);
        self.note(needed, bytes < needed);
    }

    fn note(&self, missing_bytes: u64, is_short: bool) {
        self.missing_bytes.store(missing_bytes, Ordering::Relaxed);
        self.is_short.store(is_short, Ordering::Relaxed);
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
