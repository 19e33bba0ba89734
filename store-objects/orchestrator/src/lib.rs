//! [`Allocator`]: Allocator
//! [`Change`]: Change
//! [`ControlLoop::check_invariants`]: ControlLoop::check_invariants
//! [`ControlLoop`]: ControlLoop
//! [`Enforcer`]: Enforcer
//! [`Handle::failure`]: Handle::failure
//! [`Manager`]: Manager
//! [`Plan::after_pause`]: Plan::after_pause
//! [`Reaper`]: Reaper
//! [`Scheduler`]: Scheduler
//! [`Services`]: Services
//! [`rewind`]: rewind
//! [`start_with_reports`]: start_with_reports
//! [`start`]: start
//! [`update_spec_at`]: update_spec_at
//!
#![doc = include_str!("../README.md")]

mod completion;
mod control_loop;

mod work;

mod counts;

mod ordered;

mod runs;

mod update_note;

mod plan;

mod apply;

mod size;

mod tasks;

mod nodes;

mod equal_tasks;

mod services;

mod allocator;

mod scheduler;

mod enforcer;

mod reaper;

mod kept;

mod manager;

mod steps;

mod rewind;

mod last_failure;

mod driver;

#[cfg(test)]
mod cost;

// The tests that count work need the private counter, and the clusters of the other tests.
#[cfg(test)]
extern crate self as orchestrator;
#[cfg(test)]
#[path = "../tests/loops/support/mod.rs"]
mod support;

pub use allocator::Allocator;
pub use control_loop::{ControlLoop, View};
pub use driver::{Handle, OrchestratedStore, commit, start, start_with_reports};
pub use enforcer::Enforcer;
pub use manager::Manager;
pub use plan::{Change, Plan, ServiceChange, Step, TaskChange};
pub use reaper::Reaper;
pub use rewind::rewind;
pub use scheduler::Scheduler;
pub use services::Services;
#[doc(inline)]
pub use store_objects::limits::{OBJECT_BYTES_MAX, TASKS_PER_SERVICE_MAX, TRANSACTION_BYTES_MAX};
#[doc(inline)]
pub use store_objects::placement::{Constraint, ConstraintError};
#[doc(inline)]
pub use store_objects::task::ORPHANED_BY_REMOVAL;
use store_specs::internal::slot_key;
#[doc(inline)]
pub use store_specs::{
    SpecCheck, fill_in_networks, is_current, may_roll_back, network_obstacle, rollback_obstacle,
    update_spec_at,
};
pub use tasks::is_attachment;
