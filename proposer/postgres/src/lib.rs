//! [`Database::password`]: Database::password
//! [`Database::key`]: Database::key
//! [`Database::change_key`]: Database::change_key
//! [`Database::resume`]: Database::resume
//! [`Postgres::compact_now`]: Postgres::compact_now
//! [`PostgresOptions`]: PostgresOptions
//!
#![doc = include_str!("../README.md")]
// The rules for checkpoints are those of the journal, which needs Unix.
#![cfg(unix)]

// Each module imports only those before it.
mod error;

mod options;

mod connection;

mod tables;

mod servers;

mod mailbox;

mod state;

mod shared;

mod checkpoint;

mod history;

mod rescue;

mod setup;

mod control;

mod driver;

mod instance;

mod log;

mod database;

#[doc(hidden)]
pub mod probe;

pub use database::Database;
pub use log::Postgres;
pub use options::{PostgresOptions, Resume};
