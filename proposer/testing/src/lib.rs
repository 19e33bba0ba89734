//! Support for tests that need something from their machine.

mod descriptors;
mod own_process;
#[cfg(unix)]
mod postgres;
mod proxy;
mod skip;
mod small_disk;

pub use descriptors::Descriptors;
pub use own_process::in_own_process;
#[cfg(unix)]
pub use postgres::{Pooler, PostgresServer};
pub use proxy::{Flow, Proxy};
pub use skip::{Need, assert_within, is_linux_or_skip, skip};
pub use small_disk::{on_a_disk_of, on_a_small_disk};
