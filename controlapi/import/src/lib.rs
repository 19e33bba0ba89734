#![doc = include_str!("../README.md")]
//!
//! A manager stores a snapshot and a log in etcd's formats, and encrypts their content with a key of its own. With autolock, that key is
//! encrypted with the unlock key. The reader loads the newest snapshot and applies all later entries of the log, because the commit index
//! of a manager that was killed can be behind what it has acknowledged. It opens files only for reading.
//!
//! A log may end with an incomplete write. The reader leaves that out, and says so in [`Swarm::torn_bytes`]. Anything else that would lose
//! data is an [`Error`]: damage, a missing file, or a field that this release does not know. If the last log file has only just become
//! full, its records do not tell whether another file should follow. The reader accepts that, and sets [`Swarm::is_last_file_full`].
//!
//! A file may have up to 2 GiB, and the reader keeps the snapshot and the later log files in memory. It cannot read a swarm in FIPS mode.
//!
//! The tests read directories that Docker 20.10 and 28.5 have written. `tests/fixtures/record.sh` records them.

mod error;
mod fields;
mod files;
mod keys;
mod log;
mod snapshot;
mod swarm;

pub use error::Error;
pub use files::is_in_use;
pub use swarm::{Progress, Swarm, read};
