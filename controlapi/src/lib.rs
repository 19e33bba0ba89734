#![doc = include_str!("../README.md")]

// Each part uses only those above it, and the crates below this one.
mod manager;

mod services;

pub mod server;

mod program;

#[doc(inline)]
pub use control_core::{CLUSTER_NAME, DOMAIN, NodeRefusal, Refusal, RoleProblem, WatchEnded};
#[doc(inline)]
pub use control_rules as validate;
pub use manager::bootstrap::{BootstrapError, INGRESS_NAME, bootstrap};
pub use manager::shutdown::{Shutdown, ShutdownTrigger, channel as shutdown};
pub use services::ca::{CaService, NodeCaService};
pub use services::control::ControlService;
pub use services::health::HealthService;
pub use services::watch::{TRANSACTIONS_BEHIND_MAX, WatchService};

/// The example of the workspace's README, compiled and run.
#[cfg(doctest)]
#[doc = include_str!("../../README.md")]
pub struct Readme;
