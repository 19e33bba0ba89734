//! The files of a state directory: records, log files, checkpoints, and their encryption.
//!
//! `journal` and `raft_log` both keep their log in these files. This module starts no threads and applies nothing.
//!
//! It needs Unix: the logs rely on flushes of directories, the identity of files, and permissions for the owner alone.

pub(crate) mod convert;
pub(crate) mod disk_space;
#[cfg(test)]
mod failed_flushes;
pub(crate) mod files;
pub(crate) mod head;
pub(crate) mod key_file;
pub(crate) mod log;
pub(crate) mod log_end;
pub(crate) mod mode;
pub(crate) mod notes;
pub(crate) mod options;
pub(crate) mod read;
pub(crate) mod record;
pub(crate) mod reserve;
pub(crate) mod saved;
pub(crate) mod scan;
pub(crate) mod state_dir;
pub(crate) mod stored_file;
pub(crate) mod survey;
pub(crate) mod torn;
pub(crate) mod vault;
