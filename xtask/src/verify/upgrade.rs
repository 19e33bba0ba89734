//! `cargo xtask verify upgrade` takes three managers from the last release to the working tree, and back.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};

use crate::command_line::CommandLine;
use crate::compat::LastRelease;
use crate::workspace::Metadata;

/// Runs the test.
///
/// # Errors
/// If the checkout lacks the last release, a build fails, or the test does.
pub(super) fn run() -> Result<()> {
    let released = released_server()?.display().to_string();
    // The build of `cargo xtask ci`, which has all assertions.
    CommandLine::parse("cargo test --workspace --test cluster_faults")?
        .env("STATED_RELEASED", released)
        .program_args(["rolling_upgrade::", "--ignored", "--nocapture"])
        .run()
}

/// Returns the `stated` of the last release. The first call builds it from git, and keeps only the program.
fn released_server() -> Result<PathBuf> {
    let release = LastRelease::read()?;
    let dir = Metadata::read()?.target_directory.join("released");
    let program = dir.join(format!("stated-{}-{:.7}", release.version, release.commit));
    if program.is_file() {
        return Ok(program);
    }
    release.require_commit()?;
    let work = dir.join(format!("{:.7}", release.commit));
    let (source, build) = (work.join("source"), work.join("build"));
    release.unpack(&source)?;
    CommandLine::parse("cargo build --release --locked --bin stated")?
        .args(["--manifest-path"])
        .paths([source.join("Cargo.toml")])
        .args(["--target-dir"])
        .paths([&build])
        .run()?;
    fs::rename(build.join("release/stated"), &program)
        .and_then(|()| fs::remove_dir_all(&work))
        .with_context(|| format!("failed to keep {}", program.display()))?;
    Ok(program)
}
