#![doc = include_str!("../README.md")]

mod control_loop;

mod work;

mod counts;

mod ordered;

mod runs;

mod plan;

mod apply;

mod size;

mod tasks;

mod nodes;

mod outdated;

mod slot_key;

mod equal_tasks;

mod services;

mod allocator;

mod scheduler;

mod enforcer;

mod reaper;

mod manager;

mod rewind;

mod driver;

#[cfg(test)]
mod cost;

// The tests that count work need the private counter, and the clusters of the other tests.
#[cfg(test)]
extern crate self as orchestrator;
#[cfg(test)]
#[path = "../tests/loops/support/mod.rs"]
mod support;

pub use allocator::{Allocator, fill_in_networks, network_obstacle};
pub use control_loop::{ControlLoop, View};
pub use driver::{Handle, commit, start};
pub use enforcer::{Enforcer, ORPHANED_BY_REMOVAL};
pub use manager::Manager;
pub use outdated::{SpecCheck, is_current};
pub use plan::{Change, Plan, ServiceChange, Step, TRANSACTION_BYTES_MAX, TaskChange};
pub use reaper::Reaper;
pub use rewind::rewind;
pub use scheduler::Scheduler;
pub use services::{
    Services, TASKS_PER_SERVICE_MAX, end_needless_pause, may_roll_back, replace_spec,
    rollback_obstacle,
};
pub use size::OBJECT_BYTES_MAX;
#[doc(inline)]
pub use store_objects::placement::{Constraint, ConstraintError};
pub use tasks::is_attachment;
