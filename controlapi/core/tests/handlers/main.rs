//! Tests of the handlers: they call `Control` on a store in memory, without a server and without an async runtime.

mod cases;
mod clusters;
mod control_api;
mod errors;
mod networks;
mod removal;
mod secrets;
mod signatures;
mod sizes;
mod stores;
