//! The program `stated`: its options, its start and its end. The public items are in [`crate::server`].

mod address_pools;
mod check;
mod data_path;
mod docker_socket;
pub(crate) mod error;
mod identity;
mod import;
mod import_options;
mod inherited_socket;
mod log_filter;
mod log_health;
mod machine;
mod open;
pub(crate) mod options;
mod phase;
mod process;
pub(crate) mod recovery;
mod reference;
pub(crate) mod run;
mod service_manager;
pub(crate) mod settings;
mod swarm;
mod unlock;
