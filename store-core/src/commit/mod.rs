//! The commit pipeline: from an open transaction to a committed state and its events.
//!
//! A write passes through `write`, `draft`, `transaction` and `pipeline` on its way to the log. It comes back through `store_state`,
//! `pipeline` and `effects`. Only `write` and the other methods of `WriteTx` name a schema or a table's type.
//!
//! The pipeline itself only decides, and returns its effects as values (`commit/effects.rs`). So its rules can be tested without locks or
//! threads. Wakers and destructors run after all locks are released.
//!
//! Under load, the small requests of one connection share a log entry (`Raft::burst`). The store then keeps and publishes only the state
//! after the last of them (`Accepted::joins_previous`). Watchers still get each transaction.

pub(crate) mod applied_run;
pub(crate) mod base_of;
mod cascade;
pub(crate) mod cascade_portion;
#[cfg(feature = "derive")]
mod correction;
pub(crate) mod draft;
pub(crate) mod effects;
mod encoded;
mod expiring;
mod first_write;
pub(crate) mod history;
pub(crate) mod loan;
pub(crate) mod old_records;
pub(crate) mod options;
pub(crate) mod packed;
pub(crate) mod pipeline;
pub(crate) mod portion;
pub(crate) mod prepared;
pub(crate) mod quota;
pub(crate) mod retired;
pub(crate) mod room;
pub(crate) mod standing;
pub(crate) mod state_size;
pub(crate) mod store_state;
pub(crate) mod sweep;
pub(crate) mod timer;
pub(crate) mod trace;
pub(crate) mod transaction;
pub(crate) mod unread;
pub(crate) mod write;
pub(crate) mod writer_lock;
