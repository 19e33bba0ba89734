#![doc = include_str!("../README.md")]

mod clients;
mod clock;

pub mod validate;

mod steps;

mod refusal;

mod status;

mod authority;

mod public;

mod control;

mod watch;

mod ca;

mod managers;

mod peer;

mod streams;

mod background;

mod orphans;

mod dispatcher;

mod logs;

mod store;

mod health;

mod shutdown;

mod bootstrap;

pub mod server;

pub use bootstrap::{BootstrapError, CLUSTER_NAME, INGRESS_NAME, bootstrap};
pub use ca::{CaService, NodeCaService};
pub use control::ControlService;
pub use health::HealthService;
pub use refusal::{NodeRefusal, Refusal, RoleProblem, WatchEnded};
pub use shutdown::{Shutdown, ShutdownTrigger, channel as shutdown};
pub use status::DOMAIN;
pub use watch::{TRANSACTIONS_BEHIND_MAX, WatchService};

/// The example of the workspace's README, compiled and run.
#[cfg(doctest)]
#[doc = include_str!("../../README.md")]
pub struct Readme;
