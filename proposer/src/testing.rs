//! Tests for implementations of [`Proposer`](crate::Proposer).
//!
//! [`conformance`] checks a log that starts empty, [`durability`] one that is reopened, and [`replication`] one with several replicas.
//! They use a [`Recorder`], a replica that records every violation of the contract. The payloads are [`Blob`]s.
//! [`Minimal`] is a log for tests of the code above a store. [`for_each_seed`] and [`Random`] help with simulations.
//!
//! ```
//! use proposer::{Loopback, testing};
//!
//! testing::conformance(Loopback::new);
//! ```

mod blob;
mod callbacks;
mod conformance;
mod minimal;
mod random;
mod recorder;
mod replication;
mod seeds;

pub use blob::Blob;
pub use conformance::{conformance, durability, duties};
pub use minimal::Minimal;
pub use random::Random;
pub use recorder::{End, Recorder};
pub use replication::{Replicas, replication};
pub use seeds::{for_each_seed, report_progress};
