//! `cargo xtask verify [--seeds N] [--seed S]` simulates stores on a replicated log, and `verify cluster` the log itself, with more
//! seeds than `cargo test`.

use std::ops::Range;

use anyhow::Result;
use clap::{Args, ValueEnum};

use crate::command_line::CommandLine;

/// The range of random seeds.
#[derive(Args, Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Seeds {
    /// Number of seeds. One takes less than a second.
    #[arg(long, value_name = "N", default_value_t = 1_000)]
    seeds: u64,
    /// The first seed.
    #[arg(long, value_name = "S", default_value_t = 0)]
    seed: u64,
}

impl Seeds {
    pub(super) const fn of(range: Range<u64>) -> Self {
        Self {
            seeds: range.end - range.start,
            seed: range.start,
        }
    }
}

/// What to simulate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Simulation {
    /// Stores on a simulated log.
    Stores,
    /// Members of a cluster with stores, on simulated machines.
    Cluster,
    /// Rolling updates in the control loops.
    Updates,
}

impl Simulation {
    /// Returns the command that runs the simulation. It uses debug builds, which have all assertions.
    ///
    /// # Errors
    /// If the command is malformed.
    pub(super) fn command(self) -> Result<CommandLine> {
        match self {
            Self::Stores => {
                CommandLine::parse("cargo test --package store-core --test store simulation::")
            }
            Self::Updates => CommandLine::parse(
                "cargo test --package orchestrator --test loops simulation::endings",
            ),
            Self::Cluster => {
                let line = "cargo test --package proposer-raft --lib a_cluster_survives";
                // Most of the work is in openraft, which is slow without optimization.
                let line = CommandLine::parse(line)?.args(["--config", "profile.dev.opt-level=1"]);
                Ok(line.env("CARGO_TARGET_DIR", "target/simulation"))
            }
        }
    }

    /// Runs the simulation.
    ///
    /// # Errors
    /// If a run fails. It has printed its seed, and the command that replays it.
    pub(super) fn run(self, seeds: Seeds) -> Result<()> {
        let command = self.command()?.program_args(["--nocapture"]);
        with(command, seeds).run()
    }
}

/// Sets the seeds of a simulation.
pub(super) fn with(command: CommandLine, Seeds { seeds, seed }: Seeds) -> CommandLine {
    command
        .env("SIMULATION_SEED", seed.to_string())
        .env("SIMULATION_SEEDS", seeds.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_reach_the_simulation() {
        let command = Simulation::Stores.command().unwrap();
        let shown = with(command, Seeds { seeds: 5, seed: 7 }).to_string();
        assert_eq!(
            shown,
            "SIMULATION_SEED=7 SIMULATION_SEEDS=5 cargo test --package store-core --test store simulation::"
        );
    }
}
