//! `cargo xtask ci compat` checks that what the documentation of the last release shows still exists, unless the changelog says how to
//! upgrade.
//!
//! Stored data is not checked here: `controlapi/stated/tests/server/released` opens it.

mod last_release;
mod names;
mod programs;
mod upgrading;

use std::fs;

use anyhow::Result;

use crate::workspace::Metadata;
pub(crate) use last_release::{LastRelease, Version};
use upgrading::Upgrading;

const ADVICE: &str = "see \"Compatibility\" in docs/CONTRIBUTING.md";

/// Runs all checks.
///
/// # Errors
/// If the checkout lacks the release, a name has gone, or a program of the release does not compile.
pub(crate) fn run() -> Result<()> {
    let release = LastRelease::read()?;
    release.require_commit()?;
    let (metadata, upgrading) = (Metadata::read()?, Upgrading::read()?);
    let dir = metadata.target_directory.join("compat");
    if dir.exists() {
        fs::remove_dir_all(&dir)?;
    }
    let released = dir.join(format!("{:.7}", release.commit));
    release.unpack(&released)?;
    names::check(&release, &released, &upgrading)?;
    programs::check(&released, &dir.join("programs"), &metadata, &upgrading)
}
