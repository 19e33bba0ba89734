//! The remote port: joining, roles, and what nodes get there.

mod clock;
mod crowding;
mod dispatcher;
mod fake_clock;
pub(crate) mod harness;
mod ipv6;
mod joining;
mod logs;
mod networks;
mod removal;
mod roles;
mod slow_transaction;
mod workers;
