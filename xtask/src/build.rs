//! `cargo xtask build`: the server and its client. Also builds the documentation.

use std::process::{Child, Stdio};

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

const RELEASE_BUILD: &str = "cargo build --release --bin stated --bin statectl";

/// The release build at the lowest priority, which uses the cores that other steps leave idle. Dropping it stops cargo.
///
/// Its result does not matter: [`run`] waits for cargo's lock, builds the rest, and reports any error.
pub(crate) struct Background(Child);

impl Background {
    /// Starts the build. Returns `None` if `nice` is not installed.
    pub(crate) fn start() -> Option<Self> {
        let mut command = CommandLine::parse(&format!("nice -n 19 {RELEASE_BUILD}"))
            .ok()?
            .to_command();
        command.stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().ok().map(Self)
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // Ignore errors: the build has usually ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Builds `stated` and `statectl` in release mode.
///
/// # Errors
/// If the build fails.
pub(crate) fn run() -> Result<()> {
    CommandLine::parse(RELEASE_BUILD)?.run()
}

/// Builds the documentation of all crates.
///
/// # Errors
/// If rustdoc warns.
pub(crate) fn docs() -> Result<()> {
    let metadata = Metadata::read()?;
    let binaries = metadata
        .members()
        .flat_map(|member| member.targets_of("bin"));
    let documented = binaries.filter(|binary| binary.doc);
    // With the examples, cargo chooses the same features of dependencies as for clippy, and reuses their build.
    CommandLine::parse("cargo doc --workspace --all-features --no-deps --lib --examples")?
        .args(documented.flat_map(|binary| ["--bin", &binary.name]))
        .env("RUSTDOCFLAGS", "-D warnings")
        .run()
}
