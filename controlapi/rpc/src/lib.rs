#![doc = include_str!("../README.md")]
//!
//! | to | see |
//! |---|---|
//! | call a service | [`control_client`], [`watch_client`], [`logs_client`], [`ca_client`], [`health_client`] |
//! | choose how new the answer to a read must be | [`Freshness`] |
//! | change a manager and its engine in one transaction | [`machine`] |
//! | warn of a service that cannot work, or name the nodes that delay a root rotation | [`warnings`], [`rotation`] |
//! | read a file as editors save it | [`text`] |
//! | act as a node | [`node_ca_client`], [`dispatcher_client`], [`log_broker_client`] |
//! | implement a service | the server modules, such as [`control_server`] |
//! | find the server's socket and state directory | [`defaults`], [`SocketAddress`] |
//! | compare an object with one that the server has returned | [`Complete`] |
//!
//! It is not a server (see `stated`), and contains neither the store nor its log.

#[rustfmt::skip]
#[allow(missing_docs, clippy::all, clippy::pedantic, reason = "generated; documented in the .proto files")]
#[path = "generated/swarmkit.rs"]
mod swarmkit;

mod aside;

mod codec;

pub mod defaults;

mod freshness;

mod host_port;

pub mod machine;

pub mod rotation;

mod service;

mod socket_address;

pub mod statehouse;

pub mod text;

pub mod unlock_key;

pub mod warnings;

pub use aside::{aside, blocking};
pub use codec::{Codec, OffloadLarge};
pub use defaults::NoDefaultPath;
pub use freshness::Freshness;
pub use host_port::split_host_port;
pub use socket_address::{NotASocketAddress, SocketAddress};
#[doc(inline)]
pub use store_objects::Complete;
pub use swarmkit::{
    ca_client, ca_server, control_client, control_server, dispatcher_client, dispatcher_server,
    health_client, health_server, log_broker_client, log_broker_server, logs_client, logs_server,
    node_ca_client, node_ca_server, raft_membership_client, raft_membership_server,
    resource_allocator_client, resource_allocator_server, watch_client, watch_server,
};
