//! `cargo xtask verify minimum-versions` checks the libraries with the oldest dependencies that their manifests allow.
//!
//! It uses a project outside the workspace, as a user with an old lock file does. So the dependencies of our tests raise no version.

use anyhow::Result;

use super::copy::write;
use crate::command_line::CommandLine;
use crate::workspace::root;

/// Where the project is, relative to the root.
const PROJECT: &str = "target/minimum-versions";

const MANIFEST: &str = r#"
[package]
name = "minimum-versions"
edition = "2024"

[lib]
path = "lib.rs"

[workspace]

[dependencies]
controlapi = { path = "../../controlapi" }

[dependencies.statehouse]
path = "../../store-core/statehouse"
features = ["chrono", "cli", "inspect", "ipnet", "jiff", "postgres", "raft", "time", "uuid"]
"#;

/// Resolves the oldest versions, and checks the project.
///
/// # Errors
/// If a crate does not compile.
pub(super) fn run() -> Result<()> {
    let project = root().join(PROJECT);
    std::fs::create_dir_all(&project)?;
    write(&project.join("Cargo.toml"), MANIFEST)?;
    write(&project.join("lib.rs"), "")?;
    let manifest = format!("--manifest-path {PROJECT}/Cargo.toml");
    // Only the resolution needs an unstable flag. The check must use the stable compiler, as users do.
    CommandLine::parse(&format!(
        "cargo generate-lockfile --quiet -Z minimal-versions {manifest}"
    ))?
    .env("RUSTC_BOOTSTRAP", "1")
    .run()?;
    CommandLine::parse(&format!("cargo check --locked --keep-going {manifest}"))?.run()
}
