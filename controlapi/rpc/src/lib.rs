//! [`Complete`]: Complete
//! [`Freshness`]: Freshness
//! [`SocketAddress`]: SocketAddress
//! [`ca_client`]: ca_client
//! [`control_client`]: control_client
//! [`control_server`]: control_server
//! [`defaults`]: defaults
//! [`dispatcher_client`]: dispatcher_client
//! [`health_client`]: health_client
//! [`log_broker_client`]: log_broker_client
//! [`logs_client`]: logs_client
//! [`machine`]: machine
//! [`node_ca_client`]: node_ca_client
//! [`rotation`]: rotation
//! [`store_objects::wire`]: store_objects::wire
//! [`text`]: text
//! [`warnings`]: warnings
//! [`watch_client`]: watch_client
//!
#![doc = include_str!("../README.md")]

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
