//! `cargo xtask verify package` installs the package and the tarball in a throwaway copy of this machine.
//!
//! The scripts are in `xtask/package`.
//!
//! It boots systemd in an overlay over the root file system, in namespaces of its own, so it installs nothing on the machine. There,
//! `package/checks.sh` installs beside a swarm, moves that swarm, bootstraps a new cluster, restarts and upgrades the manager, gives it
//! `/var/run/docker.sock`, and purges the package.

use std::path::{self, Path};

use anyhow::{Context as _, Result};

use crate::command_line::CommandLine;
use crate::dist;
use crate::workspace::Metadata;

/// Packs the programs in a directory, or else those of a debug build, and runs the checks.
///
/// # Errors
/// If a check fails, or a tool is missing.
pub(super) fn run(programs: Option<&Path>) -> Result<()> {
    let programs = if let Some(programs) = programs {
        path::absolute(programs)?
    } else {
        // With a test among the targets, cargo reuses the build of `cargo test --workspace`.
        CommandLine::parse("cargo build --workspace --test cli --bin stated --bin statectl")?
            .run()?;
        Metadata::read()?.target_directory.join("debug")
    };
    let (tarball, package) = dist::pack(&programs)?;
    let package = package.context("this check needs Debian or Ubuntu, with `dpkg-dev`")?;
    CommandLine::parse("bash xtask/package/run.sh")?
        .paths([package, tarball])
        .run()
}
