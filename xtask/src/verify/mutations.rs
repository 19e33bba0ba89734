//! `cargo xtask verify mutations` checks that the simulations detect bugs.
//!
//! It copies the source tree to `target`, and inserts all bugs, each behind a switch. So one build serves all bugs. A bug is found
//! if seeds fail with its switch on, and pass with no switch on. Each passed step is recorded, so that `--resume` can skip it.

mod bugs;
mod evolution;
mod fence;
mod flushes;
mod rig;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use clap::{Args, ValueEnum};

use self::bugs::{CLUSTER_BUGS, STORE_BUGS, TEST_BUGS, UPDATE_BUGS};
use super::checks::{self, Check, Unit};
use super::copy::{Edit, copy_tree, write};
use super::logged::{End, Run};
use crate::workspace;

/// The seeds with which a simulation must find a bug. A test program does not stop at its first failure, so the first runs are short.
const SEEDS: [Range<u64>; 8] = [0..1, 1..2, 2..4, 4..8, 8..16, 16..32, 32..64, 64..100];

/// The environment variable that names the bug to switch on.
const SWITCH: &str = "MUTATION";

/// The bugs to insert, and the simulations that must detect them.
const MUTATIONS: [(Simulation, &[Edit], MakeCheck); 9] = [
    (Simulation::Stores, STORE_BUGS, checks::stores),
    (Simulation::Cluster, CLUSTER_BUGS, checks::cluster),
    (Simulation::Updates, UPDATE_BUGS, || {
        // The other test of `overlaps` has no seed, so its failure would end the run.
        checks::updates(
            "simulation::endings simulation::global_updates simulation::healthy simulation::overlaps::a_successor_waits simulation::stories",
        )
    }),
    (Simulation::Evolution, evolution::BUGS, || {
        checks::evolution("on_a_journal")
    }),
    (Simulation::Evolution, evolution::CLUSTER_BUGS, || {
        checks::evolution("on_three_members")
    }),
    (
        Simulation::Evolution,
        evolution::STORY_BUGS,
        checks::evolution_stories,
    ),
    (Simulation::Tests, TEST_BUGS, checks::single_tests),
    (Simulation::Postgres, fence::BUGS, checks::postgres_cases),
    (Simulation::Rig, rig::BUGS, || {
        Ok(checks::rig("rig", "on_a_journal")?.env("RIG_FAULTS", rig::FAULTS))
    }),
];

type MakeCheck = fn() -> Result<Check>;

/// An environment variable, and the value that switches a bug on.
#[derive(Clone, Copy)]
struct Switch<'a>(&'static str, &'a str);

/// What to simulate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Simulation {
    /// Stores on a simulated log.
    Stores,
    /// Members of a cluster with stores, on simulated machines.
    Cluster,
    /// Rolling updates in the control loops.
    Updates,
    /// Rollouts and rollbacks of changed tables.
    Evolution,
    /// Single tests of streams, watches and new members.
    Tests,
    /// The fence of the log in `PostgreSQL`, and its rules for servers, progress, health, the repair and halts.
    Postgres,
    /// A whole service under faults.
    Rig,
    /// Power losses, without one flush at a time.
    Flushes,
}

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
    fn check(&mut self, step: &str, run: impl FnOnce(&mut Self) -> Result<bool>) -> Result<bool> {
        if self.text.lines().any(|line| line == step) {
            return Ok(true);
        }
        let passes = run(self)?;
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
    let is_wanted = |part| options.parts.is_empty() || options.parts.contains(&part);
    for (_, bugs, check) in MUTATIONS.into_iter().filter(|(part, ..)| is_wanted(*part)) {
        let check = build(check()?, &copy)?;
        for bug in bugs {
            if !finds(&check, Switch(SWITCH, bug.what), &mut passed)? {
                missed.push(bug.what.to_owned());
            }
        }
    }
    if is_wanted(Simulation::Flushes) {
        missed.extend(flushes::missed(&mut passed)?);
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
    for bug in MUTATIONS.iter().flat_map(|(_, bugs, _)| *bugs) {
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

/// Builds a simulation in the copy, and returns it.
fn build(check: Check, copy: &Path) -> Result<Check> {
    let mut check = check
        .env("CARGO_TARGET_DIR", "target/mutations/build")
        .env("CARGO_BUILD_WARNINGS", "allow");
    let manifest = format!("{}/Cargo.toml", workspace::relative(copy));
    for command in &mut check.commands {
        *command = command
            .clone()
            .cargo_args(["--quiet", "--manifest-path", &manifest]);
        command.clone().cargo_args(["--no-run"]).run()?;
    }
    Ok(check)
}

/// Prints and returns whether a simulation finds a bug.
fn finds(check: &Check, bug: Switch<'_>, passed: &mut Passed) -> Result<bool> {
    let is_found = passed.check(bug.1, |passed| fails_because_of(check, bug, passed))?;
    println!(
        "{:12}{}",
        if is_found { "found:" } else { "NOT FOUND:" },
        bug.1
    );
    Ok(is_found)
}

fn fails_because_of(check: &Check, bug: Switch<'_>, passed: &mut Passed) -> Result<bool> {
    let log = passed.file.with_file_name("last.log");
    for seeds in SEEDS {
        if fails(check, bug, &seeds, &log)? {
            let step = format!("{} without a bug, seeds {seeds:?}", check.commands[0]);
            let is_sound = passed.check(&step, |_| {
                Ok(!fails(check, Switch(bug.0, ""), &seeds, &log)?)
            })?;
            ensure!(
                is_sound,
                "the simulation fails without a mutation; see {}",
                log.display()
            );
            return Ok(true);
        }
    }
    Ok(false)
}

/// Runs a simulation with a bug, and returns whether a seed fails.
fn fails(check: &Check, bug: Switch<'_>, seeds: &Range<u64>, log: &Path) -> Result<bool> {
    for command in check.with(seeds) {
        let run = Run::of(&command.env(bug.0, bug.1), log, Duration::from_hours(1))?;
        match (run.end, run.replay()) {
            (End::Passed, _) => {}
            (_, Some(_)) => return Ok(true),
            (End::Failed, None) if check.unit == Unit::Once => return Ok(true),
            (_, None) => bail!(
                "the simulation failed for another reason; see {}",
                log.display()
            ),
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_bug_matches_exactly_once_and_has_a_switch() {
        let files = mutated_files(Path::new("")).unwrap();
        for bug in MUTATIONS.iter().flat_map(|(_, bugs, _)| *bugs) {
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
        assert!(first.check("found", |_| Ok(true)).unwrap());
        assert!(!first.check("missed", |_| Ok(false)).unwrap());
        let is_skipped = |resume, step| open(resume).check(step, |_| Ok(false)).unwrap();
        assert!(is_skipped(true, "found"));
        assert!(!is_skipped(true, "missed"));
        assert!(!is_skipped(false, "found"));
    }
}
