//! Flags for the placement of tasks.

use store_objects::wire::TaskSpec;

/// Flags for the placement of tasks.
#[derive(Debug, clap::Args)]
#[command(next_help_heading = "Placement")]
pub(super) struct PlacementFlags {
    /// Run tasks only on nodes that meet a condition, such as `node.labels.zone==east`
    #[arg(
        long = "constraint",
        visible_alias = "constraint-add",
        value_name = "EXPRESSION"
    )]
    constraints: Vec<String>,
    /// Maximum number of tasks per node; 0 means no limit
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true, value_parser = crate::quantity::parse_count)]
    replicas_max_per_node: Option<u64>,
}

impl PlacementFlags {
    pub(super) fn apply(&self, task: &mut TaskSpec) {
        if !self.constraints.is_empty() {
            let stored = &mut task.placement.get_or_insert_default().constraints;
            for constraint in &self.constraints {
                if !stored.contains(constraint) {
                    stored.push(constraint.clone());
                }
            }
        }
        if let Some(max_replicas) = self.replicas_max_per_node {
            task.placement.get_or_insert_default().max_replicas = max_replicas;
        }
    }
}
