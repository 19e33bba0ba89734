#![doc = include_str!("../README.md")]
//!
//! | part | job |
//! |---|---|
//! | `api.rs`, `handlers/` | the table of paths, and the calls that each one makes |
//! | `objects/` | Docker's JSON for each message, mostly as one table for both directions |
//! | `json/` | JSON as Go reads and writes it |
//! | `change.rs` | `swarm init`, `join` and `leave` as values, which the caller carries out |
//! | `control.rs`, `engine.rs` | the clients of the control API, and of the engine beside the manager |
//! | `framing.rs` | a filter for the caller's connections, which rewrites the URLs that Docker accepts and hyper refuses |
//! | `raw_stream.rs` | the streams of `exec` and `attach` |
//! | `recent_events.rs` | the buffer behind `/events` |
//!
//! The tables take the place of `bollard-stubs`. Its types accept keys in one letter case only, where Go accepts any, and a list would need
//! a second copy of each object.
//!
//! To support a new JSON field, add its row to a table in `objects/`. `tests/fixtures` has objects that Docker 20.10.24 and 28.5.2 showed
//! in both forms, their errors, and stack files. `objects/tests.rs` names each difference from them.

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
