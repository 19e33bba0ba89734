//! `cargo xtask build`: the server and its client. Also builds the documentation.

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// Builds `stated` and `statectl` in release mode.
///
/// # Errors
/// If the build fails.
pub(crate) fn run() -> Result<()> {
    command()?.run()
}

/// Returns the command of [`run`].
pub(crate) fn command() -> Result<CommandLine> {
    CommandLine::parse("cargo build --release --bin stated --bin statectl")
}

/// Builds the documentation of all crates.
///
/// # Errors
/// If rustdoc warns.
pub(crate) fn docs() -> Result<()> {
    docs_command()?.run()
}

/// Returns the command of [`docs`].
pub(crate) fn docs_command() -> Result<CommandLine> {
    let metadata = Metadata::read()?;
    let binaries = metadata
        .members()
        .flat_map(|member| member.targets_of("bin"));
    let documented = binaries.filter(|binary| binary.doc);
    // With the examples, cargo chooses the same features of dependencies as for clippy, and reuses their build.
    let doc =
        CommandLine::parse("cargo doc --workspace --all-features --no-deps --lib --examples")?;
    Ok(doc
        .args(documented.flat_map(|binary| ["--bin", &binary.name]))
        .env("RUSTDOCFLAGS", "-D warnings"))
}
