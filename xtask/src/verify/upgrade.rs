//! `cargo xtask verify upgrade` takes three managers from the last release to the working tree, and back.

use anyhow::Result;

use super::released;
use crate::command_line::CommandLine;

/// Runs the test.
///
/// # Errors
/// If the checkout lacks the last release, a build fails, or the test does.
pub(super) fn run() -> Result<()> {
    let released = released::server()?.display().to_string();
    // The build of `cargo xtask ci`, which has all assertions.
    CommandLine::parse("cargo test --workspace --test cluster_faults")?
        .env("STATED_RELEASED", released)
        .program_args(["rolling_upgrade::", "--ignored", "--nocapture"])
        .run()
}
