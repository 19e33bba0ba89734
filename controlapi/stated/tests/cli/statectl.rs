//! Runs `statectl` with a server.

use std::fs::File;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;

use crossbeam_channel::{Receiver, RecvTimeoutError};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;
use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{grantpt, ptsname, unlockpt};
use serde_json::Value;
use stated_testing::{PATIENCE, Stated, spawn};
use tempfile::TempDir;

/// A server, and commands that use it.
pub(crate) struct Terminal {
    pub(crate) server: Stated,
    pub(crate) directory: TempDir,
}

/// The result of a command.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) code: i32,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl Ended {
    /// Runs a command with this stdin.
    pub(crate) fn of(command: &mut Command, input: &str) -> Self {
        let pipes = command.stdin(Stdio::piped());
        let mut child = spawn(pipes.stdout(Stdio::piped()).stderr(Stdio::piped()));
        // Fails if the command does not read its input.
        let _ = child.stdin.take().unwrap().write_all(input.as_bytes());
        let output = child.wait_with_output().unwrap();
        Self {
            code: output.status.code().expect("no signal ended it"),
            out: String::from_utf8(output.stdout).unwrap(),
            err: String::from_utf8(output.stderr).unwrap(),
        }
    }
}

impl Terminal {
    pub(crate) fn open() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let server = Stated::start(directory.path());
        Self { server, directory }
    }

    /// Runs a command. Spaces separate its arguments.
    pub(crate) fn run(&self, words: &str) -> Ended {
        self.run_with(words, "")
    }

    /// Runs a command with this stdin.
    pub(crate) fn run_with(&self, words: &str, input: &str) -> Ended {
        let mut command = statectl(self.server.socket());
        Ended::of(command.args(words.split_whitespace()), input)
    }

    /// Runs a command that must succeed, and returns its stdout.
    #[track_caller]
    pub(crate) fn ok(&self, words: &str) -> String {
        let ended = self.run(words);
        assert_eq!(ended.code, 0, "{words}: {}", ended.err);
        ended.out
    }

    /// Runs a command that must succeed, and returns the JSON that it prints.
    #[track_caller]
    pub(crate) fn json(&self, words: &str) -> Value {
        serde_json::from_str(&self.ok(&format!("{words} -o json"))).unwrap()
    }

    /// Runs a command that must fail, and returns its exit code and stderr.
    #[track_caller]
    pub(crate) fn fails(&self, words: &str) -> (i32, String) {
        let ended = self.run(words);
        assert_ne!(ended.code, 0, "{words}: {}", ended.out);
        assert_eq!(ended.out, "", "{words}: what fails prints no result");
        (ended.code, ended.err)
    }

    /// Starts `statectl watch`.
    pub(crate) fn watch(&self, words: &str) -> Running {
        let mut command = statectl(self.server.socket());
        command.arg("watch").args(words.split_whitespace());
        Running::start(command)
    }
}

/// Returns the command `statectl` for a server.
pub(crate) fn statectl(socket: &Path) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_statectl"));
    command.env("STATE_HOST", format!("unix://{}", socket.display()));
    command
}

/// A command that runs in the background. Dropping it kills the process.
pub(crate) struct Running {
    child: Child,
    out: Receiver<String>,
    err: Receiver<String>,
}

impl Running {
    pub(crate) fn start(mut command: Command) -> Self {
        let mut child = spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()));
        let out = lines(child.stdout.take().unwrap());
        let err = lines(child.stderr.take().unwrap());
        Self { child, out, err }
    }

    /// Starts a command on a pseudo-terminal. Everything that it prints counts as stdout.
    pub(crate) fn on_terminal(mut command: Command) -> Self {
        let flags = OFlags::RDWR | OFlags::NOCTTY | OFlags::CLOEXEC;
        let screen = rustix::fs::open("/dev/ptmx", flags, Mode::empty()).unwrap();
        grantpt(&screen).unwrap();
        unlockpt(&screen).unwrap();
        let name = ptsname(&screen, Vec::new()).unwrap();
        let device = rustix::fs::open(name, flags, Mode::empty()).unwrap();
        let end = || device.try_clone().unwrap();
        Self {
            child: spawn(command.stdin(end()).stdout(end()).stderr(end())),
            out: lines(File::from(screen)),
            err: crossbeam_channel::never(),
        }
    }

    /// Returns the lines of stdout, up to the first that starts with `start`.
    #[track_caller]
    pub(crate) fn wait_for(&self, start: &str) -> Vec<String> {
        let mut lines = Vec::new();
        while lines
            .last()
            .is_none_or(|line: &String| !line.starts_with(start))
        {
            let Ok(line) = self.out.recv_timeout(PATIENCE) else {
                panic!(
                    "no line starts with {start:?}; stdout: {lines:#?}; stderr: {:#?}",
                    self.err.try_iter().collect::<Vec<_>>()
                );
            };
            lines.push(line);
        }
        lines
    }

    /// Returns the next line of stdout.
    #[track_caller]
    pub(crate) fn line(&self) -> String {
        self.out
            .recv_timeout(PATIENCE)
            .expect("it prints another line")
    }

    /// Waits for a line on stderr that starts with `start`, and returns it.
    #[track_caller]
    pub(crate) fn says(&self, start: &str) -> String {
        loop {
            let line = self.err.recv_timeout(PATIENCE).expect("it says more");
            if line.starts_with(start) {
                return line;
            }
        }
    }

    /// Presses Ctrl-C. Returns the exit code and the remaining lines.
    #[track_caller]
    pub(crate) fn interrupt(mut self) -> (i32, Vec<String>) {
        kill_process(Pid::from_child(&self.child), Signal::INT).unwrap();
        let code = self
            .child
            .wait()
            .unwrap()
            .code()
            .expect("no signal ended it");
        (code, self.rest())
    }

    /// Waits until the command exits. Returns the exit code and the remaining lines.
    #[track_caller]
    pub(crate) fn ended(mut self) -> (i32, Vec<String>) {
        let rest = self.rest();
        (
            self.child
                .wait()
                .unwrap()
                .code()
                .expect("no signal ended it"),
            rest,
        )
    }

    fn rest(&self) -> Vec<String> {
        let mut rest = Vec::new();
        loop {
            match self.out.recv_timeout(PATIENCE) {
                Ok(line) => rest.push(line),
                Err(RecvTimeoutError::Disconnected) => return rest,
                Err(RecvTimeoutError::Timeout) => panic!("it does not end"),
            }
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Sends the lines of a pipe to the returned receiver.
fn lines(pipe: impl std::io::Read + Send + 'static) -> Receiver<String> {
    let (sender, receiver) = crossbeam_channel::unbounded();
    thread::spawn(move || {
        for line in BufReader::new(pipe).lines() {
            // Linux reports the end of a pseudo-terminal as an error.
            if line.as_ref().err().and_then(Errno::from_io_error) == Some(Errno::IO) {
                break;
            }
            // Fails after the end of the test.
            let _ = sender.send(line.expect("it prints text"));
        }
    });
    receiver
}
