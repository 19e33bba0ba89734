//! [own control plane]: guides::own_control_plane
//! [watching]: guides::watching
//! [changing a table]: guides::changing_a_table
//! [writing a proposer]: guides::writing_a_proposer
//! [go-memdb]: guides::from_go_memdb
//! [statedb]: guides::from_statedb
//! [SwarmKit]: guides::from_swarmkit
//!
#![doc = include_str!("../README.md")]

#[cfg(feature = "derive")]
pub mod guides;

mod key;
mod key_set;

mod meta;

#[cfg(feature = "derive")]
pub mod messagepack;

mod error;

mod query;

mod index;

mod object;

mod primary_key;

mod engine;

mod disjoint;
mod range_scan;
mod scan_plan;

mod rows;

mod longest_prefix;

mod schema;
mod topic;

mod read;
mod write;

mod page;
mod snapshot;

mod predicate;

mod changes;

mod options;
mod timer;

mod panics;
mod sync;

mod effects;
mod ticket;
mod waiters;

mod pending;

mod pipeline;
mod room;

mod writer_lock;

mod versions;

mod history;
mod packed;

mod applied_proposal;
mod store_state;

mod transaction;

mod store;

mod batch;

mod position;

mod watch;

mod result_change;

mod subscription;

mod replay;
mod resume;
mod retired;

#[cfg(feature = "stream")]
mod stream;

#[cfg(feature = "stream")]
mod follow;

mod progress;

mod restore;
mod saved;

mod digest;

pub use batch::{Batch, BatchError, BatchReport};
pub use changes::Changes;
pub use digest::Digest;
pub use engine::{IndexMemory, Table, TableDef, TableMemory};
pub use error::{CreateError, DeleteError, RuleError, TransactionError, UpdateError, WriteError};
#[cfg(feature = "stream")]
pub use follow::{Follow, Followed};
pub use index::{Index, Indexes, Keys};
pub use key::{KEY_BYTES_MAX, Key, KeyBuf, PrefixKey};
pub use meta::Meta;
pub use object::Object;
pub use options::StoreOptions;
pub use page::{Page, PageError, PageToken};
pub use pending::{Committed, Pending};
pub use position::{ParsePositionError, Position};
pub use progress::Progress;
pub use proposer::{AbortReason, DecodeError, Epoch, HistoryError, Version};
pub use query::Query;
pub use read::Read;
pub use restore::RestoreStateError;
pub use result_change::ResultChange;
pub use rows::Rows;
pub use schema::event::{Change, Event};
pub use schema::kind::{Checked, Kind, KindDef, Rules};
pub use schema::tables::StateView;
pub use schema::{AnyObject, Schema};
pub use snapshot::Snapshot;
pub use store::{Stats, Store};
#[cfg(feature = "derive")]
pub use store_derive::Object;
#[cfg(feature = "stream")]
pub use stream::SubscriptionStream;
pub use subscription::{EventBatch, NoBatch, Subscription, WatchEnd};
pub use timer::Operation;
pub use topic::Topic;
pub use versions::{Closed, WaitFor, WaitTimeoutError};
pub use watch::Watch;
pub use write::WriteTx;
