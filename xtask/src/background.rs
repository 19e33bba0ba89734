//! Builds at the lowest priority, which use the cores that the steps of `cargo xtask ci` leave idle.
//!
//! Their output and their result are discarded. A later step runs the same command, builds what is missing, and reports any error.

use std::process::{Child, Stdio};
use std::thread;
use std::time::Duration;

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::watchdog;

/// Cargo needs the lock of the target directory for a moment to start tests that are built, and a build keeps that lock until it ends.
/// If a build gets the lock first, the tests only start later.
const HEAD_START: Duration = Duration::from_secs(5);

/// A running build. Dropping it stops cargo.
struct Background(Child);

impl Background {
    /// Starts `build`. Returns `None` if `nice` is not installed.
    fn start(build: &CommandLine) -> Option<Self> {
        let mut command = build.clone().at_lowest_priority().to_command();
        command.stdout(Stdio::null()).stderr(Stdio::null());
        command.spawn().ok().map(Self)
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        // Ignore errors: the build has usually ended.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs `tests`, which must be built, and meanwhile `builds`. Returns when all have ended.
///
/// Cargo's lock makes the builds in one target directory take turns.
///
/// # Errors
/// If a test fails. The builds are then stopped.
pub(crate) fn beside(tests: &CommandLine, builds: &[CommandLine]) -> Result<()> {
    thread::scope(|scope| {
        let started = scope.spawn(|| {
            thread::sleep(HEAD_START);
            builds
                .iter()
                .filter_map(Background::start)
                .collect::<Vec<_>>()
        });
        watchdog::run(tests)?;
        println!("the tests have passed; waiting for the builds beside them");
        for mut build in started.join().expect("starting a build does not panic") {
            build.0.wait()?;
        }
        Ok(())
    })
}
