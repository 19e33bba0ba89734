//! The gate: runs checks within a time budget, stops at the first failure, and prints one table.
//!
//! First each check runs once at its smallest size, whatever the budget is. That finds most failures early, and shows what a seed or a
//! round costs on this machine. The checks then divide the rest of the time by their shares.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::{Duration, Instant};
use std::{fmt, fs};

use anyhow::{Context as _, Result, bail};

use super::checks::{Check, Unit};
use super::logged::{End, Run};

/// A batch is at most this many times as large as all before it, because the first seeds may have been unusually quick.
const GROWTH_MAX: u64 = 8;

pub(super) struct Gate {
    pub(super) rows: Vec<Row>,
    pub(super) first_seed: u64,
    pub(super) budget: Duration,
    /// A command has hung if it takes this much longer than twice its estimate.
    pub(super) grace: Duration,
    /// The directory for the output of the checks.
    pub(super) logs: PathBuf,
}

/// A check, and what it has done so far.
pub(super) struct Row {
    check: Check,
    /// Why this machine cannot run the check.
    pub(super) obstacle: Option<String>,
    /// The number of seeds or rounds.
    units: u64,
    tests: u64,
    took: Duration,
    end: Option<End>,
    skips: BTreeSet<String>,
}

impl Gate {
    /// Runs the checks, and prints the table.
    ///
    /// # Errors
    /// If a check fails. The error has the command that repeats it.
    pub(super) fn run(&mut self) -> Result<()> {
        let outcome = self.run_checks();
        println!("\n{self}");
        outcome
    }

    fn run_checks(&mut self) -> Result<()> {
        fs::create_dir_all(&self.logs)
            .with_context(|| format!("failed to create {}", self.logs.display()))?;
        let began = Instant::now();
        for at in 0..self.rows.len() {
            if self.rows[at].obstacle.is_none() {
                self.run_batch(at, self.rows[at].check.unit.least(), Duration::ZERO)?;
            }
        }
        for at in 0..self.rows.len() {
            let shares: u32 = self.rows[at..].iter().map(|row| row.check.share).sum();
            let rest = self.budget.saturating_sub(began.elapsed());
            let allowed = self.rows[at].took + rest * self.rows[at].check.share / shares.max(1);
            while let Some(units) = self.rows[at].next_batch(allowed) {
                self.run_batch(at, units, allowed.saturating_sub(self.rows[at].took))?;
            }
        }
        Ok(())
    }

    fn run_batch(&mut self, at: usize, units: u64, estimate: Duration) -> Result<()> {
        let row = &mut self.rows[at];
        let (name, first) = (row.check.name, self.first_seed + row.units);
        (row.units, row.tests) = (row.units + units, 0);
        for (number, command) in row.check.with(&(first..first + units)).iter().enumerate() {
            println!("{name}: {command}");
            let log = self
                .logs
                .join(format!("{}-{first}-{number}.log", name.replace(' ', "-")));
            let began = Instant::now();
            let run = Run::of(command, &log, estimate * 2 + self.grace)?;
            row.took += began.elapsed();
            row.tests += run.passed();
            row.skips.extend(run.skips().map(str::to_owned));
            row.end = Some(run.end);
            if run.end != End::Passed {
                let again = run.replay().map_or(command.to_string(), str::to_owned);
                bail!(
                    "the check `{name}` failed; its output is in {}\n    to repeat it: {again}",
                    log.display()
                );
            }
        }
        Ok(())
    }
}

impl Row {
    pub(super) const fn new(check: Check) -> Self {
        Self {
            check,
            obstacle: None,
            units: 0,
            tests: 0,
            took: Duration::ZERO,
            end: None,
            skips: BTreeSet::new(),
        }
    }

    /// Returns how many more seeds or rounds fit, if the check may take `allowed` in all.
    fn next_batch(&self, allowed: Duration) -> Option<u64> {
        let left = allowed.saturating_sub(self.took).as_nanos();
        let fitting = (left * u128::from(self.units)).checked_div(self.took.as_nanos())?;
        let units = u64::try_from(fitting)
            .unwrap_or(u64::MAX)
            .min(self.units * GROWTH_MAX);
        (units >= self.check.unit.least()).then_some(units)
    }
}

impl fmt::Display for Gate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut line = |[check, size, tests, time, result]: [&str; 5]| {
            writeln!(f, "{check:<21}{size:<17}{tests:>5}{time:>9}  {result}")
        };
        line(["check", "seeds or rounds", "tests", "time", "result"])?;
        for row in &self.rows {
            let size = match (row.units, row.check.unit) {
                (0, _) => "-".to_owned(),
                (_, Unit::Once) => "once".to_owned(),
                (1, Unit::Seed) => "1 seed".to_owned(),
                (count, Unit::Seed) => format!("{count} seeds"),
                (count, Unit::Round) => format!("{count} rounds"),
            };
            let result = match row.end {
                None => "NOT RUN",
                Some(End::Passed) if !row.skips.is_empty() => "passed, with skips",
                Some(end) => end.text(),
            };
            let time = format!("{} s", row.took.as_secs());
            line([row.check.name, &size, &row.tests.to_string(), &time, result])?;
        }
        for row in &self.rows {
            for note in row.obstacle.iter().chain(&row.skips) {
                writeln!(f, "{}: {note}", row.check.name)?;
            }
        }
        write!(
            f,
            "first seed: {}; output: {}",
            self.first_seed,
            self.logs.display()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::verify::logged::tests::script;

    const PASS: &str = "echo Tally skipped: 9 && echo test result: ok. 3 passed";

    fn row(name: &'static str, unit: Unit, text: &str) -> Row {
        Row::new(Check::new(
            name,
            unit,
            (unit != Unit::Once).into(),
            [script(text)],
        ))
    }

    /// Returns the error, and the rows and notes of the table without the times.
    fn run(rows: Vec<Row>, budget: Duration) -> (Option<String>, Vec<String>) {
        let dir = tempfile::tempdir().unwrap();
        let (grace, logs) = (Duration::from_mins(1), dir.path().to_owned());
        let mut gate = Gate {
            rows,
            first_seed: 40,
            budget,
            grace,
            logs,
        };
        let error = gate.run().err().map(|error| error.to_string());
        for row in &mut gate.rows {
            row.took = Duration::ZERO;
        }
        let words = |line: &str| {
            line.replace(" 0 s ", "")
                .split_whitespace()
                .collect::<Vec<_>>()
                .join(" ")
        };
        let mut lines: Vec<_> = gate.to_string().lines().skip(1).map(words).collect();
        lines.pop();
        (error, lines)
    }

    #[test]
    fn each_check_runs_without_any_budget_and_the_table_names_what_did_not() {
        let mut engines = row("c", Unit::Once, "false");
        engines.obstacle = Some("this needs root".to_owned());
        let skipping = format!("[ $CLUSTER_ROUNDS = 5 ] && echo skipped: cut needs root && {PASS}");
        let rows = vec![
            row("a", Unit::Seed, PASS),
            row("b", Unit::Round, &skipping),
            engines,
        ];
        let (error, table) = run(rows, Duration::ZERO);
        assert_eq!(error, None);
        assert_eq!(
            table,
            [
                "a 1 seed 3 passed",
                "b 5 rounds 3 passed, with skips",
                "c - 0 NOT RUN",
                "b: cut needs root",
                "c: this needs root"
            ]
        );
    }

    #[test]
    fn a_check_without_tests_fails_the_gate() {
        let rows = vec![row("a", Unit::Round, "true"), row("b", Unit::Once, PASS)];
        let (error, table) = run(rows, Duration::ZERO);
        assert!(
            error
                .unwrap()
                .ends_with("to repeat it: CLUSTER_ROUNDS=5 sh -c true")
        );
        assert_eq!(table, ["a 5 rounds 0 FAILED: no test ran", "b - 0 NOT RUN"]);
    }

    #[test]
    fn later_batches_continue_the_seeds_and_a_failure_names_its_seed() {
        let replay = "the simulation failed; to run it again: seed $SIMULATION_SEED";
        let text = format!("[ $SIMULATION_SEED -lt 45 ] && {PASS} || ! echo \"{replay}\"");
        let (error, table) = run(vec![row("a", Unit::Seed, &text)], Duration::from_hours(1));
        assert!(error.unwrap().ends_with("to repeat it: seed 49"));
        assert_eq!(table, ["a 81 seeds 0 FAILED"]);
    }

    #[test]
    fn a_batch_fits_into_the_rest_of_its_share() {
        let mut row = row("a", Unit::Round, PASS);
        (row.units, row.took) = (5, Duration::from_secs(10));
        let batches =
            [0, 19, 31, 1_000].map(|seconds| row.next_batch(Duration::from_secs(seconds)));
        assert_eq!(batches, [None, None, Some(10), Some(40)]);
    }
}
