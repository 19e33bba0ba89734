//! [own control plane]: guides::own_control_plane
//! [watching]: guides::watching
//! [Memory]: guides::memory
//! [changing a table]: guides::changing_a_table
//! [writing a proposer]: guides::writing_a_proposer
//! [SQL]: guides::from_sql
//! [go-memdb]: guides::from_go_memdb
//! [statedb]: guides::from_statedb
//! [SwarmKit]: guides::from_swarmkit
//! [`statehouse`]: crate#in-the-repository
//! [derive]: derive@crate::Object
//! [`Encoding`]: Encoding
//! [`Expires`]: Expires
//! [`Followed`]: Followed
//! [`Index::with`]: Index::with
//! [`Index`]: Index
//! [`Object`]: trait@Object
//! [`Position`]: Position
//! [`Query`]: Query
//! [`Read::dangling_references`]: Read::dangling_references
//! [`Read::memory`]: Read::memory
//! [`Read::page_after`]: Read::page_after
//! [`Read::page_by_index`]: Read::page_by_index
//! [`Read`]: Read
//! [`ReferenceError`]: ReferenceError
//! [`ResultChange`]: ResultChange
//! [`Rules`]: Rules
//! [`Snapshot::digest`]: Snapshot::digest
//! [`Snapshot::has_state`]: Snapshot::has_state
//! [`Snapshot`]: Snapshot
//! [`Store::backup`]: Store::backup
//! [`Store::batch`]: Store::batch
//! [`Store::collect`]: Store::collect
//! [`Store::delete_cascade`]: Store::delete_cascade
//! [`Store::delete_where`]: Store::delete_where
//! [`Store::follow`]: Store::follow
//! [`Store::modify`]: Store::modify
//! [`Store::pack_history`]: Store::pack_history
//! [`Store::restore`]: Store::restore
//! [`Store::set_quota`]: Store::set_quota
//! [`Store::submit`]: Store::submit
//! [`Store::try_view`]: Store::try_view
//! [`Store::update_async`]: Store::update_async
//! [`Store::update_in_new_epoch`]: Store::update_in_new_epoch
//! [`Store::update`]: Store::update
//! [`Store::view_and_watch`]: Store::view_and_watch
//! [`Store::view_latest`]: Store::view_latest
//! [`Store::view`]: Store::view
//! [`Store::wait_for`]: Store::wait_for
//! [`Store::watch_from`]: Store::watch_from
//! [`Store::watch`]: Store::watch
//! [`StoreOptions::history_changes_max`]: StoreOptions::history_changes_max
//! [`StoreOptions::in_flight_max`]: StoreOptions::in_flight_max
//! [`Subscription::progress`]: Subscription::progress
//! [`Subscription`]: Subscription
//! [`Table`]: Table
//! [`Watch`]: Watch
//! [`WriteTx::delete_cascade_portion`]: WriteTx::delete_cascade_portion
//! [`WriteTx::delete_portion`]: WriteTx::delete_portion
//! [`WriteTx::now`]: WriteTx::now
//! [`WriteTx`]: WriteTx
//! [`check_backup`]: check_backup
//! [`plumbing`]: plumbing
//! [`schema!`]: schema!
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/benchmarks.md`
//! - `docs/limits.md`
//! - `proposer/journal/src/disk/options.rs`
//! - `store-core/cli/README.md`
//! - `store-core/service/README.md`
//! - `store-core/statehouse/README.md`
//! - `store-core/statehouse/guides/agents.md`
//! - `store-objects/README.md`

#![forbid(unsafe_code)]

#[cfg(feature = "derive")]
pub mod guides;

// The layers, from the bottom. Each imports only those before it; `cargo xtask tidy` checks that.
mod object;

mod wait;

mod engine;

mod schema;

mod view;

mod watch;

mod saved;

mod commit;

mod store;

pub mod plumbing;

#[cfg(feature = "derive")]
pub mod messagepack;

#[doc(hidden)]
pub mod internal;

#[doc(hidden)]
pub mod __private;

pub use commit::base_of::BaseOf;
pub use commit::options::StoreOptions;
pub use commit::portion::Deleted;
pub use commit::timer::Operation;
pub use commit::write::WriteTx;
pub use engine::{Table, TableMemory};
pub use object::Object;
#[cfg(feature = "derive")]
pub use object::codec::stowed::{StowError, Stowed};
pub use object::encoding::Encoding;
pub use object::error::{
    CreateError, DeleteError, RuleError, TransactionError, UpdateError, WriteError,
};
pub use object::index::Index;
pub use object::key::{KEY_BYTES_MAX, Key, KeyBuf};
pub use object::meta::Meta;
pub use object::query::Query;
pub use object::query::limited::Limited;
pub use object::reference::ReferenceError;
pub use proposer::{
    AbortReason, DecodeError, Epoch, HistoryError, RestoreError, StartError, Version,
};
pub use saved::check::{BackupReport, check_backup};
pub use saved::digest::Digest;
pub use schema::Schema;
pub use schema::dyn_object::DynObject;
pub use schema::event::{Change, Event};
pub use schema::kind::{Checked, Kind, Rules};
pub use schema::tables::StateView;
pub use store::Store;
pub use store::backup::{Backup, BackupError, PendingBackup};
pub use store::batch::{Batch, BatchError, BatchReport};
pub use store::batch_each::{EachError, FailedItem, ItemError};
#[cfg(feature = "stream")]
pub use store::follow::{Follow, Followed};
pub use store::health::Stats;
pub use store::problem::{Problem, ProblemKind, Severity};
pub use store::read::{NoState, ViewError};
pub use store::restore_error::RestoreStateError;
#[cfg(feature = "derive")]
pub use store_derive::{Key, Object};
pub use view::expires::Expires;
pub use view::key_page::KeyPage;
pub use view::owned_rows::OwnedRows;
pub use view::pagination::PageError;
pub use view::read::Read;
pub use view::snapshot::Snapshot;
pub use view::work::QueryWork;
pub use wait::pending::{Committed, Pending};
pub use wait::position::Position;
pub use watch::Watch;
pub use watch::any_subscription::{NoBatch, WatchEnd};
pub use watch::result_change::ResultChange;
pub use watch::subscription::{EventBatch, Subscription};
