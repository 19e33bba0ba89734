//! The gRPC services, and the leader's work behind them, which all starts in `leading.rs`. They know no listener.

pub(crate) mod attachments;
pub(crate) mod ca;
pub(crate) mod clients;
pub(crate) mod control;
pub(crate) mod dispatcher;
pub(crate) mod health;
pub(crate) mod leading;
pub(crate) mod lock;
pub(crate) mod logs;
mod long_work;
pub(crate) mod store;
mod streams;
pub(crate) mod watch;
