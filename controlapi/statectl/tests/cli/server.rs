//! A server for the tests.
//!
//! Cargo builds only the binaries of the package under test. So this test program is also the server: [`Stated::start`]
//! runs it again, with the function [`stated`] as its only test.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use controlapi::server::{Settings, run_with};

use crate::statectl::Running;

/// Set in the environment of a process that is the server.
const IS_SERVER: &str = "STATECTL_TEST_IS_SERVER";

/// A running server. Dropping it kills the server.
pub(crate) struct Stated {
    process: Running,
    socket: PathBuf,
    /// What the server printed when it started.
    pub(crate) greeting: Vec<String>,
}

impl Stated {
    /// Starts a server with state and socket in `directory`, and returns once it listens.
    pub(crate) fn start(directory: &Path) -> Self {
        Self::start_with(directory, &[])
    }

    /// Starts a server with more settings, as environment variables.
    pub(crate) fn start_with(directory: &Path, settings: &[(&str, &str)]) -> Self {
        Self::start_by(
            Command::new(env::current_exe().unwrap()),
            directory,
            settings,
        )
    }

    /// Starts a server with a command that runs this program.
    pub(crate) fn start_by(
        mut command: Command,
        directory: &Path,
        settings: &[(&str, &str)],
    ) -> Self {
        let socket = directory.join("stated.sock");
        command
            .args(["--exact", "server::stated", "--nocapture"])
            .env(IS_SERVER, "1")
            .env("STATED_STATE_DIR", directory.join("state"))
            .env("STATE_HOST", format!("unix://{}", socket.display()))
            .env("RUST_LOG", "warn")
            .envs(settings.iter().copied());
        let process = Running::start(command);
        // The test harness has a greeting of its own.
        process.wait_for("running 1 test");
        let greeting = process.wait_for("try: ");
        Self {
            process,
            socket,
            greeting,
        }
    }

    /// Returns the path of the server's socket.
    pub(crate) fn socket(&self) -> &Path {
        &self.socket
    }

    /// Returns the address of the remote port.
    pub(crate) fn address(&self) -> &str {
        self.greeting
            .iter()
            .find_map(|line| line.strip_prefix("nodes join at: "))
            .unwrap()
    }

    /// Kills the server without a chance to shut down.
    pub(crate) fn kill(&mut self) {
        self.process.kill();
    }
}

/// The server's main function, in a process that [`Stated::start`] has started. Otherwise does nothing.
#[test]
fn stated() {
    if env::var_os(IS_SERVER).is_some() {
        run_with(&Settings::read(["stated".into()]).unwrap()).unwrap();
    }
}
