//! [book]: crate
//!
#![doc = include_str!("../README.md")]
//!
//! The crate logs failed runs, failed commands and its warnings with `tracing`. Install a subscriber such as `tracing-subscriber` to see
//! them.
//!
//! | to | use |
//! |---|---|
//! | write on any member, exactly once | [`Commands::send`] |
//! | write at most once and without a receipt, if an unknown outcome is acceptable | [`Commands::send_without_id`] |
//! | give a command the program's state, or its caller | [`ContextCommand`] |
//! | name, run and end all tasks, and wait for them in a test | [`Service`] |
//! | notice that an agent is gone | [`Liveness`] |
//! | run a function for each object, with retries | [`Reconciler`] |
//! | also run it when another table changes, or on request, without a write | [`Reconciler::watches`], [`Reconciler::trigger`], [`Trigger::run`] |
//! | run it less often | [`Reconciler::only_if`], [`Reconciler::watches_if`], [`Reconciler::debounce`] |
//! | wait until it has reconciled an object | [`ReconcilerStatus::wait_for_key`] |
//! | keep a former leader from changing another system | the fencing token, [`Item::term`] |
//! | run it again at a given time | [`Next::At`] |
//! | delete objects when they expire | `#[expires]` on a field. A [`Service`] does it, with a grace after an outage |
//! | the same without a grace, or with another | [`expire`], [`expire_with_grace`] |
//! | the same for leases that must never end early | a reconciler with [`Item::unchanged_for`] |
//! | run any other leader-only task | [`Service::leader_task`], or [`while_leading`] |
//! | control the time in a test | [`TestClock`] |
//!
//! # Cleanups
//!
//! If the key of a deleted object is reused, the new object waits for the cleanup. The wait ends after 15 minutes if the cleanup keeps
//! asking for another run, and has no limit if the cleanup keeps failing.
//!
//! # Shutting down
//!
//! `Shutdown::on_sigterm` listens for SIGTERM and SIGINT from the moment of its call. [`Service`] then ends its tasks, waits for them until
//! the deadline, and closes the store. `Shutdown::begun` returns a future for each `stop_on`.
//!
//! # Errors and limits
//!
//! The refusal of a [`StoreRefusal`] has the stored name of the table, and the `Debug` text of the key. To show your clients other words,
//! translate it in [`Refusal::from_store`]. A command that exceeds the store's quota ends with [`CommandError::OverQuota`]. A command that
//! changes too much for one transaction gets status 413, with its size and the limit.
//!
//! | limit | |
//! |---|---|
//! | receipts | the newest 100 000, up to 64 MiB ([`CommandOptions`]) |
//! | retry window for an ID from text | 60 s ([`CommandOptions`]), for up to 3.6 million evicted IDs |
//! | time for a call | 10 s ([`CommandOptions`]) |
//! | command | 1 MiB ([`CommandOptions`]) |
//! | reply, refusal | 64 KiB ([`CommandOptions`]) |
//! | text of a refusal | cut after 4 KiB |
//! | request ID | 128 bytes |
//!
//! A command fails if it exceeds a limit or panics, or if it or its result cannot be decoded. It changes nothing, and other commands are
//! unaffected.
//!
//! # Unknown outcomes
//!
//! After [`CommandError::Unknown`], a read that does not show the command proves nothing, because the request may still be on its way to
//! the leader. Repeat the call with the same ID: its reply or refusal is final, and a late request then finds the receipt.
//!
//! A request is valid only in the term for which it was sent. So once a leader has been elected after the call returned,
//! `Store::view_latest` shows the final outcome, even for a command without an ID. A `Cluster` of your own must not deliver a request in a
//! later term; `proposer-raft` does not.
//!
//! # Serialization
//!
//! A retry must serialize the same values as the first request; [`TypedCommand`] has the rules. An unordered collection can make a retry
//! fail with [`CommandError::IdReused`]; use a `BTreeSet` instead. `HashMap` and `HashSet` are safe, except inside a flattened enum.
//!
//! # Retries between releases
//!
//! If commands, replies and refusals only gain variants and optional fields, a retry gets its first reply. A leader of release 0.2 ignores
//! unknown fields.
//!
//! After any other change, or after all members went back to an earlier release, a retry can get [`CommandError::IdReused`],
//! [`CommandError::UnreadableReply`] or [`CommandError::UnreadableRefusal`]. These errors mean that the original request was already
//! applied or refused, so do not resend it with a new ID.
//!
//! Objects in a reply or a refusal are converted if their table gets a new format, so keep the old struct while such receipts exist.
//! Objects with `#[serde(from)]` or `try_from` are not converted, nor are those within `flatten`, `untagged` or `tag = "…"`; reply with
//! their keys instead.
//!
//! A receipt has only digests of its command. They recognize these retries:
//!
//! | between the first request and the retry | the retry gets |
//! |---|---|
//! | The command has gained fields, and the retry leaves them at their defaults. | the first reply |
//! | The retry comes from a member that lacks the new fields, and the leader has them. | the first reply |
//! | Both that member and the leader lack the new fields. | the first reply if the first leader lacked them too, and they were `None`, zero, false or empty; otherwise `IdReused` |
//! | The program has begun to name its callers, or has left the prefix `"CALLER"` of its IDs to the library. | the first reply if the command is the same. With a prefix and another command, `IdReused` |
//! | The fields have another order. | the first reply; but `IdReused` if the first request was refused with a `String` |
//! | A field has another stored name. | `IdReused` |
//! | The type of the refusals has changed. | the refusal if it can be decoded, or if `Refusal::from_text` recognizes its text; otherwise `UnreadableRefusal` |
//! | The table of an object in the reply has a new format. | the converted object; on a member that cannot read that format, `UnreadableReply` |
//!
//! # Invariants
//!
//! - **Reconcilers.** A reconciler follows the rules in its documentation (`store-core/service/tests/service/reconciler_model.rs`).
//! - **Expiry.** An object expires, with its cascade, only in a transaction whose own time has reached the object's expiry time
//!   (`store-core/service/tests/service/expiry.rs`).

mod failure;
mod fingerprint;
mod finite;
mod histogram;
mod log_limit;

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

mod dispatcher;
mod evicted;

mod receipt;

mod command_stats;
mod command_thread;
mod turned_down;

mod executor;

mod commands;

mod grace;
mod streak;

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
pub use reconciler::status::{KeyFailure, ReconcilerStats, ReconcilerStatus, ReconcilerStopped};
pub use reconciler::trigger::Trigger;
pub use refusal::{ExecuteError, Refusal};
pub use request_id::{InvalidRequestId, RequestId};
pub use service::status::{ServiceStatus, TaskStats};
pub use service::{Service, ServiceOptions};
pub use shutdown::Shutdown;
pub use store_refusal::StoreRefusal;
