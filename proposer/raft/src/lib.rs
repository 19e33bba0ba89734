#![doc = include_str!("../README.md")]

#[doc = include_str!("../guides/three_members.md")]
pub mod three_members {}

mod options;

mod member_id;

mod types;

mod sync;

mod blocking;

mod codec;

mod intake;

mod leadership;

mod stored;

mod peers;

mod calls;

mod shared;

mod driver;

mod log;

mod log_store;

mod saved_states;

mod storage;

mod state_machine;

mod adoption;

mod recovery;

mod transport;

mod in_process;

mod tls;

mod certificates;

mod protocol;

mod request;

mod member;

mod membership;

mod contact;

mod leading;

mod founding;

mod thread;

mod raft;

mod cluster;

mod open;

#[cfg(test)]
mod cluster_tests;

#[cfg(test)]
mod simulation;

pub use certificates::Authority;
pub use in_process::InProcess;
pub use leadership::Leadership;
pub use member::MemberStatus;
pub use member_id::MemberId;
pub use options::RaftOptions;
pub use raft::Raft;
pub use request::{Request, RequestError};
pub use storage::Storage;
pub use tls::{Identity, Tls};
pub use transport::{Connection, Transport, TransportFuture};
