//! Tests of the handlers: they call `Control` on a store in memory, without a server and without an async runtime.

mod cases;
mod clusters;
mod control_api;
mod credentials;
mod errors;
mod networks;
mod references;
mod removal;
mod secrets;
mod sizes;
mod stores;
mod tasks;
