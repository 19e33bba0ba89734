//! Runs a simulation with many seeds.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;
use std::{env, process, thread};

/// Timeout for one seed. It normally takes a second or less.
const SEED_TIME_MAX: Duration = Duration::from_mins(2);

/// Prints how to replay a failed run.
struct Replay<'a> {
    seed: u64,
    command: &'a str,
}

impl Replay<'_> {
    fn tell(&self) {
        let Self { seed, command } = self;
        eprintln!(
            "the simulation failed; to run it again: SIMULATION_SEED={seed} SIMULATION_SEEDS=1 {command}"
        );
    }
}

impl Drop for Replay<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            self.tell();
        }
    }
}

/// Runs a simulation once per seed. If it panics, prints `command` with the seed that replays the run.
///
/// The environment variables `SIMULATION_SEED` (default: 0) and `SIMULATION_SEEDS` say which seeds to use.
///
/// A single-threaded simulation cannot detect its own deadlock. So this ends the process if one seed takes longer than two minutes.
///
/// # Panics
/// If the simulation does, or the variables are not numbers.
pub fn for_each_seed(command: &str, default_count: u64, simulate: impl FnMut(u64)) {
    for_each_seed_within(SEED_TIME_MAX, command, default_count, simulate);
}

/// Like [`for_each_seed`], with another limit for the time of one seed. Prefer it for a test that waits for real processes.
///
/// # Panics
/// Like [`for_each_seed`].
pub fn for_each_seed_within(
    limit: Duration,
    command: &str,
    default_count: u64,
    mut simulate: impl FnMut(u64),
) {
    let number = |name| {
        let text = env::var(name).ok();
        text.map(|text| text.parse::<u64>().expect("a number"))
    };
    let first = number("SIMULATION_SEED").unwrap_or(0);
    let count = number("SIMULATION_SEEDS").unwrap_or(default_count);
    let (running, seeds) = mpsc::channel();
    let of_thread = command.to_owned();
    thread::spawn(move || {
        let mut seed = first;
        loop {
            match seeds.recv_timeout(limit) {
                Ok(next) => seed = next,
                Err(RecvTimeoutError::Disconnected) => return,
                Err(RecvTimeoutError::Timeout) => {
                    eprintln!("the simulation is stuck");
                    let command = &of_thread;
                    Replay { seed, command }.tell();
                    process::exit(1);
                }
            }
        }
    });
    for seed in first..first.saturating_add(count) {
        // Fails only if the thread has ended the process.
        let _ = running.send(seed);
        let _replay = Replay { seed, command };
        simulate(seed);
    }
}
