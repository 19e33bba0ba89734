//! The names that most programs need. The crate's root has them, too.
//!
//! A name that has two meanings, such as `Key` or `Change`, is only in its modules.

#[cfg(feature = "inspect")]
#[doc(no_inline)]
pub use crate::inspect::Inspector;
#[cfg(unix)]
#[doc(no_inline)]
pub use crate::proposer::{Journal, JournalOptions};
#[doc(no_inline)]
pub use crate::proposer::{Loopback, StartError};
#[cfg(feature = "raft")]
#[doc(no_inline)]
pub use crate::raft::{MemberId, Raft};
#[cfg(feature = "service")]
#[doc(no_inline)]
pub use crate::service::{
    CommandContext, CommandError, Commands, ContextCommand, ExecuteError, Failure, Item, Next,
    Receipt, Reconciler, RequestId, TypedCommand,
};
// `Read as _` keeps the methods in scope where `std::io::Read` hides the name.
#[doc(no_inline)]
pub use crate::store::{
    Encoding, Followed, Index, Meta, Object, Query, Read, Read as _, ResultChange, Snapshot, Store,
    Stowed, Watch, WriteError, WriteTx, schema,
};
