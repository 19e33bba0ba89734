//! `cargo xtask verify docker` tests Docker's API with all clients, including those that CI does not install.

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;

/// Runs the tests.
///
/// # Errors
/// If one fails, or a client is missing.
pub(super) fn run() -> Result<()> {
    for (probe, install) in [
        (
            "docker --version",
            "conda install -c conda-forge docker-cli",
        ),
        ("python3 -m docker.version", "pip install docker"),
        ("traefik version", "conda install -c conda-forge traefik"),
    ] {
        ensure!(
            CommandLine::parse(probe)?.succeeds(),
            "`{probe}` fails; run `{install}`"
        );
    }
    CommandLine::parse("cargo test --workspace --test server")?
        .program_args(["docker::", "--include-ignored", "--nocapture"])
        .run()
}
