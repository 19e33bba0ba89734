//! Default values of a service's spec. They are added to responses on request, and never stored.

use std::time::Duration;

use store_objects::defaults::{self, RESTART_DELAY, STOP_GRACE_PERIOD, UPDATE_MONITOR};
use store_objects::wire::{ServiceSpec, task_spec};

/// Fills in all missing values that have a default.
pub(super) fn insert(spec: &mut ServiceSpec) {
    let task = spec.task.get_or_insert_default();
    if let Some(task_spec::Runtime::Container(container)) = &mut task.runtime {
        fill(&mut container.stop_grace_period, STOP_GRACE_PERIOD);
        container.pull_options.get_or_insert_default();
        container.dns_config.get_or_insert_default();
    }
    task.resources.get_or_insert_default();
    fill(
        &mut task.restart.get_or_insert_with(defaults::restart).delay,
        RESTART_DELAY,
    );
    task.placement.get_or_insert_default();
    for update in [&mut spec.update, &mut spec.rollback] {
        fill(
            &mut update.get_or_insert_with(defaults::update).monitor,
            UPDATE_MONITOR,
        );
    }
}

fn fill(duration: &mut Option<prost_types::Duration>, default: Duration) {
    *duration = duration.or(default.try_into().ok());
}
