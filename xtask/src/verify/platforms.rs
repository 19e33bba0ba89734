//! `cargo xtask verify platforms` runs `cargo check` for the other systems that the README names, with warnings as errors.
//!
//! It links nothing and runs nothing, so it needs only the standard library of each target.

use std::path::Path;

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;
use crate::workspace::{self, Metadata};

/// A system other than Linux.
struct Platform {
    name: &'static str,
    target: &'static str,
    /// The arguments of each `cargo check`.
    checks: &'static [&'static [&'static str]],
}

/// The five layers and the orchestrator. With an example among them, cargo would enable the features that their tests need.
const LAYERS: &str = "--lib -p watch-queue -p proposer -p proposer-journal -p store-core -p store-objects -p controlapi -p orchestrator";

const PLATFORMS: &[Platform] = &[
    Platform {
        name: "Windows",
        target: "x86_64-pc-windows-msvc",
        checks: &[
            &[LAYERS],
            &[LAYERS, "--all-features"],
            &["-p controlapi --example cluster_store"],
            &["-p controlapi-demo"],
        ],
    },
    Platform {
        name: "macOS",
        target: "aarch64-apple-darwin",
        checks: &[&["--workspace --all-targets"]],
    },
];

/// What became of the checks of one platform.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Passed,
    Failed,
    NotInstalled,
}

/// Checks each platform whose target is installed, and prints a line for every platform.
///
/// # Errors
/// If a check fails, or no target is installed.
pub(super) fn run() -> Result<()> {
    let directory = Metadata::read()?.target_directory.join("platforms");
    let mut outcomes = Vec::new();
    for platform in PLATFORMS {
        outcomes.push(platform.check(&directory)?);
    }
    for (platform, outcome) in PLATFORMS.iter().zip(&outcomes) {
        println!("{}", platform.report(*outcome));
    }
    conclude(&outcomes)
}

impl Platform {
    fn check(&self, directory: &Path) -> Result<Outcome> {
        if !self.is_installed()? {
            return Ok(Outcome::NotInstalled);
        }
        for arguments in self.checks {
            if let Err(error) = self.command(arguments, directory)?.run() {
                eprintln!("{error:#}");
                return Ok(Outcome::Failed);
            }
        }
        Ok(Outcome::Passed)
    }

    /// Asks the compiler and not `rustup`, because a toolchain may come from elsewhere.
    fn is_installed(&self) -> Result<bool> {
        let ask = CommandLine::parse("rustc --print target-libdir --target")?.args([self.target]);
        Ok(Path::new(ask.output()?.trim()).is_dir())
    }

    fn command(&self, arguments: &[&str], directory: &Path) -> Result<CommandLine> {
        let line = format!("cargo check {} --keep-going", arguments.join(" "));
        let archiver = workspace::root().join("xtask/src/verify/empty_archive.sh");
        Ok(CommandLine::parse(&line)?
            .args(["--target", self.target, "--target-dir"])
            .paths([directory])
            .env("RUSTFLAGS", "-D warnings")
            // Some build scripts compile C, which needs the headers of the other system. A check never reads the result.
            .env("TARGET_CC", "true")
            .env("TARGET_AR", archiver.display().to_string()))
    }

    fn report(&self, outcome: Outcome) -> String {
        let Self { name, target, .. } = self;
        match outcome {
            Outcome::Passed => format!("{name} ({target}): passed `cargo check`"),
            Outcome::Failed => format!("{name} ({target}): FAILED; the errors are above"),
            Outcome::NotInstalled => {
                format!("{name} ({target}): NOT CHECKED; run `rustup target add {target}`")
            }
        }
    }
}

fn conclude(outcomes: &[Outcome]) -> Result<()> {
    ensure!(
        !outcomes.contains(&Outcome::Failed),
        "the code has errors or warnings for another system"
    );
    ensure!(
        outcomes.contains(&Outcome::Passed),
        "nothing was checked, because none of the targets is installed"
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::Outcome::{Failed, NotInstalled, Passed};
    use super::*;

    #[test]
    fn a_run_passes_if_it_has_checked_a_platform_and_none_has_failed() {
        for (outcomes, passes) in [
            ([Passed, Passed], true),
            ([NotInstalled, Passed], true),
            ([Passed, Failed], false),
            ([NotInstalled, NotInstalled], false),
        ] {
            assert_eq!(conclude(&outcomes).is_ok(), passes);
        }
    }

    #[test]
    fn a_missing_target_is_reported_with_the_command_that_installs_it() {
        assert_eq!(
            PLATFORMS[1].report(NotInstalled),
            "macOS (aarch64-apple-darwin): NOT CHECKED; run `rustup target add aarch64-apple-darwin`"
        );
    }
}
