#![doc = include_str!("../README.md")]
//!
//! | rules for | here |
//! |---|---|
//! | any request | [`request`] |
//! | services | [`service_spec`], [`ports_free`], [`not_found`] |
//! | networks, volumes, clusters | [`network_spec`], [`volume_spec`], [`volume_change`], [`cluster_spec`] |
//! | secrets, configs | [`secret_spec`], [`config_spec`] |
//! | tasks | [`runtime_name`] |

mod address;
#[cfg(test)]
mod cases;
mod cluster;
mod constraint;
mod container;
mod duration;
mod endpoint;
mod expansion;
mod go;
mod image;
mod invalid;
mod mode;
mod name;
mod network;
mod references;
mod resources;
mod restart;
mod runtime;
mod secrets_and_configs;
mod service;
mod steps;
mod template;
mod volume;

pub mod request;

pub use address::{is_address, name_servers};
pub use cluster::cluster_spec;
pub use constraint::added_constraints;
pub use endpoint::ports_free;
pub use invalid::{Code, Invalid};
pub use network::{PREDEFINED_LABEL, network_spec, subnets_free};
pub use references::not_found;
pub use runtime::runtime_name;
pub use secrets_and_configs::{config_spec, secret_spec};
pub use service::service_spec;
pub use steps::Steps;
pub use volume::{volume_change, volume_spec};
