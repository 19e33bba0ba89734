//! Recognizes a forked child. It has a copy of a log's memory, but none of its threads, and shares its files with the parent.

use std::process;

use crate::AbortReason;

/// The process that has started a log. For this workspace; not a part of the stable API.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process(u32);

impl Process {
    /// Returns the calling process.
    #[must_use]
    pub fn current() -> Self {
        Self(process::id())
    }

    /// Makes one system call, and takes no lock: in a child, a thread that no longer exists may hold any lock.
    ///
    /// # Errors
    /// In any other process.
    pub fn check(self) -> Result<(), AbortReason> {
        if self == Self::current() {
            return Ok(());
        }
        Err(AbortReason::Failed(format!(
            "process {} has started the log, and a forked process cannot write to it; open the store after the fork",
            self.0
        )))
    }
}
