//! [Differences]: crate#in-the-repository
//! [Operating]: crate#in-the-repository
//! [Recovery]: crate#in-the-repository
//! [Upgrades]: crate#in-the-repository
//! [`CaService`]: CaService
//! [`ControlService`]: ControlService
//! [`HealthService`]: HealthService
//! [`NodeCaService`]: NodeCaService
//! [`WatchService`]: WatchService
//! [`controlapi`]: controlapi
//! [`controlapi_rpc::defaults`]: controlapi_rpc::defaults
//! [`controlapi_rpc`]: controlapi_rpc
//! [`server::serve`]: server::serve
//! [`validate`]: validate
//!
#![doc = include_str!("../README.md")]
//!
//! # In the repository
//!
//! The reference of this crate lacks these files, which the repository has:
//!
//! - `docs/differences.md`
//! - `docs/operating.md`
//! - `docs/recovery.md`
//! - `docs/upgrades.md`

pub mod server;

mod program;

/// The entry points of the program `stated`. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::program::error::RunError;
    pub use crate::program::run::run;
    pub use crate::program::settings::Settings;
}

#[doc(inline)]
pub use controlapi::{CLUSTER_NAME, DOMAIN, NodeRefusal, Refusal, RoleProblem, WatchEnded};
#[doc(inline)]
pub use controlapi_rules as validate;
#[doc(inline)]
pub use stated_grpc::ca::{CaService, NodeCaService};
#[doc(inline)]
pub use stated_grpc::control::ControlService;
#[doc(inline)]
pub use stated_grpc::health::HealthService;
#[doc(inline)]
pub use stated_grpc::watch::{TRANSACTIONS_BEHIND_MAX, WatchService};
#[doc(inline)]
pub use stated_manager::bootstrap::{BootstrapError, INGRESS_NAME, bootstrap};
#[doc(inline)]
pub use stated_manager::shutdown::{Shutdown, ShutdownTrigger, channel as shutdown};
