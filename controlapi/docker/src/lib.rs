//! [Docker socket]: crate#in-the-repository
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/docker.md`

// Each part uses only those above it.
mod error;

mod json;

mod network_status;
mod objects;

mod path;
mod raw_stream;

mod control;
mod engine;
mod lookup;
mod pairs;
mod recent_events;
mod rotation;

mod body;
mod change;
mod filters;
mod framing;
mod query;

mod call;

mod handlers;

mod api;

pub use api::DockerApi;
pub use body::BodyLimits;
pub use change::{Change, ChangeError, Init, Join, NodeOptions, Reply};
pub use engine::local_network;
pub use framing::RequestFilter;
pub use raw_stream::RawStream;
