//! `cargo xtask verify tests` repeats the tests of CI with other seeds, and enforces their limits on real time.

use std::hash::{BuildHasher as _, RandomState};

use anyhow::{Context as _, Result};
use clap::Args;

use crate::test;

/// How often to run the tests, and with which seeds.
#[derive(Args)]
pub(crate) struct Options {
    /// Number of runs. Each has a seed of its own, and takes about ten minutes.
    #[arg(long, value_name = "N", default_value_t = 1)]
    rounds: u32,
    /// The seed of the first run. Default: a random number.
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
}

/// Distance between the seeds of two runs. A simulation uses up to 150 consecutive seeds.
const STRIDE: u64 = 1_000;

/// Runs the tests.
///
/// # Errors
/// If a test fails. The error says how to repeat that run.
pub(super) fn run(options: &Options) -> Result<()> {
    let first = options.seed.unwrap_or_else(random_seed);
    let commands = [test::command()?, test::ignored()?];
    for round in 0..options.rounds {
        let seed = first.wrapping_add(u64::from(round) * STRIDE).to_string();
        for command in &commands {
            command
                .clone()
                .env("PROPTEST_RNG_SEED", &seed)
                .env("SIMULATION_SEED", &seed)
                .env("TESTS_REQUIRE", "fast-machine")
                .run()
                .with_context(|| {
                    format!("to repeat this run: cargo xtask verify tests --seed {seed}")
                })?;
        }
    }
    Ok(())
}

pub(super) fn random_seed() -> u64 {
    RandomState::new().hash_one(()) >> 32
}
