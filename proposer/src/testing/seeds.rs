//! Runs a simulation with many seeds, under a watchdog that ends the process if the simulation stops making progress.

use std::cell::RefCell;
use std::io::{self, Write as _};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::Duration;
use std::{env, process, thread};

/// Maximum time without progress. A step may wait a minute for an event before it fails by itself, with a better message.
const STALL_MAX: Duration = Duration::from_mins(2);

thread_local! {
    /// The watchdog of the simulation that runs on this thread.
    static WATCHDOG: RefCell<Option<Sender<Progress>>> = const { RefCell::new(None) };
}

/// A message to the watchdog.
enum Progress {
    Seed(u64),
    Step,
}

/// How far a simulation has come.
#[derive(Debug, PartialEq, Eq)]
struct Reached {
    seed: u64,
    steps: u64,
}

/// Keeps the watchdog of this thread running. Holds that of an enclosing simulation meanwhile.
struct Watched(Option<Sender<Progress>>);

impl Drop for Watched {
    fn drop(&mut self) {
        WATCHDOG.set(self.0.take());
    }
}

/// Prints how to replay a run that has panicked.
struct Replay<'a> {
    seed: u64,
    command: &'a str,
}

impl Drop for Replay<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("{}", replay_advice(self.seed, self.command));
        }
    }
}

/// Runs a simulation once per seed. If it panics, prints `command` with the seed that replays the run.
///
/// The environment variables `SIMULATION_SEED` (default: 0) and `SIMULATION_SEEDS` say which seeds to use.
///
/// A single-threaded simulation cannot detect its own deadlock. So after two minutes without progress, this names the test and the seed on
/// standard error, and ends the process. The start of a seed counts as progress. If one seed takes more than a few seconds, call
/// [`report_progress`] after each step.
///
/// # Panics
/// If the simulation does, or the variables are not numbers.
pub fn for_each_seed(command: &str, default_count: u64, simulate: impl FnMut(u64)) {
    let number = |name| {
        let text = env::var(name).ok();
        text.map(|text| text.parse::<u64>().expect("a number"))
    };
    let first = number("SIMULATION_SEED").unwrap_or(0);
    let count = number("SIMULATION_SEEDS").unwrap_or(default_count);
    run_watched(STALL_MAX, command, first, count, simulate);
}

/// Tells the watchdog of [`for_each_seed`] that the simulation has completed a step. Does nothing on a thread that runs no simulation.
pub fn report_progress() {
    report(Progress::Step);
}

fn run_watched(
    stall_max: Duration,
    command: &str,
    first: u64,
    count: u64,
    mut simulate: impl FnMut(u64),
) {
    let _watched = start_watchdog(stall_max, command.to_owned(), first);
    for seed in first..first.saturating_add(count) {
        report(Progress::Seed(seed));
        let _replay = Replay { seed, command };
        simulate(seed);
    }
}

fn report(progress: Progress) {
    // Sending fails only while the watchdog ends the process.
    WATCHDOG.with_borrow(|watchdog| _ = watchdog.as_ref().map(|it| it.send(progress)));
}

fn start_watchdog(stall_max: Duration, command: String, first: u64) -> Watched {
    // The test harness names each thread after its test.
    let test = thread::current().name().unwrap_or("a test").to_owned();
    let (sender, progress) = mpsc::channel();
    thread::spawn(move || {
        let Some(Reached { seed, steps }) = await_stall(&progress, stall_max, first) else {
            return;
        };
        let message = format!(
            "\n{test} has made no progress for {stall_max:?}, after {steps} steps of seed {seed}; ending all tests of this program\n{}\n",
            replay_advice(seed, &command)
        );
        // The harness captures `eprintln!`, and would show it only when the test returns.
        let _ = io::stderr().write_all(message.as_bytes());
        process::exit(1);
    });
    Watched(WATCHDOG.replace(Some(sender)))
}

/// Returns where the simulation has stalled, or `None` once it has ended.
fn await_stall(progress: &Receiver<Progress>, stall_max: Duration, seed: u64) -> Option<Reached> {
    let mut reached = Reached { seed, steps: 0 };
    loop {
        match progress.recv_timeout(stall_max) {
            Ok(Progress::Seed(seed)) => reached = Reached { seed, steps: 0 },
            Ok(Progress::Step) => reached.steps += 1,
            Err(RecvTimeoutError::Timeout) => return Some(reached),
            Err(RecvTimeoutError::Disconnected) => return None,
        }
    }
}

fn replay_advice(seed: u64, command: &str) -> String {
    format!(
        "the simulation failed; to run it again: SIMULATION_SEED={seed} SIMULATION_SEEDS=1 {command}"
    )
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// A seed that made steady progress on a busy machine was ended after two minutes.
    #[test]
    fn a_seed_may_outlast_the_limit_while_it_makes_progress() {
        let (sender, progress) = mpsc::channel();
        let steps = [Progress::Step, Progress::Seed(4), Progress::Step];
        for step in steps {
            sender.send(step).unwrap();
        }
        // Any total time exceeds this limit.
        let stalled = await_stall(&progress, Duration::ZERO, 3);
        assert_eq!(stalled, Some(Reached { seed: 4, steps: 1 }));
        sender.send(Progress::Step).unwrap();
        drop(sender);
        assert_eq!(await_stall(&progress, Duration::ZERO, 4), None);
    }

    /// The harness captured the message, so `cargo test` failed without one.
    #[test]
    fn the_watchdog_says_what_it_has_ended() {
        const TEST: &str = "testing::seeds::tests::the_watchdog_says_what_it_has_ended";
        const IS_CHILD: &str = "SIMULATION_STALLS";
        if env::var_os(IS_CHILD).is_some() {
            return run_watched(Duration::from_secs(1), "the command", 6, 2, |seed| {
                report_progress();
                report_progress();
                if seed == 7 {
                    thread::sleep(Duration::from_mins(1));
                }
            });
        }
        let output = Command::new(env::current_exe().unwrap())
            .args(["--exact", TEST])
            .env(IS_CHILD, "1")
            .env_remove("RUST_TEST_NOCAPTURE")
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(1), "{stderr}");
        for part in [
            &format!("{TEST} has made no progress for 1s, after 2 steps of seed 7"),
            "SIMULATION_SEED=7 SIMULATION_SEEDS=1 the command",
        ] {
            assert!(stderr.contains(part), "{stderr}");
        }
    }
}
