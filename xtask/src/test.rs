//! `cargo xtask test` runs the test command shown in the README, and `cargo xtask ci ignored` the tests that it leaves out.
//!
//! If that command were wrong, CI would fail. So the README stays correct.

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::{markdown, watchdog, workspace};

/// Tests of store-core that compare the engine with a simpler model. The engine's unit tests are separate.
pub(crate) const ENGINE: &str = "--test engine";

/// With `--lib`, selects only `store-core` and `store-btree`, because the other two packages have no library. They make cargo choose the
/// same features of dependencies as for the whole workspace, so that it reuses their build.
pub(crate) const STORE_CORE: &str =
    "-p store-core -p store-btree -p store-system-tests -p xtask --features tokio/test-util";

/// The modules whose ignored tests need real Docker Engines, further clients or much time. Each has a command of `verify`.
const ONLY_IN_VERIFY: [&str; 8] = [
    "docker::other_clients::",
    "engines::",
    "large_restore::full_size::",
    "machines::",
    "operator_example::full_size::",
    "slow_limits::",
    "takeover::",
    "rolling_upgrade::",
];

/// Whether `TESTS_REQUIRE` makes it a failure that this program is missing.
pub(crate) fn is_required(program: &str) -> bool {
    let required = std::env::var("TESTS_REQUIRE").unwrap_or_default();
    required.split(',').any(|it| it == program || it == "all")
}

/// Runs the test command of the README: unit, integration and doc tests.
///
/// # Errors
/// If the README shows no such command, or a test fails.
pub(crate) fn run() -> Result<()> {
    watchdog::run(&built()?)
}

/// Runs the tests that are marked `#[ignore]`, except for [`ONLY_IN_VERIFY`].
///
/// # Errors
/// Like [`run`].
pub(crate) fn run_ignored() -> Result<()> {
    watchdog::run(&ignored()?)
}

/// Returns the test command of the README.
pub(crate) fn command() -> Result<CommandLine> {
    CommandLine::parse(markdown::command(&workspace::readme()?, "cargo test")?)
}

/// Builds the tests, and returns the test command of the README.
pub(crate) fn built() -> Result<CommandLine> {
    command()?.args(["--no-run"]).run()?;
    // The test of the tutorial would otherwise ask cargo for this program, and wait for a build beside them.
    let debug = workspace::Metadata::read()?.target_directory.join("debug");
    let workers = debug.join("examples/workers").display().to_string();
    Ok(command()?.env("TESTS_WORKERS", workers))
}

/// Builds the tests, and returns the command of [`run_ignored`].
pub(crate) fn ignored() -> Result<CommandLine> {
    // Without `--tests`, the examples that the documentation marks as `ignore` would run, too.
    let ignored = built()?.args(["--tests"]).program_args(["--ignored"]);
    let list = ignored
        .clone()
        .args(["--list", "--format=terse"])
        .output()?;
    // `--skip` alone matches any part of a name.
    let skipped = only_in_verify(&list).flat_map(|test| ["--skip", test]);
    Ok(ignored.args(["--exact"]).args(skipped))
}

/// Returns the tests of [`ONLY_IN_VERIFY`] in a list that the test harness has printed.
fn only_in_verify(list: &str) -> impl Iterator<Item = &str> {
    let tests = list.lines().filter_map(|line| line.strip_suffix(": test"));
    tests.filter(|test| ONLY_IN_VERIFY.iter().any(|module| test.starts_with(module)))
}

/// Runs the engine's tests with the feature `safe-memory`, which replaces the module that uses `unsafe`.
///
/// # Errors
/// If a test fails.
pub(crate) fn run_on_twin() -> Result<()> {
    let line = format!("cargo test {STORE_CORE} --features store-core/safe-memory --lib {ENGINE}");
    let tests = CommandLine::parse(&line)?;
    watchdog::run(&tests.program_args(["--include-ignored"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_modules_are_left_to_verify() {
        let list =
            "machines::moved: test\nsick_machines::moved: test\ndocker::stacks::twice: test\n";
        assert_eq!(
            only_in_verify(list).collect::<Vec<_>>(),
            ["machines::moved"]
        );
    }
}
