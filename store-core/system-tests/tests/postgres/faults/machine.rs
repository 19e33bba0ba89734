//! Starts, stops and asks the process of an instance, which reaches the server through a proxy of its own.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::thread;
use std::time::Duration;

use proposer_testing::{Flow, Proxy};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;

use super::instance::{Reply, Report, Request, SETUP, Setup};
use crate::support::Site;

const TEST: &str = "faults::commands_apply_once_and_reads_are_linearizable";
const SOCKET: &str = "admin.sock";
/// A client tries another instance after this time, although the first may still act.
const CLIENT_TIMEOUT: Duration = Duration::from_millis(1_500);

pub(super) struct Machine {
    pub(super) proxy: Proxy,
    /// The second host of its URL, which refuses connections unless a fault opens it.
    pub(super) spare: Proxy,
    pub(super) name: String,
    /// The test program that its next start runs.
    program: Mutex<PathBuf>,
    dir: TempDir,
    setup: String,
    process: Mutex<Option<(Child, Arc<Mutex<Heard>>)>>,
}

/// What one process has reported.
#[derive(Default)]
struct Heard {
    waiting: HashMap<u64, mpsc::Sender<Option<Reply>>>,
    requests: u64,
    token: u64,
    failure: Option<String>,
}

impl Machine {
    pub(super) fn new(
        site: &Site,
        mut setup: Setup,
        port: u16,
        declares_pooler: bool,
        program: PathBuf,
    ) -> Self {
        let proxy = Proxy::new(port, Duration::ZERO);
        let (spare, _) = site.proxied();
        spare.set(Flow::Refused);
        setup.url = format!(
            "{}?pgbouncer={declares_pooler}",
            site.url_of([proxy.port(), spare.port()])
        );
        let dir = tempfile::tempdir().unwrap();
        setup.name = format!("machine-{}-", proxy.port());
        setup.socket = dir.path().join(SOCKET);
        let machine = Self {
            proxy,
            spare,
            name: setup.name.clone(),
            program: Mutex::new(program),
            dir,
            setup: serde_json::to_string(&setup).unwrap(),
            process: Mutex::default(),
        };
        machine.restart();
        machine
    }

    pub(super) fn socket(&self) -> PathBuf {
        self.dir.path().join(SOCKET)
    }

    /// Returns the program that this one replaces at the next start.
    pub(super) fn install(&self, program: PathBuf) -> PathBuf {
        std::mem::replace(&mut self.program.lock().unwrap(), program)
    }

    pub(super) fn restart(&self) {
        self.stop(true);
        let mut command = Command::new(&*self.program.lock().unwrap());
        command
            .args(["--exact", TEST, "--nocapture"])
            .env(SETUP, &self.setup);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let (output, heard) = (
            BufReader::new(child.stdout.take().unwrap()),
            Arc::<Mutex<Heard>>::default(),
        );
        *self.process.lock().unwrap() = Some((child, Arc::clone(&heard)));
        thread::spawn(move || {
            let reports = output
                .lines()
                .map_while(Result::ok)
                .filter_map(|line| serde_json::from_str(&line).ok());
            for report in reports {
                let mut heard = heard.lock().unwrap();
                match report {
                    Report::Reply(number, reply) => {
                        if let Some(client) = heard.waiting.remove(&number) {
                            _ = client.send(reply);
                        }
                    }
                    Report::Leads(token) => heard.token = token,
                    Report::Failed(why) => heard.failure = Some(why),
                }
            }
            let mut heard = heard.lock().unwrap();
            heard.waiting.clear();
            heard
                .failure
                .get_or_insert("the process has ended".to_owned());
        });
    }

    /// Without a kill, the process closes its store.
    pub(super) fn stop(&self, is_kill: bool) {
        let process = self.process.lock().unwrap().take();
        if let Some((mut child, _)) = process {
            if is_kill {
                child.kill().unwrap();
            }
            assert!(child.wait().unwrap().success() || is_kill);
        }
    }

    pub(super) fn signal(&self, signal: Signal) {
        let process = self.process.lock().unwrap();
        kill_process(Pid::from_child(&process.as_ref().unwrap().0), signal).unwrap();
    }

    fn heard<T>(&self, of: impl FnOnce(&Heard) -> T) -> Option<T> {
        let process = self.process.lock().unwrap();
        process
            .as_ref()
            .map(|(_, heard)| of(&heard.lock().unwrap()))
    }

    /// Returns the last fencing token of the process.
    pub(super) fn token(&self) -> Option<u64> {
        self.heard(|heard| heard.token)
    }

    pub(super) fn failure(&self) -> Option<String> {
        self.heard(|heard| heard.failure.clone())?
    }

    pub(super) fn ask(&self, request: &Request) -> Option<Reply> {
        let (sender, reply) = mpsc::channel();
        {
            let mut process = self.process.lock().unwrap();
            let (child, heard) = process.as_mut()?;
            let mut heard = heard.lock().unwrap();
            heard.requests += 1;
            let number = heard.requests;
            heard.waiting.insert(number, sender);
            let line = serde_json::to_string(&(number, request)).unwrap() + "\n";
            child.stdin.as_mut()?.write_all(line.as_bytes()).ok()?;
        }
        reply.recv_timeout(CLIENT_TIMEOUT).ok()?
    }

    /// Returns the version of a linearizable read.
    pub(super) fn read(&self) -> Option<u64> {
        match self.ask(&Request::Read)? {
            Reply::Version(version) => Some(version),
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn lines(&self) -> Option<Vec<String>> {
        match self.ask(&Request::Lines)? {
            Reply::Lines(lines) => Some(lines.iter().map(|it| it.trim_end().to_owned()).collect()),
            other => panic!("{other:?}"),
        }
    }

    pub(super) fn problems(&self) -> Option<String> {
        match self.ask(&Request::Problems)? {
            Reply::Problems(problems) => Some(problems.join("; ")),
            other => panic!("{other:?}"),
        }
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.stop(true);
    }
}
