//! `cargo xtask ci [STEP]...` runs the checks for every change, or the named ones, and stops at the first failure.
//!
//! Each step has one name: in the output, in the table of times, and as the argument that runs it alone. Many tests wait for timeouts, so
//! a full run lets rustdoc, clippy and the check of the loom models use the idle cores. They write little, so they do not stall the disk of
//! the tests.
//!
//! The step `test` of `ci` runs the README's test command. The step `ignored` runs the tests that are marked `#[ignore]`, except for those
//! that name a `verify` command. If the tests report nothing for ten minutes, the step fails, and names the hung tests.
//!
//! `bench` runs each case of the criterion benchmarks once. `twin` runs the engine's tests without `unsafe` code. `loom` checks that the
//! loom models compile. `packages` uses the crates from outside the workspace, and fails if the generic code in a user's crate has grown by
//! a tenth. Three steps need builds of their own, so they run only by name, in `release` and nightly:
//!
//! - `comparisons` lints the workspace `store-core/bench`. So does `clippy` if that has changed since the last release.
//! - `build` makes the release build.
//! - `smoke` follows the README's install lines outside the checkout. With `SMOKE_CARGO_INSTALL=1`, `smoke` uses `cargo install` in place
//!   of that build.

use std::time::{Duration, Instant};

use anyhow::{Result, anyhow};

use crate::command_line::CommandLine;
use crate::compat::LastRelease;
use crate::test::STORE_CORE;
use crate::workspace::Metadata;
use crate::{
    background, bench, book, build, codegen, compat, dead_links, deny, examples, packages, smoke,
    test, tidy, verify,
};

/// One check.
struct Step {
    name: &'static str,
    run: fn() -> Result<()>,
}

/// The steps that a full run leaves to `release` and the nightly job. Each needs a large build of its own.
const BEFORE_RELEASE: [&str; 3] = ["comparisons", "build", "smoke"];

const STEPS: &[Step] = &[
    Step {
        name: "fmt",
        run: || {
            CommandLine::parse("cargo fmt --all --check")?.run()?;
            CommandLine::parse(&format!("cargo fmt --check {}", bench::STORE_BENCH))?.run()
        },
    },
    Step {
        name: "test",
        run: test::run,
    },
    Step {
        name: "doc",
        run: || build::docs().and_then(|()| dead_links::check()),
    },
    Step {
        name: "ignored",
        run: test::run_ignored,
    },
    Step {
        name: "clippy",
        run: || lints()?.iter().try_for_each(CommandLine::run),
    },
    Step {
        name: "twin",
        run: test::run_on_twin,
    },
    Step {
        name: "loom",
        run: verify::loom::check,
    },
    Step {
        name: "examples",
        run: examples::run,
    },
    Step {
        name: "bench",
        run: bench::run_once,
    },
    Step {
        name: "packages",
        run: packages::run,
    },
    Step {
        name: "compat",
        run: compat::run,
    },
    Step {
        name: "codegen",
        run: || codegen::run(true),
    },
    Step {
        name: "tidy",
        run: tidy::run,
    },
    Step {
        name: "book",
        run: book::run,
    },
    Step {
        name: "deny",
        run: deny::run,
    },
    Step {
        name: "comparisons",
        run: || lint_of_comparisons()?.run(),
    },
    Step {
        name: "build",
        run: || build::run(&[]),
    },
    Step {
        name: "smoke",
        run: smoke::run,
    },
];

/// A full run takes these in place of the [`STEPS`] of the same names. Each builds for later steps.
///
/// The documentation is first, because it also checks the dependencies for clippy. That gives both kinds of tests a similar share.
const OVERLAPPING: &[Step] = &[
    Step {
        name: "test",
        run: || background::beside(&test::built()?, &[build::docs_command()?]),
    },
    Step {
        name: "ignored",
        run: || {
            let mut builds = lints()?;
            builds.push(verify::loom::check_command()?);
            background::beside(&test::ignored()?, &builds)
        },
    },
];

/// Returns the commands that run clippy on all code. The comparisons are left out while they are as the last release has linted them.
fn lints() -> Result<Vec<CommandLine>> {
    let clippy =
        |options: &str| CommandLine::parse(&format!("cargo clippy {options} -- -D warnings"));
    let mut commands = vec![
        clippy("--workspace --all-features --all-targets")?,
        // `--all-features` replaces the engine's module that uses `unsafe` with its safe twin, so run without it too.
        clippy("-p store-core -p store-btree --lib")?,
        clippy(&format!("{STORE_CORE} --lib --profile test"))?,
    ];
    // Each release raises the versions in the lock files.
    let sources = ["store-core/bench", "clippy.toml", ":!*Cargo.lock"];
    let diff = format!("git diff --quiet {} --", LastRelease::read()?.commit);
    if !CommandLine::parse(&diff)?.args(sources).succeeds() {
        commands.push(lint_of_comparisons()?);
    }
    Ok(commands)
}

fn lint_of_comparisons() -> Result<CommandLine> {
    let target = Metadata::read()?.target_directory;
    let clippy = bench::store_bench("clippy --all-targets --all-features", &target)?;
    Ok(clippy.program_args(["-D", "warnings"]))
}

/// Returns the names of all steps, in order.
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    STEPS.iter().map(|step| step.name)
}

/// Runs the steps named in `only`, or those for every change, and prints how long each took.
///
/// # Errors
/// If a step fails. The error shows the command that runs only this step.
pub(crate) fn run(only: &[String]) -> Result<()> {
    let (times, outcome) = if only.is_empty() {
        run_steps(full_run())
    } else {
        run_steps(
            STEPS
                .iter()
                .filter(|step| only.iter().any(|name| name == step.name)),
        )
    };
    println!("\n==> times");
    for (name, took) in &times {
        println!("{name:<10}{:>8.1} s", took.as_secs_f64());
    }
    let total: Duration = times.iter().map(|(_, took)| *took).sum();
    println!("{:<10}{:>8.1} s", "total", total.as_secs_f64());
    outcome
}

/// Runs the steps that a full run leaves out.
pub(crate) fn run_before_release() -> Result<()> {
    run(&BEFORE_RELEASE.map(str::to_owned))
}

/// Returns the steps of a full run.
fn full_run() -> impl Iterator<Item = &'static Step> {
    let steps = STEPS
        .iter()
        .filter(|step| !BEFORE_RELEASE.contains(&step.name));
    steps.map(|step| {
        let overlapping = OVERLAPPING.iter().find(|other| other.name == step.name);
        overlapping.unwrap_or(step)
    })
}

/// Runs `steps` up to the first failure. Returns how long each took and how it ended.
fn run_steps<'a>(
    steps: impl Iterator<Item = &'a Step>,
) -> (Vec<(&'static str, Duration)>, Result<()>) {
    let mut times = Vec::new();
    for step in steps {
        println!("\n==> {}", step.name);
        let start = Instant::now();
        let outcome = (step.run)();
        times.push((step.name, start.elapsed()));
        if let Err(error) = outcome {
            let name = step.name;
            let failed = anyhow!(
                "step `{name}` failed: {error:#}\n    to run only this step: cargo xtask ci {name}"
            );
            return (times, Err(failed));
        }
    }
    (times, Ok(()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use anyhow::bail;

    use super::*;

    #[test]
    fn a_failure_stops_the_run_and_shows_how_to_repeat_the_step() {
        let steps = [
            Step {
                name: "good",
                run: || Ok(()),
            },
            Step {
                name: "bad",
                run: || bail!("it broke"),
            },
            Step {
                name: "never",
                run: || unreachable!("a step after a failure"),
            },
        ];
        let (times, outcome) = run_steps(steps.iter());
        let names: Vec<_> = times.iter().map(|(name, _)| *name).collect();
        assert_eq!(names, ["good", "bad"]);
        assert_eq!(
            outcome.unwrap_err().to_string(),
            "step `bad` failed: it broke\n    to run only this step: cargo xtask ci bad"
        );
    }

    #[test]
    fn every_step_has_its_own_name() {
        let distinct: BTreeSet<_> = names().collect();
        assert_eq!(distinct.len(), STEPS.len());
        assert!(BEFORE_RELEASE.iter().all(|name| distinct.contains(name)));
        assert!(OVERLAPPING.iter().all(|step| distinct.contains(step.name)));
    }
}
