//! [tutorial]: crate#in-the-repository
//! [Agents]: crate#in-the-repository
//! [`store-inspect`]: crate#in-the-repository
//! [Benchmarks]: crate#in-the-repository
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/benchmarks.md`
//! - `store-core/inspect/README.md`
//! - `store-core/statehouse/README.md`
//! - `store-core/statehouse/guides/agents.md`

// Each module imports only those before it.
mod error;
mod search;

mod client;

mod answer;

mod leader;

mod retry;

mod command;
mod mirror;
mod pages;

pub use client::{Client, ClientOptions};
pub use command::{RemoteCommand, SendError};
pub use error::ClientError;
pub use mirror::{Mirror, MirrorChange, MirrorView};
#[doc(no_inline)]
pub use store_core::{Committed, Position, Version};
#[doc(no_inline)]
pub use store_service::{RequestId, StoreRefusal};
