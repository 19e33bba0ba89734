//! Runs tests with their output in a file, under a time limit. No process of theirs outlives the run.
//!
//! The stable test harness reports only in text, so this module reads its summary line.

use std::fs::{self, File};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, Result};

use crate::command_line::CommandLine;
use crate::process_group::Group;
use crate::smoke::poll;

/// `proposer::testing::for_each_seed` prints this before the command that replays a failed seed.
const REPLAY: &str = "the simulation failed; to run it again: ";
/// `proposer_testing::skip` prints this before "TEST needs ...". The tallies of the simulations have a field of this name, too.
const SKIPPED: &str = "skipped: ";

/// The harness of Rust and the TAP reporter of Node.js print these before the number of passed tests.
const PASSED: [&str; 2] = ["test result: ok. ", "# pass "];

/// How a command of tests has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Passed,
    Failed,
    RanNothing,
    Hung,
}

impl End {
    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "FAILED",
            Self::RanNothing => "FAILED: no test ran",
            Self::Hung => "FAILED: it hung",
        }
    }
}

pub(super) struct Run {
    pub(super) end: End,
    pub(super) output: String,
}

impl Run {
    /// Runs `command`, and writes its output to the file `log`.
    ///
    /// # Errors
    /// If the command cannot be started, or the file cannot be written.
    pub(super) fn of(command: &CommandLine, log: &Path, limit: Duration) -> Result<Self> {
        let file =
            File::create(log).with_context(|| format!("failed to create {}", log.display()))?;
        let group = Group::new()?;
        let mut child = group
            .member(command)
            .stdout(file.try_clone()?)
            .stderr(file)
            .spawn()
            .with_context(|| format!("failed to start `{command}`"))?;
        let status = poll(limit, || Ok(child.try_wait()?))?;
        drop(group);
        child.wait()?;
        let output = String::from_utf8_lossy(&fs::read(log)?).into_owned();
        let end = match status {
            None => End::Hung,
            Some(status) if !status.success() => End::Failed,
            Some(_) if passed(&output) == 0 => End::RanNothing,
            Some(_) => End::Passed,
        };
        Ok(Self { end, output })
    }

    /// Returns the number of tests that have passed.
    pub(super) fn passed(&self) -> u64 {
        passed(&self.output)
    }

    /// Returns the command that replays the first failed seed.
    pub(super) fn replay(&self) -> Option<&str> {
        after(REPLAY, &self.output).next()
    }

    /// Returns what the tests have left out, and why.
    pub(super) fn skips(&self) -> impl Iterator<Item = &str> {
        after(SKIPPED, &self.output).filter(|reason| reason.contains(" needs "))
    }
}

fn passed(output: &str) -> u64 {
    let numbers = PASSED
        .iter()
        .flat_map(|mark| after(mark, output))
        .filter_map(|rest| rest.split(' ').next());
    numbers
        .filter_map(|number| number.parse::<u64>().ok())
        .sum()
}

/// Returns the rest of each line with `mark`. Another thread of the tests may have begun that line.
fn after<'a>(mark: &'a str, output: &'a str) -> impl Iterator<Item = &'a str> {
    output
        .lines()
        .filter_map(move |line| Some(line.split_once(mark)?.1))
}

#[cfg(test)]
pub(super) mod tests {

    use super::*;

    /// Returns a stand-in for a command of tests.
    pub(in crate::verify) fn script(text: &str) -> CommandLine {
        CommandLine::parse("sh -c").unwrap().args([text])
    }

    #[test]
    fn only_a_command_that_passes_a_test_in_time_has_passed() {
        let log = tempfile::NamedTempFile::new().unwrap();
        for (text, seconds, end) in [
            (
                "echo test result: ok. 0 passed; echo test result: ok. 2 passed",
                60,
                End::Passed,
            ),
            ("echo test result: ok. 2 passed; false", 60, End::Failed),
            (
                "echo test result: ok. 0 passed, 3 ignored",
                60,
                End::RanNothing,
            ),
            ("echo '# pass 9'", 60, End::Passed),
            ("true", 60, End::RanNothing),
            ("tail -f /dev/null", 0, End::Hung),
        ] {
            let run = Run::of(&script(text), log.path(), Duration::from_secs(seconds));
            assert_eq!(run.unwrap().end, end, "{text}");
        }
    }

    #[test]
    fn the_marks_are_those_that_the_tests_print() {
        assert!(include_str!("../../../proposer/src/testing/seeds.rs").contains(REPLAY));
        assert!(
            include_str!("../../../proposer/testing/src/skip.rs")
                .contains(&format!("{SKIPPED}{{reason}}"))
        );
    }
}
