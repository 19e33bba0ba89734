#![doc = include_str!("../README.md")]

pub mod server;

mod program;

#[doc(inline)]
pub use control_core::{CLUSTER_NAME, DOMAIN, NodeRefusal, Refusal, RoleProblem, WatchEnded};
#[doc(inline)]
pub use control_rules as validate;
#[doc(inline)]
pub use controlapi_manager::bootstrap::{BootstrapError, INGRESS_NAME, bootstrap};
#[doc(inline)]
pub use controlapi_manager::shutdown::{Shutdown, ShutdownTrigger, channel as shutdown};
#[doc(inline)]
pub use controlapi_services::ca::{CaService, NodeCaService};
#[doc(inline)]
pub use controlapi_services::control::ControlService;
#[doc(inline)]
pub use controlapi_services::health::HealthService;
#[doc(inline)]
pub use controlapi_services::watch::{TRANSACTIONS_BEHIND_MAX, WatchService};
