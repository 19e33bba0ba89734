//! Starts a real server in its own directory, and connects clients to it.

use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStderr, Command, ExitStatus, Output, Stdio};
use std::sync::mpsc;
use std::thread;

use controlapi_rpc::control_client::ControlClient;
use controlapi_rpc::watch_client::WatchClient;
use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};
use tonic::Status;
use tonic::transport::{Channel, Endpoint};

use crate::log::Log;
use crate::usage::Usage;
use crate::{PATIENCE, spawn, stated};

/// A running server. Dropping it kills the server.
#[derive(Debug)]
pub struct Stated {
    child: Child,
    socket: PathBuf,
    log: Option<Log>,
    /// The lines that the server printed when it started.
    pub greeting: Vec<String>,
}

impl Stated {
    /// Starts a server with state and socket in `directory`, and returns once it listens.
    pub fn start(directory: &Path) -> Self {
        Self::start_with(directory, &[])
    }

    /// Like [`Self::start`], with settings as environment variables. The server's log is shown if the test fails.
    pub fn start_with(directory: &Path, settings: &[(&str, &str)]) -> Self {
        let socket = socket_in(directory);
        let mut command = command(&directory.join("state"), &socket);
        command.envs(settings.iter().copied());
        Self::start_by(command, socket)
    }

    /// Starts a server with this command, and returns once it listens. Its [log](Self::logged) is shown if the test fails.
    pub fn start_by(command: Command, socket: PathBuf) -> Self {
        Self::launch(command, socket, |child| child.stderr.take().map(Log::read))
    }

    /// Like [`Self::start_by`], but leaves the pipe of the log to the [caller](Self::stderr).
    pub fn start_unread(command: Command, socket: PathBuf) -> Self {
        Self::launch(command, socket, |_| None)
    }

    fn launch(mut command: Command, socket: PathBuf, log: fn(&mut Child) -> Option<Log>) -> Self {
        let mut child = spawn(command.stdout(Stdio::piped()).stderr(Stdio::piped()));
        let mut server = Self {
            log: log(&mut child),
            child,
            socket,
            greeting: Vec::new(),
        };
        let stdout = server.child.stdout.take().expect("its stdout is piped");
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            for line in BufReader::new(stdout).lines() {
                // Sending fails once the test has found its line.
                let _ = sender.send(line.expect("it prints text"));
            }
        });
        while server.announced("try: ").is_none() {
            match lines.recv_timeout(PATIENCE) {
                Ok(line) => server.greeting.push(line),
                Err(error) => panic!(
                    "stated did not print its address: {error}; it ended with {:?}",
                    server.child.try_wait()
                ),
            }
        }
        server
    }

    /// Returns the rest of the greeting's line that starts with `start`.
    fn announced(&self, start: &str) -> Option<&str> {
        self.greeting
            .iter()
            .find_map(|line| line.strip_prefix(start))
    }

    /// Returns the path of the server's socket.
    pub fn socket(&self) -> &Path {
        &self.socket
    }

    /// Returns the address of the remote port.
    pub fn remote(&self) -> &str {
        self.announced("nodes join at: ")
            .expect("it has a remote port")
    }

    /// Returns the address for metrics and health.
    pub fn metrics(&self) -> &str {
        let url = self.announced("metrics: http://");
        url.and_then(|url| url.strip_suffix("/metrics"))
            .expect("it has a port for metrics")
    }

    /// Returns the address of the page, with its token, if the server has a page.
    pub fn inspect(&self) -> Option<&str> {
        self.announced("inspect: http://")
    }

    /// Opens a new connection.
    pub async fn channel(&self) -> Channel {
        self.try_channel().await.expect("it listens")
    }

    /// Opens a new connection, if the server listens.
    pub async fn try_channel(&self) -> Result<Channel, Status> {
        let address = format!("unix://{}", self.socket.display());
        let endpoint = Endpoint::from_shared(address).expect("it is an address");
        let channel = endpoint.connect().await;
        channel.map_err(|error| Status::unavailable(error.to_string()))
    }

    /// Returns a client of the control API, on a new connection.
    pub async fn control(&self) -> ControlClient<Channel> {
        ControlClient::new(self.channel().await).max_decoding_message_size(usize::MAX)
    }

    /// Returns a client of the watch API, on a new connection.
    pub async fn watch(&self) -> WatchClient<Channel> {
        WatchClient::new(self.channel().await)
    }

    /// Returns the ID of the process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the server's use of memory and processor.
    pub fn usage(&self) -> Usage {
        Usage(self.child.id())
    }

    /// Kills the server without a chance to shut down, and waits until it has ended.
    pub fn kill(&self) {
        self.signal(Signal::KILL);
        // `NOWAIT` leaves the exit status for `ended` and `drop`.
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(Pid::from_child(&self.child)), options).expect("it is our child");
    }

    /// Stops the server, as if its machine had no time for it.
    pub fn pause(&self) {
        self.signal(Signal::STOP);
    }

    /// Continues after a pause.
    pub fn resume(&self) {
        self.signal(Signal::CONT);
    }

    /// Signals the server to shut down.
    pub fn ask_to_end(&self) {
        self.signal(Signal::TERM);
    }

    /// Signals the server to read its configuration file again.
    pub fn reload(&self) {
        self.signal(Signal::HUP);
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("it runs");
    }

    /// Waits until the server has exited.
    pub fn ended(&mut self) -> ExitStatus {
        let status = self.child.wait().expect("it can be waited for");
        self.log.iter_mut().for_each(Log::finish);
        status
    }

    /// Returns what the server has logged so far. That is everything once [`Self::ended`] has returned.
    pub fn logged(&self) -> String {
        self.log.as_ref().expect("it keeps its log").text()
    }

    /// Returns the stderr of a server from [`Self::start_unread`].
    pub fn stderr(&mut self) -> ChildStderr {
        self.child.stderr.take().expect("it is piped")
    }
}

impl Drop for Stated {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the path of the socket for a server in `directory`.
pub fn socket_in(directory: &Path) -> PathBuf {
    directory.join("stated.sock")
}

/// Runs a server that is expected not to start, and returns its output.
pub fn run(state_dir: &Path, socket: &Path) -> Output {
    command(state_dir, socket).output().expect("stated starts")
}

/// Returns the command for a server with this state and socket, which logs only warnings.
pub fn command(state_dir: &Path, socket: &Path) -> Command {
    command_of(stated(), state_dir, socket)
}

pub(crate) fn command_of(program: &Path, state_dir: &Path, socket: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .arg("--state-dir")
        .arg(state_dir)
        .arg("--listen")
        .arg(format!("unix://{}", socket.display()));
    let filter = std::env::var_os("TESTS_LOG").unwrap_or_else(|| "warn".into());
    command.env_remove("RUST_LOG").arg("--log").arg(filter);
    command
}

const TOKEN_VARIABLE: &str = "STATED_TOKEN";

/// Returns the word that gives a server a join token, for [`add_arguments`].
pub fn with_token(token: &str) -> String {
    format!("{TOKEN_VARIABLE}={token}")
}

/// Adds arguments to the command of a server. A word from [`with_token`] becomes a variable.
pub fn add_arguments(command: &mut Command, words: &[impl AsRef<str>]) {
    for word in words.iter().map(AsRef::as_ref) {
        match word.split_once('=') {
            Some((TOKEN_VARIABLE, token)) => command.env(TOKEN_VARIABLE, token),
            _ => command.arg(word),
        };
    }
}
