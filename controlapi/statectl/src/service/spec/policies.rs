//! Flags for restarts and updates.

use prost_types::Duration;
use store_objects::defaults;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::{TaskSpec, UpdateConfig};

use crate::enum_value::enum_value;
use crate::time::parse_span;

/// Flags for restarts.
#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Restart")]
#[expect(clippy::struct_field_names, reason = "they are named like the flags")]
pub(super) struct RestartFlags {
    /// When to restart a task that has ended
    #[arg(long, value_parser = enum_value(&["none", "on-failure", "any"], RestartCondition::from_str_name))]
    restart_condition: Option<RestartCondition>,
    /// Pause before a restart
    #[arg(long, value_name = "TIME", value_parser = parse_span)]
    restart_delay: Option<Duration>,
    /// Maximum number of restarts; 0 means no limit
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true, value_parser = crate::quantity::parse_count)]
    restart_max_attempts: Option<u64>,
    /// Period in which restarts are counted
    #[arg(long, value_name = "TIME", value_parser = parse_span)]
    restart_window: Option<Duration>,
}

impl RestartFlags {
    pub(super) fn apply(&self, task: &mut TaskSpec) {
        if *self == Self::default() {
            return;
        }
        let policy = task.restart.get_or_insert_with(defaults::restart);
        if let Some(condition) = self.restart_condition {
            policy.condition = condition.into();
        }
        policy.delay = self.restart_delay.or(policy.delay);
        policy.max_attempts = self.restart_max_attempts.unwrap_or(policy.max_attempts);
        policy.window = self.restart_window.or(policy.window);
    }
}

/// Flags for updates.
#[derive(Debug, Default, PartialEq, clap::Args)]
#[command(next_help_heading = "Update")]
#[expect(clippy::struct_field_names, reason = "they are named like the flags")]
pub(super) struct UpdateFlags {
    /// Number of tasks to replace at a time; 0 means all. Default: 1
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true, value_parser = crate::quantity::parse_count)]
    update_parallelism: Option<u64>,
    /// Pause between two replacements
    #[arg(long, value_name = "TIME", value_parser = parse_span)]
    update_delay: Option<Duration>,
    /// What to do if new tasks fail
    #[arg(long, value_parser = enum_value(&["pause", "continue", "rollback"], FailureAction::from_str_name))]
    update_failure_action: Option<FailureAction>,
    /// Whether to stop the old task first, or to start the new one first
    #[arg(long, value_parser = enum_value(&["stop-first", "start-first"], UpdateOrder::from_str_name))]
    update_order: Option<UpdateOrder>,
}

impl UpdateFlags {
    pub(super) fn apply(&self, policy: &mut Option<UpdateConfig>) {
        if *self == Self::default() {
            return;
        }
        let policy = policy.get_or_insert_with(defaults::update);
        policy.parallelism = self.update_parallelism.unwrap_or(policy.parallelism);
        policy.delay = self.update_delay.or(policy.delay);
        if let Some(action) = self.update_failure_action {
            policy.failure_action = action.into();
        }
        if let Some(order) = self.update_order {
            policy.order = order.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use store_objects::wire::ServiceSpec;

    use super::*;
    use crate::sample::assert_json;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        restart: RestartFlags,
        #[command(flatten)]
        update: UpdateFlags,
    }

    fn apply(flags: &str, spec: &mut ServiceSpec) {
        let line = Line::parse_from(std::iter::once("create").chain(flags.split_whitespace()));
        line.restart.apply(spec.task.get_or_insert_default());
        line.update.apply(&mut spec.update);
    }

    #[test]
    fn the_first_flag_creates_the_policy() {
        let mut spec = ServiceSpec::default();
        apply("", &mut spec);
        assert_json(&spec, r#"{"task": {}}"#);
        // 0 is the default of the field, but a service without a policy replaces one task at a time.
        apply("--update-parallelism 0", &mut spec);
        assert_json(&spec, r#"{"task": {}, "update": {}}"#);
    }

    #[test]
    fn flags_become_policies() {
        let mut spec = ServiceSpec::default();
        apply(
            "--restart-condition on-failure --restart-delay 5s --restart-max-attempts 3 --restart-window 1m
             --update-parallelism 2 --update-delay 10s --update-failure-action rollback --update-order start-first",
            &mut spec,
        );
        let expected = r#"{
            "task": {"restart": {"condition": "ON_FAILURE", "delay": "5s", "maxAttempts": "3", "window": "60s"}},
            "update": {"parallelism": "2", "delay": "10s", "failureAction": "ROLLBACK", "order": "START_FIRST"}
        }"#;
        assert_json(&spec, expected);
        apply("--restart-delay 5s --update-delay 10s", &mut spec);
        assert_json(&spec, expected);
    }
}
