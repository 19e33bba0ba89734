//! Runs tests with their output on the terminal, and ends them if one hangs.
//!
//! The stable test harness has no timeout, and reports only in text. It names each test that has run for a minute.

use std::collections::BTreeSet;
use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};

use crate::command_line::CommandLine;
use crate::process_group::Group;

/// The harness shows no progress within a test. The slowest one takes two minutes on a busy machine, and this allows for a machine that is
/// five times slower.
const SILENCE_MAX: Duration = Duration::from_mins(10);

/// Runs `tests`.
///
/// # Errors
/// If a test fails, or the harness reports nothing for [`SILENCE_MAX`]. The error then names the unfinished tests.
pub(crate) fn run(tests: &CommandLine) -> Result<()> {
    println!("$ {tests}");
    let group = Group::new()?;
    let mut child = group
        .member(tests)
        .stdout(Stdio::piped())
        .spawn()
        .with_context(|| format!("failed to start `{tests}`"))?;
    let output = BufReader::new(child.stdout.take().context("its output is piped")?);
    let (sender, lines) = mpsc::channel();
    let exit = sender.clone();
    thread::spawn(move || {
        output
            .split(b'\n')
            .map_while(Result::ok)
            .try_for_each(|line| sender.send(Some(line)))
    });
    let waiter = thread::spawn(move || child.wait().inspect(|_| _ = exit.send(None)));
    // Before the first line, cargo may still wait for its lock.
    if let Ok(Some(first)) = lines.recv() {
        println!("{}", String::from_utf8_lossy(&first));
        relay(&lines, SILENCE_MAX)?;
    }
    // A process that a test has left behind would keep the output open.
    drop(group);
    relay(&lines, SILENCE_MAX)?;
    let status = waiter.join().expect("waiting does not panic")?;
    ensure!(status.success(), "`{tests}` failed: {status}");
    Ok(())
}

/// Prints the lines of the harness until they end, or until `None` reports its exit.
fn relay(lines: &mpsc::Receiver<Option<Vec<u8>>>, silence_max: Duration) -> Result<()> {
    let mut slow = BTreeSet::new();
    loop {
        let line = match lines.recv_timeout(silence_max) {
            Ok(Some(line)) => String::from_utf8_lossy(&line).into_owned(),
            Ok(None) | Err(RecvTimeoutError::Disconnected) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => {
                bail!("no test has ended for {silence_max:?}; these hang: {slow:?}")
            }
        };
        println!("{line}");
        let report = line.strip_prefix("test ").unwrap_or_default();
        if let Some((name, _)) = report.split_once(" has been running for ") {
            slow.insert(name.to_owned());
        } else if let Some((name, _)) = report.split_once(" ... ") {
            slow.remove(name);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_unfinished_tests_are_named() {
        let (sender, lines) = mpsc::channel();
        for line in [
            "test slow has been running for over 60 seconds",
            "test a::hung has been running for over 60 seconds",
            "test slow ... ok",
        ] {
            sender.send(Some(line.into())).unwrap();
        }
        let error = relay(&lines, Duration::ZERO).unwrap_err().to_string();
        assert!(error.ends_with(r#"these hang: {"a::hung"}"#), "{error}");
    }

    #[test]
    fn the_exit_status_decides() {
        let passes = |program| run(&CommandLine::parse(program).unwrap()).is_ok();
        assert_eq!(["true", "false"].map(passes), [true, false]);
    }
}
