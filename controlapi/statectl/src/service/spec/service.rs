//! Flags for the labels and the number of tasks.

use store_objects::wire::ServiceSpec;
use store_objects::wire::service_spec::Mode;

use crate::error::Error;
use crate::pair::{self, Pair};

/// Flags for the labels and the number of tasks.
#[derive(Debug, clap::Args)]
pub(super) struct ServiceFlags {
    /// Add a label to the service
    #[arg(
        short,
        long = "label",
        visible_alias = "label-add",
        value_name = "KEY=VALUE"
    )]
    labels: Vec<Pair>,
    /// Number of tasks to run. For a job, the number that must complete
    #[arg(long, value_name = "COUNT", allow_negative_numbers = true, value_parser = crate::quantity::parse_count)]
    replicas: Option<u64>,
}

impl ServiceFlags {
    pub(super) fn apply(&self, spec: &mut ServiceSpec) -> Result<(), Error> {
        if !self.labels.is_empty() {
            let stored = &mut spec.annotations.get_or_insert_default().labels;
            stored.extend(pair::map(&self.labels));
        }
        match self.replicas {
            Some(replicas) => scale(spec, replicas),
            None => Ok(()),
        }
    }
}

/// Sets the number of tasks.
pub(in crate::service) fn scale(spec: &mut ServiceSpec, replicas: u64) -> Result<(), Error> {
    match &mut spec.mode {
        Some(Mode::Replicated(mode)) => mode.replicas = replicas,
        Some(Mode::ReplicatedJob(mode)) => {
            // Unless a file has limited it, all tasks of a job run at the same time.
            if mode.max_concurrent == mode.total_completions {
                mode.max_concurrent = replicas;
            }
            mode.total_completions = replicas;
        }
        _ => {
            return Err(Error::Usage(
                "a global service runs one task on every node; only the modes replicated and replicated-job have a number \
                 of replicas"
                    .into(),
            ));
        }
    }
    Ok(())
}
