//! The handlers of requests, by the first segment of their path.

pub(crate) mod events;
pub(crate) mod local;
pub(crate) mod logs;
pub(crate) mod membership;
pub(crate) mod networks;
pub(crate) mod nodes;
mod respond;
pub(crate) mod secrets_and_configs;
pub(crate) mod services;
pub(crate) mod swarm;
pub(crate) mod system;
pub(crate) mod tasks;
pub(crate) mod unlock_key;
