//! Programs of the last release. The first use builds one from git, and keeps only the program.

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use serde_json::Value;

use crate::command_line::CommandLine;
use crate::compat::LastRelease;
use crate::workspace::Metadata;

/// Returns its `stated`.
pub(super) fn server() -> Result<PathBuf> {
    program("stated", "build --release --bin stated")
}

/// Returns its tests of the log in `PostgreSQL`, which can act as an instance.
pub(super) fn postgres_tests() -> Result<PathBuf> {
    program(
        "postgres",
        "test --no-run --package store-system-tests --test postgres",
    )
}

/// `cargo_args` build the target with this name.
fn program(name: &str, cargo_args: &str) -> Result<PathBuf> {
    let release = LastRelease::read()?;
    let dir = Metadata::read()?.target_directory.join("released");
    let program = dir.join(format!("{name}-{}-{:.7}", release.version, release.commit));
    if program.is_file() {
        return Ok(program);
    }
    release.require_commit()?;
    let work = dir.join(format!("{:.7}", release.commit));
    let (source, build) = (work.join("source"), work.join("build"));
    release.unpack(&source)?;
    println!("building: {name} of release {}", release.version);
    let messages = CommandLine::parse(&format!(
        "cargo {cargo_args} --locked --message-format=json-render-diagnostics"
    ))?
    .args(["--manifest-path"])
    .paths([source.join("Cargo.toml")])
    .args(["--target-dir"])
    .paths([&build])
    .output()?;
    let executable = messages
        .lines()
        .filter_map(|line| serde_json::from_str::<Value>(line).ok())
        .filter(|message| message["target"]["name"] == name)
        .find_map(|message| message["executable"].as_str().map(PathBuf::from))
        .with_context(|| format!("cargo has built no program `{name}`"))?;
    fs::rename(executable, &program)
        .and_then(|()| fs::remove_dir_all(&work))
        .with_context(|| format!("failed to keep {}", program.display()))?;
    Ok(program)
}
