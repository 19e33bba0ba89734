//! Starts and kills the process of a member, and keeps what it reports.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::{Arc, Mutex, mpsc};
use std::thread::{self, JoinHandle};

use store_core::Position;

use super::member::{Report, SETUP, Setup};
use super::network::Network;
use crate::support::PATIENCE;

pub(super) struct Machine<'a> {
    place: usize,
    dir: PathBuf,
    network: &'a Network,
    process: Mutex<Option<(Child, JoinHandle<()>)>>,
    reports: Arc<Mutex<Reports>>,
}

#[derive(Default)]
struct Reports {
    term: u64,
    followed: Option<Position>,
    lines: Vec<(u64, String)>,
    callers: BTreeMap<String, mpsc::Sender<Option<u64>>>,
}

impl<'a> Machine<'a> {
    pub(super) fn new(place: usize, dir: PathBuf, network: &'a Network) -> Self {
        let machine = Self {
            place,
            dir,
            network,
            process: Mutex::default(),
            reports: Arc::default(),
        };
        machine.start();
        machine
    }

    pub(super) fn start(&self) {
        let setup = Setup {
            place: self.place,
            dir: self.dir.clone(),
            routes: self.network.routes[self.place].clone(),
            followed: self.reports.lock().unwrap().followed,
        };
        let mut child = Command::new(std::env::current_exe().unwrap())
            .args(["processes::commands_apply_once", "--nocapture"])
            .env(SETUP, serde_json::to_string(&setup).unwrap())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let output = BufReader::new(child.stdout.take().unwrap()).lines();
        let (reports, target) = (
            Arc::clone(&self.reports),
            Arc::clone(&self.network.targets[self.place]),
        );
        let reader = thread::spawn(move || {
            for report in output.filter_map(|line| serde_json::from_str(&line.unwrap()).ok()) {
                let mut reports = reports.lock().unwrap();
                match report {
                    Report::Listens(address) => *target.lock().unwrap() = Some(address),
                    Report::Leads(term) => reports.term = term,
                    Report::Answer(text, token) => {
                        reports.callers.remove(&text).unwrap().send(token).unwrap();
                    }
                    Report::Followed {
                        position,
                        is_snapshot,
                        lines,
                    } => {
                        if is_snapshot {
                            assert!(lines.starts_with(&reports.lines), "a snapshot hides no gap");
                            reports.lines.clear();
                        }
                        reports.lines.extend(lines);
                        reports.followed = Some(position);
                    }
                }
            }
            *target.lock().unwrap() = None;
        });
        *self.process.lock().unwrap() = Some((child, reader));
    }

    pub(super) fn kill(&self) {
        if let Some((mut child, reader)) = self.process.lock().unwrap().take() {
            child.kill().and_then(|()| child.wait()).unwrap();
            reader.join().unwrap();
            self.reports.lock().unwrap().callers.clear();
        }
    }

    /// Returns the token, or `None` if the call has failed.
    pub(super) fn append(&self, text: &str) -> Option<u64> {
        let (caller, answer) = mpsc::channel();
        let mut process = self.process.lock().unwrap();
        let input = process.as_mut()?.0.stdin.as_mut()?;
        self.reports
            .lock()
            .unwrap()
            .callers
            .insert(text.to_owned(), caller);
        writeln!(input, "{text}").ok()?;
        drop(process);
        answer.recv_timeout(PATIENCE).ok()?
    }

    /// Returns the last term that the member has led.
    pub(super) fn term(&self) -> u64 {
        self.reports.lock().unwrap().term
    }

    /// Returns what the member has followed, across its restarts.
    pub(super) fn lines(&self) -> Vec<(u64, String)> {
        self.reports.lock().unwrap().lines.clone()
    }
}

impl Drop for Machine<'_> {
    fn drop(&mut self) {
        self.kill();
    }
}
