//! `cargo xtask verify [WHAT]` runs checks that are too slow, or need too much, for every change. The default is the
//! simulation.
//!
//! `sanitizers` and `fuzz` need a nightly compiler. Each check builds in a directory of its own below `target`, so that
//! it does not invalidate other builds.

mod copy;
mod docker;
mod fuzz;
mod loom;
mod mesh;
mod mutations;
mod networks;
mod nightly;
mod package;
mod platforms;
mod repeat;
mod sanitizers;
mod simulation;
pub(crate) mod upgrade;

use std::path::PathBuf;

use anyhow::Result;
use clap::Subcommand;

use crate::command_line::{self, CommandLine};

pub(crate) use simulation::Seeds;
use simulation::Simulation;

/// The only platform on which sanitizers and fuzzing are supported. With an explicit target, cargo does not instrument
/// build scripts.
const PLATFORM: &str = "x86_64-unknown-linux-gnu";

/// The check to run.
#[derive(Subcommand)]
pub(crate) enum What {
    /// Simulate clusters whose machines, disks and networks fail, with N random seeds, starting at S.
    Cluster {
        #[command(flatten)]
        seeds: Seeds,
    },
    /// Repeat the tests of CI with other seeds, and enforce their limits on real time.
    Tests(repeat::Options),
    /// Run the engine's tests with the address sanitizer, the thread sanitizer and valgrind.
    Sanitizers {
        /// Which of them to run. Default: all.
        #[arg(value_name = "SANITIZER", value_enum)]
        only: Vec<sanitizers::Sanitizer>,
    },
    /// Model check the synchronization between threads, in every interleaving.
    Loom {
        /// Run only models whose names contain this text.
        #[arg(value_name = "MODEL")]
        only: Option<String>,
    },
    /// Kill, pause and cut off real managers while clients write. Prints how long no write succeeded. Then test sick machines, wrong
    /// clocks, and 10 000 streams of each kind through a follower.
    Managers {
        /// Number of faults. One takes about five seconds.
        #[arg(long, value_name = "N", default_value_t = 100)]
        rounds: u32,
    },
    /// Take three managers from the last release to this build and back, while clients write and watch. Builds that release once.
    Upgrade,
    /// Kill and cut off three processes while clients send commands. Then stop the leader of an operator with 10 000 machines.
    Commands {
        /// Number of faults. One takes about two seconds.
        #[arg(long, value_name = "N", default_value_t = 50)]
        rounds: u32,
    },
    /// Test overlay networks: the allocation of addresses, real Docker Engines, and traffic in an emulated machine.
    Networks(networks::Options),
    /// Test the page of `store-inspect` in headless Chromium. Needs `npm` and `chromium`.
    Page,
    /// Test Docker's API with docker, docker-py and Traefik.
    Docker,
    /// Take over swarms of real Docker Engines, and go back. Needs root.
    Takeover,
    /// Give machines new addresses and expired certificates, with stated and with Docker's own manager. Needs root.
    Machines,
    /// Install the package in a throwaway copy of this machine, and run a stack under its systemd. Needs root.
    Package {
        /// Build nothing, and pack the programs in this directory, such as `target/dist`.
        #[arg(long, value_name = "DIR")]
        programs: Option<PathBuf>,
    },
    /// Check that the workspace compiles for macOS, and the five layers for Windows, without warnings. Links and runs nothing.
    Platforms,
    /// Insert known bugs into a copy of the workspace, and check that the simulations detect them.
    Mutations(mutations::Options),
    /// Fuzz a store with random operations, and compare it with a plain map.
    Fuzz {
        /// How long to run, in seconds.
        #[arg(long, value_name = "N", default_value_t = 60)]
        seconds: u32,
        /// The fuzz target.
        #[arg(default_value = fuzz::TARGETS[0], value_parser = fuzz::TARGETS)]
        target: String,
    },
}

/// Runs the given check, or the simulation with these seeds.
///
/// # Errors
/// If the check fails, or a tool is missing. The error says how to install it.
pub(crate) fn run(what: Option<&What>, seeds: Seeds) -> Result<()> {
    // A check that has not run has not passed: see proposer/testing.
    command_line::export("TESTS_REQUIRE", "all");
    let Some(what) = what else {
        return Simulation::Stores.run(seeds);
    };
    match what {
        What::Cluster { seeds } => Simulation::Cluster.run(*seeds),
        What::Tests(options) => repeat::run(options),
        What::Managers { rounds } => {
            let line = "cargo test --release --package controlapi --test cluster_faults";
            let command = CommandLine::parse(line)?.env("CLUSTER_ROUNDS", rounds.to_string());
            command
                .program_args([
                    "--include-ignored",
                    "--nocapture",
                    "--skip",
                    "rolling_upgrade::",
                ])
                .run()?;
            CommandLine::parse("cargo test --release --package controlapi --test server")?
                .env("STREAMS", "10000")
                .program_args([
                    "--include-ignored",
                    "sick_machines",
                    "remote::clock",
                    "shared_connection",
                ])
                .run()
        }
        What::Commands { rounds } => {
            let tests = CommandLine::parse("cargo test --package proposer-raft --test raft")?;
            tests
                .clone()
                .env("CLUSTER_ROUNDS", rounds.to_string())
                .program_args(["processes", "--nocapture"])
                .run()?;
            tests
                .program_args(["operator_example::", "--include-ignored"])
                .run()
        }
        What::Upgrade => upgrade::run(),
        What::Networks(options) => networks::run(options),
        What::Page => [
            "cargo build --workspace --bins --example three_members",
            "npm --prefix store-core/inspect/page ci --no-audit --no-fund --ignore-scripts",
            "npm --prefix store-core/inspect/page test",
        ]
        .into_iter()
        .try_for_each(|line| CommandLine::parse(line)?.run()),
        What::Docker => docker::run(),
        What::Takeover => CommandLine::parse("cargo test --workspace --test cli takeover::")?
            .program_args(["--ignored", "--nocapture", "--test-threads=1"])
            .run(),
        What::Machines => CommandLine::parse("cargo test --workspace --test cli machines::")?
            .program_args(["--ignored", "--show-output", "--test-threads=3"])
            .run(),
        What::Package { programs } => package::run(programs.as_deref()),
        What::Platforms => platforms::run(),
        What::Mutations(options) => mutations::run(options),
        What::Sanitizers { only } => sanitizers::run(only),
        What::Loom { only } => loom::run(only.as_deref()),
        What::Fuzz { seconds, target } => fuzz::run(*seconds, target),
    }
}
