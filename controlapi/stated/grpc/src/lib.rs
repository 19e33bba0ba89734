#![doc = include_str!("../README.md")]
#![allow(
    missing_docs,
    missing_debug_implementations,
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    rustdoc::private_intra_doc_links,
    reason = "most items are public only for the other crates of `stated`"
)]

pub mod attachments;
pub mod ca;
pub mod clients;
pub mod control;
pub mod dispatcher;
pub mod health;
pub mod leading;
pub mod lock;
pub mod logs;
mod long_work;
pub mod store;
mod streams;
pub mod term;
pub mod watch;
