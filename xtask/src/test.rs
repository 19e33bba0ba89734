//! `cargo xtask test` runs the test command shown in the README.
//!
//! If that command were wrong, CI would fail. So the README stays correct.

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::{markdown, workspace};

/// Tests of store-core that compare the engine with a simpler model. The engine's unit tests are separate.
pub(crate) const ENGINE: &str = "--test engine";

/// Runs the test command of the README: unit, integration and doc tests.
///
/// # Errors
/// If the README shows no such command, or a test fails.
pub(crate) fn run() -> Result<()> {
    command()?.run()
}

/// Builds everything that [`run`] needs.
///
/// # Errors
/// If the README shows no test command, or the build fails.
pub(crate) fn build() -> Result<()> {
    command()?.args(["--no-run"]).run()
}

/// Like [`run`], after [`build`]. Names the programs that tests would otherwise ask cargo for, which waits while another cargo compiles.
///
/// # Errors
/// Like [`run`].
pub(crate) fn run_built() -> Result<()> {
    let debug = workspace::Metadata::read()?.target_directory.join("debug");
    let path = |program| debug.join(program).display().to_string();
    command()?
        .env("CARGO_BIN_EXE_stated", path("stated"))
        .env("TESTS_WORKERS", path("examples/workers"))
        .run()
}

fn command() -> Result<CommandLine> {
    CommandLine::parse(markdown::command(&workspace::readme()?, "cargo test")?)
}

/// Runs the engine's tests with the feature `safe-memory`, which replaces the module that uses `unsafe`.
///
/// # Errors
/// If a test fails.
pub(crate) fn run_on_twin() -> Result<()> {
    let line = format!("cargo test --package store-core --features safe-memory --lib {ENGINE}");
    CommandLine::parse(&line)?.run()
}
