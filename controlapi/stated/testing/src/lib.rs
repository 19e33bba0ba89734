//! Starts servers, managers and simulated workers for tests and benchmarks. The README lists the parts.

#![expect(
    clippy::missing_errors_doc,
    clippy::missing_panics_doc,
    clippy::must_use_candidate,
    reason = "the callers are tests, which any error or panic fails"
)]

mod abstract_socket;
pub mod disk;
pub mod docker;
pub mod hanging_disk;
mod log;
pub mod loopback;
pub mod managers;
pub mod network;
mod process;
mod program;
mod requests;
mod server;
pub mod usage;
mod wait;
pub mod worker;

pub use abstract_socket::abstract_address;
pub use process::{STARTING, inside, spawn};
pub use program::{stated, workers};
pub use proposer_testing::{Need, assert_within, is_linux_or_skip, skip};
pub use requests::{create, create_config, replicated, service};
pub use server::{Stated, add_arguments, command, run, socket_in, with_token};
pub use wait::{PATIENCE, until, until_blocking};
