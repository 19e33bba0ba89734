//! Writes files durably. Backups and key files need that with any log, and the logs on disk build on it.
//!
//! It needs Unix: it relies on flushes of directories, the identity of files, and permissions for the owner alone.

pub(super) mod backup_files;
pub(super) mod backup_rotation;
mod basics;
pub(super) mod durable;
pub(crate) mod file_error;
mod flush;
#[cfg(feature = "testing")]
pub mod simulated;
mod user_key;

pub use basics::{LOCK_TIMEOUT, PART, SECTOR, if_found, lock_patiently, remove_if_found};
pub use durable::{create_dir, write_file};
pub use file_error::{
    FileResult, Operation, advise_if_unreadable, is_out_of_descriptors, system_error, take_path,
};
#[cfg(feature = "testing")]
pub use flush::BEFORE_FLUSH;
pub use flush::{OpenDir, evict, flush_data, flush_dir, flush_file, is_refusal, unless_refused};
