//! [backups]: crate#in-the-repository
//! [Operating a service]: crate#in-the-repository
//! [repair after a failover]: crate#in-the-repository
//! [choosing a quota]: store_core::guides::memory#choosing-a-quota
//! [changing a table]: store_core::guides::changing_a_table
//! [fit in memory]: crate#in-the-repository
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/limits.md`
//! - `proposer/postgres/README.md`
//! - `store-core/statehouse/guides/operating.md`

mod service_command;
mod store_command;

#[cfg(feature = "postgres")]
mod halt_commands;
mod init_command;
mod settings;

mod admin;
mod command;

mod check;
mod export;
mod global_flags;
mod import;
mod objects;

mod creation;
mod format;

mod flaws;
mod input;
mod json;
mod lines;
mod memory;
mod place;
mod prefix;
mod progress;
mod source;
mod tables;
mod terminal;
mod values;

pub use admin::{
    AdminCommand, AdminServer, AdminSocket, MemberCommand, ObjectCommand, RestoreCommand,
};
pub use command::DataCommand;
#[cfg(feature = "postgres")]
pub use halt_commands::{RescuedCommand, ResumeCommand};
pub use init_command::InitCommand;
pub use service_command::ServiceCommand;
pub use settings::{OpenStore, StoreSettings, VariablePrefix};
pub use store_command::StoreCommand;

/// An error is a text for the operator.
type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
