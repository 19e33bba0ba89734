//! [`Error`]: Error
//! [`Swarm::is_last_file_full`]: Swarm::is_last_file_full
//! [`Swarm::torn_bytes`]: Swarm::torn_bytes
//!
#![doc = include_str!("../README.md")]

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
