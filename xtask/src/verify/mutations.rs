//! `cargo xtask verify mutations` checks that the simulations detect bugs.
//!
//! It copies the source tree to `target`, and inserts all bugs, each behind a switch. So one build serves all bugs. The simulations must
//! succeed with no switch on, and fail with each. Each passed step is recorded, so that `--resume` can skip it.

mod bugs;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail, ensure};
use clap::Args;

use self::bugs::{CLUSTER_BUGS, STORE_BUGS, UPDATE_BUGS};
use super::copy::{Edit, copy_tree, write};
use super::simulation::{Seeds, Simulation, with};
use crate::command_line::CommandLine;
use crate::workspace;

/// The seeds with which a simulation must find a bug. A test program does not stop at its first failure, so the first runs are short.
const SEEDS: [Seeds; 4] = [
    Seeds::of(0..1),
    Seeds::of(1..4),
    Seeds::of(4..20),
    Seeds::of(20..100),
];

/// The environment variable that names the bug to switch on.
const SWITCH: &str = "MUTATION";

/// A simulation prints a line that begins like this when it fails.
const FAILURE: &str = "the simulation failed";

/// The bugs to insert, and the simulations that must detect them.
const MUTATIONS: [(Simulation, &[Edit]); 3] = [
    (Simulation::Stores, STORE_BUGS),
    (Simulation::Cluster, CLUSTER_BUGS),
    (Simulation::Updates, UPDATE_BUGS),
];

#[derive(Args)]
pub(crate) struct Options {
    /// The simulations to check. Default: all.
    #[arg(value_name = "PART", value_enum)]
    parts: Vec<Simulation>,
    /// Skip the steps that have passed since the last run without this flag.
    #[arg(long)]
    resume: bool,
}

/// The steps that have passed, one on each line of a file.
struct Passed {
    file: PathBuf,
    text: String,
}

impl Passed {
    fn open(file: PathBuf, options: &Options) -> Result<Self> {
        if !(options.resume && file.exists()) {
            write(&file, "")?;
        }
        let text = fs::read_to_string(&file)
            .with_context(|| format!("failed to read {}", file.display()))?;
        Ok(Self { file, text })
    }

    /// Runs a step unless it has passed before, and returns whether it passes.
    fn check(&mut self, step: &str, run: impl FnOnce() -> Result<bool>) -> Result<bool> {
        if self.text.lines().any(|line| line == step) {
            return Ok(true);
        }
        let passes = run()?;
        if passes {
            self.text.extend([step, "\n"]);
            write(&self.file, &self.text)?;
        }
        Ok(passes)
    }
}

/// Switches on each bug in a copy of the source tree, one at a time.
///
/// # Errors
/// If the simulation misses a bug, or fails without one.
pub(super) fn run(options: &Options) -> Result<()> {
    let copy = workspace::root().join("target/mutations/tree");
    copy_tree(&workspace::root(), &copy, &mutated_files(&copy)?)?;
    let mut passed = Passed::open(copy.with_file_name("passed.txt"), options)?;
    let mut missed = Vec::new();
    for (simulation, bugs) in MUTATIONS {
        if !(options.parts.is_empty() || options.parts.contains(&simulation)) {
            continue;
        }
        let command = build(simulation, &copy)?;
        passed.check(
            &format!("{simulation:?} without a bug"),
            || match failure(&command)? {
                Some(told) => bail!("the simulation fails without a mutation:\n{told}"),
                None => Ok(true),
            },
        )?;
        for bug in bugs {
            let command = command.clone().env(SWITCH, bug.what);
            if passed.check(bug.what, || Ok(failure(&command)?.is_some()))? {
                println!("found:      {}", bug.what);
            } else {
                println!("NOT FOUND:  {}", bug.what);
                missed.push(bug.what);
            }
        }
    }
    ensure!(
        missed.is_empty(),
        "the simulations do not detect: {}",
        missed.join("; ")
    );
    Ok(())
}

/// Returns the files of the copy that contain bugs, with their texts.
fn mutated_files(copy: &Path) -> Result<BTreeMap<PathBuf, String>> {
    let mut files = BTreeMap::new();
    for bug in MUTATIONS.iter().flat_map(|(_, bugs)| *bugs) {
        let text = match files.remove(&copy.join(bug.file)) {
            Some(text) => text,
            None => fs::read_to_string(workspace::root().join(bug.file))
                .with_context(|| format!("failed to read {}", bug.file))?,
        };
        let is_on = format!(
            "({{ static ON: std::sync::LazyLock<bool> = \
             std::sync::LazyLock::new(|| std::env::var({SWITCH:?}).is_ok_and(|bug| bug == {:?})); *ON }})",
            bug.what
        );
        let switched = bug.replacement.replace("BUG", &is_on);
        let text = bug.apply(&text)?.replace(bug.replacement, &switched);
        files.insert(copy.join(bug.file), text);
    }
    Ok(files)
}

/// Builds a simulation in the copy, and returns the command that runs it.
fn build(simulation: Simulation, copy: &Path) -> Result<CommandLine> {
    let manifest = format!("{}/Cargo.toml", workspace::relative(copy));
    let command = simulation
        .command()?
        .args(["--quiet", "--manifest-path", &manifest])
        .env("CARGO_TARGET_DIR", "target/mutations/build")
        .env("RUSTFLAGS", "-Awarnings");
    command.clone().args(["--no-run"]).run()?;
    Ok(command)
}

/// Runs a simulation. If it fails, returns its messages.
fn failure(command: &CommandLine) -> Result<Option<String>> {
    for seeds in SEEDS {
        // Otherwise the test harness would capture the output, and two simulations would mix their lines.
        let run = with(command.clone(), seeds).program_args(["--nocapture", "--test-threads=1"]);
        let output = run
            .to_command()
            .output()
            .with_context(|| format!("failed to start `{run}`"))?;
        if !output.status.success() {
            let told = String::from_utf8_lossy(&output.stderr);
            ensure!(
                told.lines().any(|line| line.starts_with(FAILURE)),
                "the simulation failed for another reason:\n{told}"
            );
            return Ok(Some(told.into_owned()));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_matches_exactly_once_and_has_a_switch() {
        let files = mutated_files(Path::new("")).unwrap();
        for bug in MUTATIONS.iter().flat_map(|(_, bugs)| *bugs) {
            let switch = format!("bug == {:?}", bug.what);
            let switches = files[Path::new(bug.file)].matches(&switch).count();
            assert_eq!(switches, 1, "{}", bug.what);
        }
    }

    #[test]
    fn only_a_resumed_run_skips_the_steps_that_have_passed() {
        let dir = tempfile::tempdir().unwrap();
        let open = |resume| {
            let parts = Vec::new();
            Passed::open(dir.path().join("passed"), &Options { parts, resume }).unwrap()
        };
        let mut first = open(true);
        assert!(first.check("found", || Ok(true)).unwrap());
        assert!(!first.check("missed", || Ok(false)).unwrap());
        let is_skipped = |resume, step| open(resume).check(step, || Ok(false)).unwrap();
        assert!(is_skipped(true, "found"));
        assert!(!is_skipped(true, "missed"));
        assert!(!is_skipped(false, "found"));
    }
}
