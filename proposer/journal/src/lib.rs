//! [Journal]: crate#in-the-repository
//! [Formats]: crate#in-the-repository
//! [`Journal::bootstrap_from`]: Journal::bootstrap_from
//! [`Journal::set_key`]: Journal::set_key
//! [`JournalStats::failure`]: JournalStats::failure
//! [`Journal`]: Journal
//! [`Payload`]: proposer::Payload
//! [`LogHealth::overdue_flush`]: proposer::LogHealth::overdue_flush
//! [`Replica`]: proposer::Replica
//! [`StartError`]: proposer::StartError
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/formats.md`
//! - `docs/journal.md`

#[cfg(unix)]
mod running_time;

// Three layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
#[cfg(unix)]
mod disk;

#[cfg(unix)]
mod journal;

#[cfg(unix)]
mod raft_log;

/// The log of a cluster member, and the files of a directory, for our other crates. It may change in any release.
#[cfg(unix)]
#[doc(hidden)]
pub mod internal {
    pub use crate::raft_log::*;
}

// On other systems, the compiler's error quotes the line with the condition.
#[cfg(unix)] // `Journal` needs Unix. On Windows, use `Loopback`, or build in WSL.
pub use {
    disk::options::JournalOptions,
    journal::{Journal, JournalStats},
};
