//! `cargo xtask verify loom [MODEL]` runs the loom models: those in `tests/loom.rs` of each crate, and those among the
//! engine's unit tests.
//!
//! A model runs thousands of times, so it and loom are optimized. The models rely on debug assertions.

use std::env;

use anyhow::Result;

use crate::command_line::CommandLine;

/// Maximum number of preemptions per run of a model. Two are enough to find nearly all known bugs; each further one
/// multiplies the time.
const PREEMPTIONS: (&str, &str) = ("LOOM_MAX_PREEMPTIONS", "3");

/// The models among the engine's unit tests. The other unit tests do not work with loom.
const ENGINE: &str = "engine::tests::publication";

/// Returns the commands that run all models, or those whose names contain `only`.
pub(super) fn commands(only: Option<&str>) -> Result<[CommandLine; 3]> {
    let given = env::var(PREEMPTIONS.0).ok();
    let given = given.as_deref();
    Ok([
        command("watch-queue", "--test loom", only, given)?,
        command("store-core", "--test loom", only, given)?,
        command("store-core", "--lib", only.or(Some(ENGINE)), given)?,
    ])
}

/// Checks that all models compile. Nothing else builds them, because they need a flag of the compiler.
pub(crate) fn check() -> Result<()> {
    check_command()?.run()
}

/// Returns the command of [`check`].
pub(crate) fn check_command() -> Result<CommandLine> {
    let line = "cargo check --package watch-queue --package store-core --lib --test loom --profile test --target-dir target/loom";
    Ok(CommandLine::parse(line)?.env("RUSTFLAGS", "--cfg loom"))
}

/// Returns the command. `given` overrides the number of preemptions.
fn command(
    package: &str,
    target: &str,
    only: Option<&str>,
    given: Option<&str>,
) -> Result<CommandLine> {
    let line = format!("cargo test --package {package} {target} --target-dir target/loom");
    Ok(CommandLine::parse(&line)?
        .env("RUSTFLAGS", "--cfg loom")
        .args(
            ["generator", "loom", "store-btree", package]
                .map(|name| format!("--config=profile.dev.package.{name}.opt-level=1")),
        )
        .env(PREEMPTIONS.0, given.unwrap_or(PREEMPTIONS.1))
        .program_args(only))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_can_override_the_number_of_preemptions() {
        let shown = command("store-core", "--lib", None, None)
            .unwrap()
            .to_string();
        assert!(shown.starts_with("RUSTFLAGS='--cfg loom' "), "{shown}");
        assert!(shown.contains("LOOM_MAX_PREEMPTIONS=3 cargo test"));
        let shown = command("store-core", "--lib", Some("close"), Some("5"))
            .unwrap()
            .to_string();
        assert!(shown.contains("LOOM_MAX_PREEMPTIONS=5 cargo test"));
        assert!(shown.ends_with(" -- close"), "{shown}");
    }
}
