//! `cargo xtask verify mutations` checks that the simulations detect bugs.
//!
//! It copies the source tree to `target` and inserts one bug at a time, by replacing a piece of code. The simulations must
//! succeed on the unchanged copy, and fail with each bug. Each passed step is recorded, so that `--resume` can skip it.

mod bugs;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use clap::Args;

use self::bugs::{CLUSTER_BUGS, STORE_BUGS, UPDATE_BUGS};
use super::copy::{Edit, copy_tree, write};
use super::simulation::{Seeds, Simulation, with};
use crate::workspace;

/// The seeds with which a simulation must find a bug. A test program does not stop at its first failure, so the first runs are short.
const SEEDS: [Seeds; 4] = [
    Seeds::of(0..1),
    Seeds::of(1..4),
    Seeds::of(4..20),
    Seeds::of(20..100),
];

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

/// Inserts each bug into a copy of the source tree, one at a time.
///
/// # Errors
/// If the simulation misses a bug, or fails without one.
pub(super) fn run(options: &Options) -> Result<()> {
    let copy = workspace::root().join("target/mutations/tree");
    copy_tree(&workspace::root(), &copy)?;
    let mut passed = Passed::open(copy.with_file_name("passed.txt"), options)?;
    let mut missed = Vec::new();
    for (simulation, bugs) in MUTATIONS {
        if !(options.parts.is_empty() || options.parts.contains(&simulation)) {
            continue;
        }
        let unchanged = format!("{simulation:?} without a bug");
        ensure!(
            passed.check(&unchanged, || Ok(failure(simulation, &copy)?
                .inspect(|told| eprintln!("{told}"))
                .is_none()))?,
            "the simulation fails without a mutation"
        );
        for bug in bugs {
            if passed.check(bug.what, || finds(simulation, bug, &copy))? {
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

/// Inserts a bug into the copy, and returns whether the simulation fails with it.
fn finds(simulation: Simulation, bug: &Edit, copy: &Path) -> Result<bool> {
    let file = copy.join(bug.file);
    let whole =
        fs::read_to_string(&file).with_context(|| format!("failed to read {}", file.display()))?;
    write(&file, &bug.apply(&whole)?)?;
    let failure = failure(simulation, copy);
    write(&file, &whole)?;
    Ok(failure?.is_some())
}

/// Runs a simulation in a copy of the source tree. If it fails, returns its messages.
///
/// # Errors
/// If it cannot be built.
fn failure(simulation: Simulation, copy: &Path) -> Result<Option<String>> {
    let manifest = format!("{}/Cargo.toml", workspace::relative(copy));
    let line = simulation
        .command()?
        .args(["--quiet", "--manifest-path", &manifest])
        .env("CARGO_TARGET_DIR", "target/mutations/build")
        // Each bug changes one function.
        .env("CARGO_INCREMENTAL", "1")
        .env("RUSTFLAGS", "-Awarnings");
    line.clone().args(["--no-run"]).run()?;
    for seeds in SEEDS {
        // Otherwise the test harness would capture the output, and two simulations would mix their lines.
        let run = with(line.clone(), seeds).program_args(["--nocapture", "--test-threads=1"]);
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
    fn every_mutation_matches_exactly_once() {
        for mutation in MUTATIONS.iter().flat_map(|(_, bugs)| *bugs) {
            let text = fs::read_to_string(workspace::root().join(mutation.file)).unwrap();
            let mutated = mutation.apply(&text).unwrap();
            assert_ne!(mutated, text, "{}", mutation.what);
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
