//! The smoke test of `cargo xtask ci`: runs the commands that the README shows to new users.
//!
//! Installs the programs into a temporary directory, and creates a service there. Then starts the server with `cargo run`, and
//! finds the service again. Details have tests of their own.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};
use std::{env, fs, thread};

use anyhow::{Context as _, Result, bail, ensure};
use rustix::process::{Pid, Signal, kill_process};

use crate::command_line::CommandLine;
use crate::{markdown, workspace};

/// How long the server may take until it accepts connections, not counting the build. Generous, because the machine may
/// be busy.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// How long the server may take to exit after SIGTERM. It has no requests to finish.
const STOP_TIMEOUT: Duration = Duration::from_secs(15);

/// Interval between checks of a condition.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Installs the programs, creates a service, and lists it after a restart.
///
/// # Errors
/// If a step fails or takes too long.
pub(crate) fn run() -> Result<()> {
    let readme = workspace::readme()?;
    let dir = tempfile::tempdir().context("failed to create a directory for the server's state")?;
    let dir = dir.path();
    let state = dir.join("state").display().to_string();
    let socket = dir.join("stated.sock");
    let host = format!("unix://{}", socket.display());
    let options = ["--state-dir", &state, "--listen", &host];
    let installed = |name: &str| {
        let mut command = Command::new(dir.join("bin").join(name));
        command.current_dir(dir).env("STATE_HOST", &host);
        command
    };
    let statectl = |start: &str| -> Result<String> {
        let line = markdown::command(&readme, start)?;
        println!("$ {line}");
        let output = installed("statectl")
            .args(line.split_whitespace().skip(1))
            .stderr(Stdio::inherit())
            .output()?;
        ensure!(
            output.status.success(),
            "`{line}` failed: {}",
            output.status
        );
        Ok(String::from_utf8(output.stdout)?)
    };

    install(&readme, dir)?;
    let mut program = installed("stated");
    program.args(options);
    let server = Server::spawn(program, &socket)?;
    print!("{}", statectl("statectl service create")?);
    server.stop()?;

    let cargo_run = CommandLine::parse(markdown::command(&readme, "cargo run --release")?)?;
    let server = Server::start(&cargo_run.program_args(options), &socket)?;
    let listing = statectl("statectl service ls")?;
    print!("{listing}");
    ensure!(
        listing.split_whitespace().any(|word| word == "web"),
        "`service ls` does not list the service `web`, which was just created"
    );
    server.stop()
}

/// Runs the install lines of the README, with `dir` in place of `~/.cargo`.
///
/// `cargo install` selects the features of each package alone, so it cannot reuse the release build. Its lines in the manual run only if
/// `SMOKE_CARGO_INSTALL` is set.
fn install(readme: &str, dir: &Path) -> Result<()> {
    CommandLine::parse(markdown::command(readme, "cargo build")?)?.run()?;
    if env::var_os("SMOKE_CARGO_INSTALL").is_some() {
        let manual = fs::read_to_string(workspace::root().join("docs/server/operating.md"))?;
        for line in markdown::commands(&manual, "cargo install")? {
            CommandLine::parse(line)?
                .args([format!("--root={}", dir.display())])
                .run()?;
        }
        return Ok(());
    }
    let bin = dir.join("bin");
    fs::create_dir(&bin)?;
    let target = workspace::Metadata::read()?.target_directory;
    let mut command = CommandLine::parse("install")?;
    for word in markdown::command(readme, "install ")?
        .split_whitespace()
        .skip(1)
    {
        let path = match word.strip_prefix("target/") {
            Some(built) => target.join(built),
            None if word == "~/.cargo/bin" => bin.clone(),
            None => bail!("unexpected `{word}` in the install line of README.md"),
        };
        command = command.args([path.display().to_string()]);
    }
    command.run()
}

/// A running server. Dropping it kills the process.
pub(crate) struct Server(Child);

impl Server {
    /// Starts `command` and waits until `socket` accepts connections.
    fn start(command: &CommandLine, socket: &Path) -> Result<Self> {
        println!("$ {command}");
        Self::spawn(command.to_command(), socket)
    }

    /// Like [`Server::start`], without printing the command.
    pub(crate) fn spawn(mut command: Command, socket: &Path) -> Result<Self> {
        let child = command
            .stdin(Stdio::null())
            .spawn()
            .with_context(|| format!("failed to start {command:?}"))?;
        let mut server = Self(child);
        let accepting = poll(START_TIMEOUT, || match server.0.try_wait()? {
            Some(status) => bail!("the server exited before it was ready: {status}"),
            None => Ok(UnixStream::connect(socket).ok()),
        })?;
        ensure!(
            accepting.is_some(),
            "the server does not accept connections at {} after {START_TIMEOUT:?}",
            socket.display()
        );
        Ok(server)
    }

    /// Stops the server with SIGTERM, and waits until it has exited successfully.
    pub(crate) fn stop(mut self) -> Result<()> {
        println!("SIGTERM");
        // `cargo run` replaces itself with the server (`exec`), so the signal reaches the server.
        kill_process(Pid::from_child(&self.0), Signal::TERM)
            .context("failed to send SIGTERM to the server")?;
        let ended: Option<ExitStatus> = poll(STOP_TIMEOUT, || Ok(self.0.try_wait()?))?;
        let status = ended.with_context(|| {
            format!("the server is still running {STOP_TIMEOUT:?} after SIGTERM")
        })?;
        ensure!(
            status.success(),
            "the server exited with {status} after SIGTERM"
        );
        Ok(())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Ignore errors: the process may have exited already, or another error is being reported.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Calls `look` repeatedly until it returns a value. Returns `None` after `timeout`.
pub(crate) fn poll<T>(
    timeout: Duration,
    mut look: impl FnMut() -> Result<Option<T>>,
) -> Result<Option<T>> {
    let deadline = Instant::now() + timeout;
    loop {
        let found = look()?;
        if found.is_some() || Instant::now() >= deadline {
            return Ok(found);
        }
        thread::sleep(POLL_INTERVAL);
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use super::*;

    /// Starts a process in place of a server, with a socket that accepts connections.
    fn stand_in(command: &str) -> Result<Server> {
        let dir = tempfile::tempdir()?;
        let socket = dir.path().join("socket");
        let _listener = UnixListener::bind(&socket)?;
        Server::start(&CommandLine::parse(command)?, &socket)
    }

    #[test]
    fn a_server_that_exits_early_is_reported_with_its_status() {
        let dir = tempfile::tempdir().unwrap();
        let nothing = dir.path().join("socket");
        let outcome = Server::start(&CommandLine::parse("false").unwrap(), &nothing);
        let error = outcome.err().unwrap().to_string();
        assert!(
            error.contains("before it was ready: exit status: 1"),
            "{error}"
        );
    }

    #[test]
    fn a_server_killed_by_the_signal_did_not_stop_successfully() {
        // `tail` does not handle the signal. A server that shuts down properly does, and exits with 0.
        let error = stand_in("tail -f /dev/null")
            .unwrap()
            .stop()
            .unwrap_err()
            .to_string();
        assert!(error.contains("exited with signal: 15"), "{error}");
    }

    #[test]
    fn polling_returns_the_first_value() {
        let mut looks = 0;
        let found = poll(START_TIMEOUT, || {
            looks += 1;
            Ok((looks == 3).then_some("found"))
        });
        assert_eq!(found.unwrap(), Some("found"));
        assert_eq!(looks, 3);
    }

    #[test]
    fn polling_stops_at_the_timeout() {
        let found: Option<()> = poll(Duration::ZERO, || Ok(None)).unwrap();
        assert_eq!(found, None);
    }
}
