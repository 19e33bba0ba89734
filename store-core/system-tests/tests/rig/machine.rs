//! Starts, stops, asks and probes one process of the service.

use std::collections::{HashMap, VecDeque};
use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::net::{Shutdown, TcpStream};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, Mutex, MutexGuard, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;
use std::{env, fs};

use proposer::internal::lock;
use proposer_raft::Authority;
use proposer_testing::Proxy;
use rustix::process::{Pid, Signal, kill_process};
use statehouse::store::Position;
use tempfile::TempDir;
use tokio::net::TcpSocket;

use crate::disk::Disk;
use crate::history::History;
use crate::ledger::Switch;
use crate::protocol::{Reply, Report, Request};
use crate::sabotage::Sabotage;
use crate::setup::{Member, SETUP, Setup};
use crate::support::{PATIENCE, until};

/// The test that runs the service, in this program and in that of the previous release.
const TESTS: [&str; 2] = [
    "on_a_journal",
    "faults::commands_apply_once_and_reads_are_linearizable",
];
/// A client tries another machine after this time, although the first may still act.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(1_500);
/// The lines of its output that a failed test shows.
const LOG_LINES: usize = 30;

pub(crate) struct Machine {
    pub(crate) name: String,
    /// Its ways to the others. An instance has the two hosts of its URL, and a member has the next member and the one after that.
    pub(crate) links: Vec<Proxy>,
    /// The settings of its next start.
    setup: Mutex<Setup>,
    /// Whether a fault has made the process unhealthy, so that `/healthz` may fail.
    pub(crate) is_doomed: AtomicBool,
    pub(crate) disk: Option<Disk>,
    program: Mutex<PathBuf>,
    process: Mutex<Option<Process>>,
    heard: Arc<Mutex<Heard>>,
    _ports: Vec<Port>,
    _dir: TempDir,
}

struct Process {
    child: Child,
    input: UnixStream,
    readers: [JoinHandle<()>; 2],
}

/// What happens to the standard output and error of a process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Output {
    #[default]
    Read,
    Stalled,
    /// Until the next start.
    Closed,
}

/// What the machine's processes have reported.
#[derive(Default)]
struct Heard {
    waiting: HashMap<u64, mpsc::Sender<Option<Reply>>>,
    requests: u64,
    token: u64,
    failure: Option<String>,
    panics: u64,
    output: Output,
    log: VecDeque<String>,
    followed: Option<Position>,
    lines: Vec<String>,
    has_gap: bool,
}

/// A port that stays reserved while no process listens there.
struct Port(TcpSocket);

impl Port {
    fn new() -> Self {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        Self(socket)
    }

    fn get(&self) -> u16 {
        self.0.local_addr().unwrap().port()
    }
}

impl Machine {
    pub(crate) fn with_journal(is_encrypted: bool) -> Self {
        let setup = Setup {
            is_encrypted,
            name: "the journal".to_owned(),
            ..Setup::default()
        };
        Self::start(setup, Vec::new(), None, tempfile::tempdir().unwrap(), None)
    }

    pub(crate) fn three_members(is_encrypted: bool) -> Vec<Self> {
        let (keys, own_ports) = (tempfile::tempdir().unwrap(), [(); 3].map(|()| Port::new()));
        let authority = Authority::open(keys.path().join("key")).unwrap();
        let numbers = own_ports.each_ref().map(Port::get);
        let start = |(place, port)| {
            let (dir, mut ports) = (tempfile::tempdir().unwrap(), numbers);
            let links = [1, 2].map(|step| {
                let port: &mut u16 = &mut ports[(place + step) % 3];
                let link = Proxy::new(*port, Duration::ZERO);
                *port = link.port();
                link
            });
            let identity = dir.path().join("identity");
            authority.certify(&identity).unwrap();
            let setup = Setup {
                is_encrypted,
                name: format!("member {} ", place + 1),
                member: Some(Member {
                    place,
                    identity,
                    ports,
                }),
                ..Setup::default()
            };
            Self::start(setup, links.into(), Some(port), dir, None)
        };
        own_ports.into_iter().enumerate().map(start).collect()
    }

    pub(crate) fn instance(setup: Setup, links: [Proxy; 2], program: Option<PathBuf>) -> Self {
        Self::start(
            setup,
            links.into(),
            None,
            tempfile::tempdir().unwrap(),
            program,
        )
    }

    fn start(
        mut setup: Setup,
        links: Vec<Proxy>,
        port: Option<Port>,
        dir: TempDir,
        program: Option<PathBuf>,
    ) -> Self {
        let (http, mount) = (Port::new(), dir.path().join("disk"));
        fs::create_dir(&mount).unwrap();
        setup.socket = dir.path().join("admin.sock");
        setup.data = mount.join("data");
        setup.http_port = http.get();
        let machine = Self {
            name: setup.name.clone(),
            links,
            disk: setup.url.is_empty().then(|| Disk::on(&mount)).flatten(),
            setup: Mutex::new(setup),
            is_doomed: AtomicBool::new(false),
            program: Mutex::new(program.unwrap_or_else(|| env::current_exe().unwrap())),
            process: Mutex::default(),
            heard: Arc::default(),
            _ports: port.into_iter().chain([http]).collect(),
            _dir: dir,
        };
        machine.restart();
        machine
    }

    pub(crate) fn setup(&self) -> MutexGuard<'_, Setup> {
        lock(&self.setup)
    }

    pub(crate) fn socket(&self) -> PathBuf {
        self.setup().socket.clone()
    }

    pub(crate) fn http_port(&self) -> u16 {
        self.setup().http_port
    }

    /// Returns the program that this one replaces at the next start.
    pub(crate) fn install(&self, program: PathBuf) -> PathBuf {
        std::mem::replace(&mut lock(&self.program), program)
    }

    pub(crate) fn restart(&self) {
        self.stop(true);
        self.is_doomed.store(false, SeqCst);
        {
            let mut heard = lock(&self.heard);
            (heard.token, heard.failure, heard.output) = (0, None, Output::Read);
            self.setup().followed = heard.followed;
        }
        let program = lock(&self.program).clone();
        let mut command = match &self.disk {
            Some(disk) => disk.command(&program),
            None => Command::new(&program),
        };
        let ((input, its_input), (output, its_output)) =
            (UnixStream::pair().unwrap(), io::pipe().unwrap());
        let child = command
            .args(["--exact", "--include-ignored", "--nocapture"])
            .args(TESTS)
            // The backtrace of a planted panic would displace the rest of the log.
            .env("RUST_BACKTRACE", "0")
            .env(SETUP, serde_json::to_string(&*self.setup()).unwrap())
            .stdin(OwnedFd::from(its_input))
            .stdout(its_output.try_clone().unwrap())
            .stderr(its_output)
            .spawn()
            .unwrap();
        let readers = [
            self.listen(input.try_clone().unwrap(), false),
            self.listen(output, true),
        ];
        *lock(&self.process) = Some(Process {
            child,
            input,
            readers,
        });
    }

    fn listen(&self, from: impl Read + Send + 'static, is_output: bool) -> JoinHandle<()> {
        let heard = Arc::clone(&self.heard);
        thread::spawn(move || {
            let is = |output| is_output && lock(&heard).output == output;
            for line in BufReader::new(from).lines().map_while(Result::ok) {
                while is(Output::Stalled) {
                    thread::sleep(Duration::from_millis(20));
                }
                if is(Output::Closed) {
                    return;
                }
                lock(&heard).take(line);
            }
            if !is_output {
                let mut heard = lock(&heard);
                heard.waiting.clear();
                heard
                    .failure
                    .get_or_insert("the process has ended".to_owned());
            }
        })
    }

    /// Without a kill, the process shuts down.
    pub(crate) fn stop(&self, is_kill: bool) {
        let Some(Process {
            mut child,
            input,
            readers,
        }) = lock(&self.process).take()
        else {
            return;
        };
        if is_kill {
            child.kill().unwrap();
        }
        _ = input.shutdown(Shutdown::Write);
        let status = child.wait().unwrap();
        self.set_output(Output::Read);
        for reader in readers {
            reader.join().unwrap();
        }
        assert!(
            status.success() || is_kill,
            "{:?}",
            lock(&self.heard).failure
        );
    }

    pub(crate) fn signal(&self, signal: Signal) {
        let process = lock(&self.process);
        kill_process(Pid::from_child(&process.as_ref().unwrap().child), signal).unwrap();
    }

    pub(crate) fn set_output(&self, output: Output) {
        lock(&self.heard).output = output;
    }

    /// Returns the last fencing token of the process, or `None` if the test has stopped it.
    pub(crate) fn token(&self) -> Option<u64> {
        lock(&self.process)
            .as_ref()
            .map(|_| lock(&self.heard).token)
    }

    /// Returns why the process has ended by itself, if it has.
    pub(crate) fn failure(&self) -> Option<String> {
        lock(&self.process)
            .as_ref()
            .and_then(|_| lock(&self.heard).failure.clone())
    }

    pub(crate) fn panics(&self) -> u64 {
        lock(&self.heard).panics
    }

    /// Returns the lines that its processes have followed.
    pub(crate) fn followed(&self) -> Vec<String> {
        let heard = lock(&self.heard);
        assert!(!heard.has_gap, "a snapshot hides a gap");
        heard.lines.clone()
    }

    pub(crate) fn ask(&self, request: &Request) -> Option<Reply> {
        self.ask_within(CLIENT_TIMEOUT, request)
    }

    pub(crate) fn ask_within(&self, limit: Duration, request: &Request) -> Option<Reply> {
        let (sender, reply) = mpsc::channel();
        {
            let process = lock(&self.process);
            let (input, mut heard) = (&process.as_ref()?.input, lock(&self.heard));
            if heard.failure.is_some() {
                return None;
            }
            heard.requests += 1;
            let number = heard.requests;
            heard.waiting.insert(number, sender);
            drop(heard);
            // A frozen process reads nothing, and the test must not wait for it with the lock.
            let line = serde_json::to_string(&(number, request)).unwrap() + "\n";
            rustix::net::send(input, line.as_bytes(), rustix::net::SendFlags::DONTWAIT).ok()?;
        }
        reply.recv_timeout(limit).ok()?
    }

    pub(crate) fn sabotage(&self, sabotage: Sabotage, is_on: bool) {
        self.ask_within(PATIENCE, &Request::Set(sabotage, is_on));
    }

    /// Returns the version of a linearizable read.
    pub(crate) fn read(&self) -> Option<u64> {
        match self.ask(&Request::Read)? {
            Reply::Version(version) => Some(version),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn state(&self, request: &Request) -> Reply {
        until("the state", || self.ask_within(PATIENCE, request))
    }

    pub(crate) fn lines(&self) -> Vec<String> {
        match self.state(&Request::Lines) {
            Reply::Lines(lines) => lines.iter().map(|it| it.trim_end().to_owned()).collect(),
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn runs(&self) -> Vec<(u64, Switch)> {
        match self.state(&Request::Runs) {
            Reply::Runs(runs) => runs,
            other => panic!("{other:?}"),
        }
    }

    pub(crate) fn problems(&self) -> Option<Vec<String>> {
        match self.ask(&Request::Problems)? {
            Reply::Problems(problems) => Some(problems),
            other => panic!("{other:?}"),
        }
    }

    /// Returns whether `/healthz` succeeds, or `None` without an answer. It outwaits a freeze, to get the first answer after it.
    pub(crate) fn is_healthy(&self) -> Option<bool> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.http_port())).ok()?;
        stream.set_read_timeout(Some(2 * PATIENCE)).ok()?;
        stream.write_all(b"GET /healthz HTTP/1.0\r\n\r\n").ok()?;
        let answer = io::read_to_string(stream).ok()?;
        Some(answer.split(' ').nth(1)? == "200")
    }

    pub(crate) fn keep_probing(&self, history: &History, is_over: &AtomicBool) {
        while !is_over.load(SeqCst) {
            let was_doomed = self.is_doomed.load(SeqCst);
            if self.is_healthy() == Some(false) && !was_doomed && !self.is_doomed.load(SeqCst) {
                history.violate(format!("{} is healthy, but fails /healthz", self.name));
            }
            thread::sleep(Duration::from_millis(200));
        }
    }

    /// Prints the problems and the last lines of the log, and ends the process, for which other threads may wait.
    pub(crate) fn abandon(&self) {
        let problems = self.problems();
        self.stop(true);
        let log = Vec::from(lock(&self.heard).log.clone()).join("\n");
        eprintln!("== {}: {problems:#?}\n{log}", self.name);
    }
}

impl Heard {
    fn take(&mut self, mut line: String) {
        match serde_json::from_str(&line) {
            Ok(Report::Reply(number, reply)) => {
                _ = self.waiting.remove(&number).map(|it| it.send(reply));
            }
            Ok(Report::Leads(token)) => self.token = token,
            Ok(Report::Failed(why)) => self.failure = Some(why),
            Ok(Report::Panics) => self.panics += 1,
            Ok(Report::Followed {
                position,
                is_snapshot,
                lines,
            }) => {
                if is_snapshot {
                    self.has_gap |= !lines.starts_with(&self.lines);
                    self.lines.clear();
                }
                self.lines.extend(lines);
                self.followed = Some(position);
            }
            Err(_) if line.is_empty() => {}
            Err(_) => {
                line.truncate(line.floor_char_boundary(300));
                self.log.push_back(line);
                self.log.drain(..self.log.len().saturating_sub(LOG_LINES));
            }
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.stop(true);
    }
}
