//! Recognizes a forked child. It has a copy of a log's memory, but none of its threads, and shares its files with the parent.

use std::fmt::Display;
use std::process;

use crate::{AbortReason, StartError};

/// The process that has opened a log: see [`Limits::process`](crate::Limits::process).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Process(u32);

impl Process {
    /// Returns the calling process.
    #[must_use]
    pub fn current() -> Self {
        Self(process::id())
    }

    /// Whether this is the calling process.
    ///
    /// Makes one system call, and takes no lock: in a child, a thread that no longer exists may hold any lock.
    #[must_use]
    pub fn is_current(self) -> bool {
        self == Self::current()
    }

    /// Refuses a call of a forked child.
    ///
    /// # Errors
    /// In any other process.
    pub fn check(self) -> Result<(), AbortReason> {
        if self.is_current() {
            return Ok(());
        }
        Err(AbortReason::Failed(self.refusal()))
    }

    /// Like [`check`](Self::check), for the start of the log at `path`.
    ///
    /// # Errors
    /// In any other process.
    pub fn check_start(self, path: impl Display) -> Result<(), StartError> {
        if self.is_current() {
            return Ok(());
        }
        Err(StartError::Incompatible {
            path: path.to_string(),
            what: self.refusal(),
        })
    }

    fn refusal(self) -> String {
        format!(
            "process {} has opened the log, and a forked process cannot use it; fork first, and then open both the log and its store",
            self.0
        )
    }
}
