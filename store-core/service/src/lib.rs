//! [`statehouse`]: crate#in-the-repository
//! [An operator]: crate::operator
//! [Formats]: crate#in-the-repository
//! [`CommandError::Failed`]: CommandError::Failed
//! [`CommandError::IdReused`]: CommandError::IdReused
//! [`CommandError::OverQuota`]: CommandError::OverQuota
//! [`CommandError::Refused`]: CommandError::Refused
//! [`CommandError::Unavailable`]: CommandError::Unavailable
//! [`CommandError::Unknown`]: CommandError::Unknown
//! [`CommandError::UnreadableRefusal`]: CommandError::UnreadableRefusal
//! [`CommandError::UnreadableReply`]: CommandError::UnreadableReply
//! [`CommandError::http_status`]: CommandError::http_status
//! [`CommandOptions`]: CommandOptions
//! [`Commands::send_without_id`]: Commands::send_without_id
//! [`Commands::send`]: Commands::send
//! [`Item::is_gone`]: Item::is_gone
//! [`Item::term`]: Item::term
//! [`Item::unchanged_for`]: Item::unchanged_for
//! [`Next::At`]: Next::At
//! [`Next::Done`]: Next::Done
//! [`Receipt`]: Receipt
//! [`Reconciler::debounce`]: Reconciler::debounce
//! [`Reconciler::only_if`]: Reconciler::only_if
//! [`ContextCommand`]: ContextCommand
//! [`Liveness`]: Liveness
//! [`Service`]: Service
//! [`Service::leader_task`]: Service::leader_task
//! [`Reconciler::timeout`]: Reconciler::timeout
//! [`Reconciler::trigger`]: Reconciler::trigger
//! [`Reconciler::watches_if`]: Reconciler::watches_if
//! [`Reconciler::watches`]: Reconciler::watches
//! [`ReconcilerStats::oldest_run`]: ReconcilerStats::oldest_run
//! [`ReconcilerStatus::wait_for_key`]: ReconcilerStatus::wait_for_key
//! [`Reconciler`]: Reconciler
//! [`Refusal::from_store`]: Refusal::from_store
//! [`RequestId`]: RequestId
//! [`StoreRefusal`]: StoreRefusal
//! [`TestClock`]: TestClock
//! [`Trigger::run`]: Trigger::run
//! [`TypedCommand`]: TypedCommand
//! [`compare_members`]: compare_members
//! [`expire_with_grace`]: expire_with_grace
//! [`expire`]: expire
//! [`while_leading`]: while_leading
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/formats.md`
//! - `proposer/raft/guides/three_members.md`
//! - `store-core/statehouse/README.md`

// In a program, `use store_service::*` would let this module hide a crate named `operator`.
#[cfg(doc)]
/// [Three members]: crate#in-the-repository
///
#[doc = include_str!("../guides/operator.md")]
pub mod operator {}

mod failure;
mod fingerprint;
mod finite;
mod histogram;

mod clock;
mod leading;
mod shutdown;

mod first_use;

mod request_id;

mod store_refusal;

mod refusal;

mod command;
mod command_name;

mod context;

mod message;

mod objects_within;
mod result;

mod evicted;

mod receipt;

mod command_stats;
mod command_thread;

mod executor;

mod commands;

mod grace;

mod comparison;
mod expiry;
mod liveness;
mod reconciler;

mod service;

#[doc(hidden)]
pub mod internal;

pub use clock::TestClock;
pub use command::{COMMAND_BYTES_MAX, CommandError, CommandOptions, REPLY_BYTES_MAX, TypedCommand};
pub use command_stats::CommandStats;
pub use commands::Commands;
pub use comparison::compare_members;
pub use context::{CommandContext, ContextCommand};
pub use expiry::{expire, expire_with_grace};
pub use failure::Failure;
pub use leading::while_leading;
pub use liveness::Liveness;
pub use proposer::Term;
pub use receipt::Receipt;
pub use reconciler::Reconciler;
pub use reconciler::item::{Item, Next};
pub use reconciler::status::{ReconcilerStats, ReconcilerStatus, ReconcilerStopped};
pub use reconciler::trigger::Trigger;
pub use refusal::{ExecuteError, Refusal};
pub use request_id::{InvalidRequestId, RequestId};
pub use service::status::{ServiceStatus, TaskStats};
pub use service::{Service, ServiceOptions};
pub use shutdown::Shutdown;
pub use store_refusal::StoreRefusal;
