//! Tracks the free space of the disk, and keeps the reserve filled.

use std::io;
use std::mem;
use std::sync::Arc;

use crate::disk::reserve::Reserve;
use crate::disk::state_dir::StateDir;

pub(crate) struct DiskSpace {
    pub(crate) reserve: Arc<Reserve>,
    /// Free bytes at the last check, minus those written since.
    pub(crate) free: u64,
    /// Whether the journal rejects transactions that grow the state.
    pub(crate) rejects_growth: bool,
}

impl DiskSpace {
    /// Fills the reserve, given the size of the last checkpoint.
    pub(crate) fn new(reserve: Arc<Reserve>, state_dir: &StateDir, state_bytes: u64) -> Self {
        reserve.resize(state_bytes);
        let mut space = Self {
            reserve,
            free: 0,
            rejects_growth: false,
        };
        space.measure(state_dir);
        space
    }

    pub(crate) const fn count_written(&mut self, bytes: u64) {
        self.free = self.free.saturating_sub(bytes);
    }

    /// Whether this many bytes are free besides a complete reserve.
    pub(crate) fn has_room(&self, bytes: u64) -> bool {
        !self.reserve.is_short() && self.free >= bytes
    }

    /// Measures the free space after the reserve has changed.
    pub(crate) fn measure(&mut self, state_dir: &StateDir) {
        // The next check reports an error.
        self.free = state_dir.free_bytes().unwrap_or(0);
    }

    /// Reserves space for the next checkpoint.
    pub(crate) fn refill(&mut self, state_dir: &StateDir) {
        self.reserve.refill();
        self.measure(state_dir);
    }

    /// Checks how much of the disk is free, which other processes may have changed. Refills the reserve if space has become free.
    pub(crate) fn check(&mut self, state_dir: &StateDir) -> io::Result<()> {
        let before = mem::replace(&mut self.free, state_dir.free_bytes()?);
        let is_enough = self.free >= self.reserve.missing_bytes();
        if self.reserve.is_postponed()
            || self.reserve.is_short() && (is_enough || self.free > before)
        {
            self.refill(state_dir);
        }
        Ok(())
    }
}
