//! Parts for the author of a log. The logs of this workspace are built from them.
//!
//! | part | decides or keeps |
//! |---|---|
//! | [`Admission`] | whether to accept a proposal: its sequence, its size, and the length of the queue |
//! | [`DiskBudget`] | how long the log may grow before the next checkpoint |
//! | [`Checkpointer`] | when to begin a checkpoint, when to retry a failed one, and whom to tell |
//! | [`CallingThread`] | whether `stop` was called from inside a call of the replica |
//! | [`WeakReplica`] | a way to decode payloads that does not keep the replica alive |
//!
//! None of them starts a thread, takes a lock, reads a clock or touches a file.

mod admission;
mod budget;
mod calling_thread;
mod checkpointer;
mod weak_replica;

pub use admission::{Admission, STATE_BYTES_MAX};
pub use budget::DiskBudget;
pub use calling_thread::{CallGuard, CallingThread};
pub use checkpointer::Checkpointer;
pub use weak_replica::WeakReplica;
