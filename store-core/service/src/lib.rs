#![doc = include_str!("../README.md")]

// In a program, `use store_service::*` would let this module hide a crate named `operator`.
#[cfg(doc)]
#[doc = include_str!("../guides/operator.md")]
pub mod operator {}

mod failure;
mod fingerprint;

mod clock;
mod leading;

mod request_id;

mod store_refusal;

mod refusal;

mod command;

mod message;

mod objects_within;
mod result;

mod receipt;

mod command_stats;
mod command_thread;

mod executor;

mod commands;

mod text_command;

mod grace;

mod comparison;
mod expiry;
mod reconciler;

pub use clock::TestClock;
pub use command::{COMMAND_BYTES_MAX, CommandError, CommandOptions, REPLY_BYTES_MAX, TypedCommand};
pub use command_stats::CommandStats;
pub use commands::Commands;
pub use comparison::compare_members;
#[doc(hidden)]
pub use comparison::tracked::{ReachedState, TrackedState};
pub use expiry::{expire, expire_with_grace};
pub use failure::Failure;
pub use leading::while_leading;
pub use proposer::Term;
pub use receipt::Receipt;
pub use reconciler::Reconciler;
pub use reconciler::item::{Item, Next};
pub use reconciler::status::{ReconcilerStats, ReconcilerStatus, ReconcilerStopped};
pub use reconciler::trigger::Trigger;
pub use refusal::{ExecuteError, Refusal};
pub use request_id::{InvalidRequestId, RequestId};
pub use store_refusal::StoreRefusal;
#[expect(deprecated, reason = "released programs use them")]
pub use text_command::{CallError, Command};
