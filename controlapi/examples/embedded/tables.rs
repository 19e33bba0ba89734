//! SwarmKit's ten tables, and one of this program.

use serde::{Deserialize, Serialize};
use store_core::{Meta, Object, schema};
use store_objects::Orchestration;

/// Counts the tasks that a service has started. The orchestrator deletes old tasks, so they cannot tell.
#[derive(Debug, Serialize, Deserialize, Object)]
pub(crate) struct Starts {
    #[key]
    pub(crate) service: String,
    pub(crate) meta: Meta,
    pub(crate) count: u64,
}

schema! { pub(crate) struct Tables: Orchestration { Starts } }
