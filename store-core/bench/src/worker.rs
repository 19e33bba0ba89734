//! Workers: each system runs in a process of its own, so that it shares no heap with another one.
//!
//! A worker reads requests from its standard input. Each is a line with the name of a measurement and a number, and the answer is a line
//! with one figure. The worker ends with its input.

use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};

use crate::clock::{Clock, PROCESSOR_OPTION};

/// Where Debian installs the sources of Go packages.
const GOPATH: &str = "/usr/share/gocode";
const GO_PACKAGES: &str =
    "golang-go golang-github-hashicorp-go-memdb-dev golang-github-docker-go-events-dev";

/// The process of one system.
pub(crate) struct Worker {
    pub(crate) system: &'static str,
    process: Child,
    answers: BufReader<ChildStdout>,
}

impl Worker {
    /// Starts a worker for each Rust system of a comparison, and one for the Go system if Go is installed.
    pub(crate) fn start_all(
        comparison: &str,
        rust: &[&'static str],
        go: &'static str,
        clock: Clock,
    ) -> Result<Vec<Self>> {
        let start = |&system| Self::start(env::current_exe()?, comparison, system, clock);
        let mut all = rust.iter().map(start).collect::<Result<Vec<_>>>()?;
        match build_go() {
            Ok(program) => all.push(Self::start(program, comparison, go, clock)?),
            Err(error) => {
                eprintln!("skipping {go}: {error:#}; try `apt-get install {GO_PACKAGES}`");
            }
        }
        Ok(all)
    }

    fn start(
        program: PathBuf,
        comparison: &str,
        system: &'static str,
        clock: Clock,
    ) -> Result<Self> {
        let mut command = Command::new(program);
        command.args([comparison, system]);
        command.args((clock == Clock::Processor).then_some(PROCESSOR_OPTION));
        Self::spawn(&mut command, system)
    }

    pub(crate) fn spawn(command: &mut Command, system: &'static str) -> Result<Self> {
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = started.with_context(|| format!("failed to start {system}"))?;
        let answers = BufReader::new(process.stdout.take().context("the output is a pipe")?);
        Ok(Self {
            system,
            process,
            answers,
        })
    }

    /// Returns the number after a label in one of its files in `/proc`.
    #[cfg(any(feature = "durable", feature = "workloads"))]
    pub(crate) fn figure(&self, file: &str, label: &str) -> Result<f64> {
        figure_in(&format!("/proc/{}/{file}", self.process.id()), label)
    }

    pub(crate) fn ask(&mut self, measurement: &str, number: usize) -> Result<f64> {
        let requests = self.process.stdin.as_mut().context("the input is a pipe")?;
        writeln!(requests, "{measurement} {number}")?;
        let mut answer = String::new();
        ensure!(self.answers.read_line(&mut answer)? > 0, "it has ended");
        Ok(answer.trim().parse()?)
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        // Freeing a million objects would take seconds. An error means that the process has ended already.
        let _ = self.process.kill().and_then(|()| self.process.wait());
    }
}

/// Asks the workers in turns, and returns the figures of each worker in the order of its turns.
pub(crate) fn in_turns(
    workers: &mut [Worker],
    turns: usize,
    measurement: &str,
    number: usize,
) -> Result<Vec<Vec<f64>>> {
    let mut figures = vec![Vec::new(); workers.len()];
    for _ in 0..turns {
        for (worker, figures) in workers.iter_mut().zip(&mut figures) {
            let figure = worker.ask(measurement, number);
            let failed = || format!("{} failed to measure `{measurement}`", worker.system);
            figures.push(figure.with_context(failed)?);
        }
    }
    Ok(figures)
}

/// Asks the workers in turns, and returns the median of each worker.
pub(crate) fn medians(
    workers: &mut [Worker],
    turns: usize,
    measurement: &str,
    number: usize,
) -> Result<Vec<f64>> {
    let figures = in_turns(workers, turns, measurement, number)?;
    Ok(figures.into_iter().map(median).collect())
}

pub(crate) fn median(mut figures: Vec<f64>) -> f64 {
    figures.sort_by(f64::total_cmp);
    figures[figures.len() / 2]
}

/// Answers requests until the input ends.
pub(crate) fn serve(mut measure: impl FnMut(&str, usize) -> Result<f64>) -> Result<()> {
    for request in io::stdin().lines() {
        let request = request?;
        let (measurement, number) = request.split_once(' ').context("a request has two words")?;
        println!("{}", measure(measurement, number.parse()?)?);
    }
    Ok(())
}

/// Returns the resident memory of this process without its code, in bytes.
pub(crate) fn resident_bytes() -> Result<f64> {
    Ok(figure_in("/proc/self/status", "RssAnon:")? * 1024.0)
}

/// Returns the number after a label in a file.
pub(crate) fn figure_in(file: &str, label: &str) -> Result<f64> {
    let text = fs::read_to_string(file)?;
    let mut lines = text.lines();
    let figure = lines.find_map(|line| line.strip_prefix(label)?.split_whitespace().next());
    Ok(figure
        .with_context(|| format!("the kernel reports no `{label}`"))?
        .parse()?)
}

/// Builds the Go program next to this one, and returns its path.
fn build_go() -> Result<PathBuf> {
    let program = env::current_exe()?.with_file_name("store-bench-go");
    let built = Command::new("go")
        .current_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("go"))
        .args(["build", "-o"])
        .arg(&program)
        .env("GO111MODULE", "off")
        .env("GOPATH", GOPATH)
        .status();
    ensure!(
        built.context("failed to start `go`")?.success(),
        "`go build` failed"
    );
    Ok(program)
}
