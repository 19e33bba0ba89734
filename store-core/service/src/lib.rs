#![doc = include_str!("../README.md")]

mod failure;
mod fingerprint;

mod leading;

mod request_id;

mod command;

mod message;

mod receipt;

mod command_thread;

mod executor;

mod commands;

mod reconciler;

pub use command::{COMMAND_BYTES_MAX, CallError, Command, CommandOptions, REPLY_BYTES_MAX};
pub use commands::Commands;
pub use failure::Failure;
pub use leading::while_leading;
pub use proposer::Term;
pub use receipt::Receipt;
pub use reconciler::Reconciler;
pub use reconciler::item::{Item, Next};
pub use reconciler::status::{ReconcilerStats, ReconcilerStatus, ReconcilerStopped};
pub use request_id::{InvalidRequestId, RequestId};
