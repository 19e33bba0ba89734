//! `cargo xtask ci compat` checks that everything the last release offers still exists, unless the changelog says how to upgrade.
//!
//! It compiles the examples of the release, and compares today's interfaces with the lists in `xtask/released`. Additions
//! pass. Stored data is not checked here: `controlapi/tests/server/released` opens it.

mod api;
mod commands;
mod facts;
mod last_release;
mod output;
mod programs;
mod protocol;
mod upgrading;

use std::fs;
use std::path::PathBuf;

use anyhow::{Context as _, Result, ensure};

use crate::command_line::CommandLine;
use crate::workspace::{self, Metadata};
use facts::Facts;
pub(crate) use last_release::{LastRelease, Version};
use upgrading::Upgrading;

/// Runs all checks.
///
/// # Errors
/// If the checkout lacks the release, a recorded fact no longer holds, or an example of the release does not compile.
pub(crate) fn run() -> Result<()> {
    let release = LastRelease::read()?;
    release.require_commit()?;
    let metadata = Metadata::read()?;
    let upgrading = Upgrading::read()?;
    let mut broken = 0;
    for (name, current) in collect(&metadata)? {
        let text = fs::read_to_string(list(name));
        let recorded =
            Facts::parse(&text.with_context(|| format!("failed to read the list `{name}`"))?);
        let missing = recorded.missing_in(&current, &upgrading);
        println!(
            "{name}: {} facts, {} broken",
            recorded.count(),
            missing.len()
        );
        for line in &missing {
            println!("    {line}");
        }
        broken += missing.len();
    }
    programs::check(&release, &metadata, &upgrading)?;
    ensure!(
        broken == 0,
        "{broken} facts of release {} no longer hold; see \"Compatibility\" in docs/CONTRIBUTING.md",
        release.version
    );
    Ok(())
}

/// Replaces the recorded lists with the facts of the working tree.
///
/// # Errors
/// If a build fails, or a list cannot be written.
pub(crate) fn record() -> Result<()> {
    for (name, facts) in collect(&Metadata::read()?)? {
        fs::write(list(name), facts.to_string())?;
        println!("{name}: {} facts", facts.count());
    }
    Ok(())
}

/// Returns today's facts, by the name of their list.
fn collect(metadata: &Metadata) -> Result<[(&'static str, Facts); 4]> {
    // With the examples, cargo chooses the same features as for the tests, and reuses their build.
    CommandLine::parse("cargo build --workspace --examples --bin stated --bin statectl")?.run()?;
    let binaries = metadata.target_directory.join("debug");
    Ok([
        ("commands", commands::facts(&binaries)?),
        ("output", output::facts(&binaries)?),
        ("protocol", protocol::facts()?),
        ("api", api::facts(metadata)?),
    ])
}

fn list(name: &str) -> PathBuf {
    workspace::root().join(format!("xtask/released/{name}.txt"))
}
