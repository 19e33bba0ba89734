//! Docker's JSON for each object of the control API, and back. Pure functions.

pub(crate) mod cluster;
mod common;
mod container;
pub(crate) mod event;
pub(crate) mod kept;
pub(crate) mod mount;
pub(crate) mod network;
pub(crate) mod node;
mod privileges;
mod secrets_and_configs;
mod service;
pub(crate) mod task;
pub(crate) mod task_spec;
#[cfg(test)]
mod tests;
pub(crate) mod words;
