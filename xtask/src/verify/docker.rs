//! `cargo xtask verify docker` tests Docker's API with all clients, including those that CI does not install.

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;

/// Runs the tests.
///
/// # Errors
/// If one fails, or a client is missing.
pub(super) fn run() -> Result<()> {
    find_clients()?;
    CommandLine::parse("cargo test --workspace --test server")?
        .program_args(["docker::", "--include-ignored", "--nocapture"])
        .run()
}

/// Checks that the clients are installed.
pub(super) fn find_clients() -> Result<()> {
    find(&[
        (
            "docker --version",
            "conda install -c conda-forge docker-cli",
        ),
        ("python3 -m docker.version", "pip install docker"),
        ("traefik version", "conda install -c conda-forge traefik"),
    ])
}

/// Checks that this user can start Docker Engines in network namespaces.
pub(super) fn find_engine() -> Result<()> {
    ensure!(rustix::process::geteuid().is_root(), "this needs root");
    find(&[
        ("dockerd --version", "apt-get install docker.io"),
        ("busybox true", "apt-get install busybox-static"),
        ("ip -V", "apt-get install iproute2"),
        ("openssl version", "apt-get install openssl"),
    ])
}

/// Runs the first command of each pair. The second installs its program.
pub(super) fn find(programs: &[(&str, &str)]) -> Result<()> {
    for (probe, install) in programs {
        ensure!(
            CommandLine::parse(probe)?.succeeds(),
            "`{probe}` fails; run `{install}`"
        );
    }
    Ok(())
}
