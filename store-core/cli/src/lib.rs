#![doc = include_str!("../README.md")]

mod admin;
mod command;

mod check;
mod export;
mod import;

mod fields;
mod format;
mod input;
mod json;
mod lines;
mod progress;
mod source;
mod tables;
mod terminal;
mod values;

pub use admin::{AdminCommand, AdminServer, AdminSocket, MemberCommand};
pub use command::DataCommand;

/// An error is a text for the operator.
type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
