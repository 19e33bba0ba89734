//! Both ends of a worker: this program in another process, in the directory of a scenario.
//!
//! A worker takes its role from its arguments, and prints a line when it has started. It then answers each line of its input with a number,
//! and ends with that input.

use std::fs::{self, File};
use std::io::{self, BufRead as _, BufReader, BufWriter, Write as _};
use std::path::Path;
use std::process::{self, Child, ChildStdout, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{env, hint};

use clap::Parser as _;
use statehouse::cli::DataCommand;
use statehouse::prelude::*;

use crate::record::{self, Record, Tables};
use crate::{Result, SHORT_NOTE};

/// The first argument of a worker.
pub(crate) const ARGUMENT: &str = "worker";
const CATCH_UP_TIMEOUT: Duration = Duration::from_mins(10);

/// Dropping it kills the process.
pub(crate) struct Worker {
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl Worker {
    pub(crate) fn start(dir: &Path, role: &[&str]) -> Result<Self> {
        let mut command = Command::new(env::current_exe()?);
        command.arg(ARGUMENT).args(role).current_dir(dir);
        let mut process = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let answers = BufReader::new(process.stdout.take().ok_or("no pipe")?);
        let mut worker = Self { process, answers };
        worker.answer()?;
        Ok(worker)
    }

    pub(crate) fn ask(&mut self, request: &str) -> Result<f64> {
        writeln!(self.process.stdin.as_ref().ok_or("no pipe")?, "{request}")?;
        self.answer()
    }

    fn answer(&mut self) -> Result<f64> {
        let mut line = String::new();
        if self.answers.read_line(&mut line)? == 0 {
            return Err("a worker has ended; its error is above".into());
        }
        Ok(line.trim().parse()?)
    }

    /// Lets it close its store, and waits for its end.
    pub(crate) fn close(mut self) -> Result {
        let status = self.process.wait()?; // This closes its input.
        if !status.success() {
            return Err(format!("a worker has ended with {status}").into());
        }
        Ok(())
    }

    pub(crate) fn resident(&self) -> Result<f64> {
        self.bytes("VmRSS:")
    }

    pub(crate) fn peak(&self) -> Result<f64> {
        self.bytes("VmHWM:")
    }

    fn bytes(&self, label: &str) -> Result<f64> {
        let status = fs::read_to_string(format!("/proc/{}/status", self.process.id()))?;
        let mut words = status.split_whitespace().skip_while(|word| *word != label);
        let kib: f64 = words.nth(1).ok_or("a worker has ended")?.parse()?;
        Ok(kib * 1_024.0)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // An error means that the process has ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// Runs this process as a worker.
pub(crate) fn serve(role: &[String]) -> Result {
    match role.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        ["journal"] => {
            let journal = Journal::open_or_create("journal", JournalOptions::default())?;
            serve_store(&Store::new(journal)?, None)
        }
        ["member", id, addresses] => {
            let members: Vec<_> = (0..).map(MemberId::new).zip(addresses.split(',')).collect();
            let member = Raft::builder(MemberId::new(id.parse()?));
            let raft = Arc::new(member.members(&members).dir(id).open_or_create()?);
            serve_store(&Store::new(Arc::clone(&raft))?, Some(&raft))
        }
        ["data", name, ..] => {
            let mut out = BufWriter::new(File::create(format!("{name}.out"))?);
            DataCommand::try_parse_from(role)?.run::<Tables>(&mut out)?;
            out.flush()?;
            idle()
        }
        ["objects", count] => {
            for number in 0..count.parse()? {
                // Leaked, so that no list of them counts.
                hint::black_box(Arc::into_raw(Arc::new(Record::new(number, SHORT_NOTE))));
            }
            idle()
        }
        _ => Err(format!("unknown role {role:?}").into()),
    }
}

fn idle() -> Result {
    println!("0");
    io::copy(&mut io::stdin(), &mut io::sink())?;
    Ok(())
}

fn serve_store(store: &Store<Tables>, raft: Option<&Raft>) -> Result {
    println!("0");
    for request in io::stdin().lines() {
        let memory = || store.view().memory::<Record>();
        let answer = match request?.split(' ').collect::<Vec<_>>()[..] {
            ["primary"] => memory().indexes[0].bytes,
            ["indexes"] => memory().indexes[1..].iter().map(|it| it.bytes).sum(),
            ["slots"] => memory().slot_bytes,
            ["leads"] => {
                catch_up(store)?;
                store.leading_term().is_some().into()
            }
            ref action => {
                act(store, raft, action)?;
                store.stats().state_bytes.unwrap_or(0).try_into()?
            }
        };
        println!("{answer}");
    }
    store.close();
    // Freeing a million objects would take seconds.
    process::exit(0)
}

fn act(store: &Store<Tables>, raft: Option<&Raft>, action: &[&str]) -> Result {
    match action {
        ["load", objects, note_bytes] => {
            record::load(store, objects.parse()?, note_bytes.parse()?)?;
        }
        ["update", objects, updates] => record::update(store, objects.parse()?, updates.parse()?)?,
        ["backup"] => drop(store.backup().to_file("backup").wait()?),
        ["restore"] => drop(store.restore(BufReader::new(File::open("backup")?))?),
        ["compact"] => raft.ok_or("not a member")?.compact_now().wait()?,
        ["catch-up"] => catch_up(store)?,
        _ => return Err(format!("unknown request {action:?}").into()),
    }
    Ok(())
}

/// Waits until the store has all committed writes. A single read gives up before a large state has arrived.
fn catch_up(store: &Store<Tables>) -> Result {
    let began = Instant::now();
    while let Err(error) = store.view_latest().wait() {
        if began.elapsed() > CATCH_UP_TIMEOUT || store.failure().is_some() {
            return Err(error.into());
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    Ok(())
}
