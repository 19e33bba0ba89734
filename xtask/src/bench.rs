//! `cargo xtask bench [CRATE]...` runs criterion benchmarks; `cargo xtask bench cluster`, `commands`, `transactions` and `watch` run
//! comparisons.
//!
//! Runs only targets of kind `bench`. Plain `cargo bench` would also start the unit tests of every library, whose harness
//! does not understand criterion's arguments.

use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail, ensure};
use clap::{Args, Subcommand};

use crate::command_line::CommandLine;
use crate::workspace::{Metadata, Package};

/// A package outside of the workspace, so that nobody else builds `hiqlite`.
const COMMANDS: &str =
    "cargo run --quiet --release --manifest-path store-core/bench/commands/Cargo.toml";

/// Cargo's option for `store-bench`, which has a workspace of its own so that the tests do not build it.
pub(crate) const STORE_BENCH: &str = "--manifest-path store-core/bench/Cargo.toml";

/// Returns a cargo command for `store-bench`. Its peer `mvcc-core` asks for a newer Rust than we do, but compiles with ours.
pub(crate) fn store_bench(command: &str, target: &Path) -> Result<CommandLine> {
    let line = format!("cargo {command} {STORE_BENCH} --ignore-rust-version --target-dir");
    Ok(CommandLine::parse(&line)?.args([target.display().to_string()]))
}

/// Benchmarks that are programs of their own instead of criterion benchmarks.
#[derive(Subcommand)]
pub(crate) enum ComparisonCommand {
    /// Measure whole clusters beside Docker's own manager and etcd, and draw plots.
    #[command(disable_help_flag = true)]
    Cluster {
        /// Options of the measurement; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        options: Vec<String>,
    },
    /// Compare commands on three members with the writes of `hiqlite`, and measure the reconciler.
    Commands,
    /// Compare transactions with those of `mvcc-core`, `SQLite`, maps under a lock and go-memdb, and print tables.
    Transactions(Clock),
    /// Compare watches with tokio's `broadcast` and go-events, and print a table.
    Watch(Clock),
}

/// How a comparison of `store-bench` measures time.
#[derive(Args)]
pub(crate) struct Clock {
    /// Measure processor time instead of the wall clock. Use it on a machine with other load.
    #[arg(long)]
    processor_time: bool,
}

impl ComparisonCommand {
    /// Runs the benchmark.
    ///
    /// # Errors
    /// If it cannot be built, or fails.
    pub(crate) fn run(&self) -> Result<()> {
        match self {
            Self::Cluster { options } => cluster(options),
            Self::Commands => CommandLine::parse(COMMANDS)?
                .env("CARGO_TARGET_DIR", "target/commands")
                .run(),
            Self::Transactions(clock) => compare("transactions", clock),
            Self::Watch(clock) => compare("watch", clock),
        }
    }
}

/// Runs a comparison of `store-bench`.
fn compare(comparison: &str, clock: &Clock) -> Result<()> {
    // Its release profile differs from that of the workspace, so the two would replace each other's files.
    let target = Metadata::read()?.target_directory.join("store-bench");
    store_bench("run --quiet --release", &target)?
        .program_args([comparison])
        .args(clock.processor_time.then_some("--processor-time"))
        .run()
}

/// Measures the server as `cargo build --release` builds it, and then draws the plots.
fn cluster(options: &[String]) -> Result<()> {
    let target = Metadata::read()?.target_directory;
    let results = target.join("bench/cluster.json").display().to_string();
    CommandLine::parse("cargo bench --package controlapi --bench cluster")?
        .program_args(["--results", &results])
        .args(options)
        .run()?;
    if options
        .iter()
        .any(|option| option == "--help" || option == "-h")
    {
        return Ok(());
    }
    store_bench("run --quiet --bin plot-cluster", &target)?
        .program_args([&results])
        .run()
}

/// Runs the benchmarks of `crates`, or of all crates that have any. `criterion` are arguments for criterion.
///
/// # Errors
/// If a crate does not exist or has no benchmarks, or a benchmark fails.
pub(crate) fn run(crates: &[String], criterion: Vec<String>) -> Result<()> {
    let metadata = Metadata::read()?;
    let mut command = CommandLine::parse("cargo bench")?.args(selection(&metadata, crates)?);
    if !criterion.is_empty() {
        command = command.program_args(criterion);
    }
    command.run()?;
    println!("results: {}", results(&metadata).display());
    Ok(())
}

/// Returns cargo's arguments for the benchmarks of `crates`.
fn selection(metadata: &Metadata, crates: &[String]) -> Result<Vec<String>> {
    let with_some: Vec<_> = metadata
        .members()
        .filter(|member| member.targets_of("bench").next().is_some())
        .collect();
    let names: Vec<_> = with_some
        .iter()
        .map(|member| member.name.as_str())
        .collect();
    ensure!(!names.is_empty(), "no crate has benchmarks");
    if let Some(unknown) = crates.iter().find(|name| !names.contains(&name.as_str())) {
        bail!(
            "no benchmarks in `{unknown}`; crates with benchmarks: {}",
            names.join(", ")
        );
    }
    let chosen = |member: &&&Package| crates.is_empty() || crates.contains(&member.name);
    Ok(with_some
        .iter()
        .filter(chosen)
        .flat_map(|member| {
            let benches = member.targets_of("bench");
            let benches = benches.flat_map(|bench| ["--bench".to_owned(), bench.name.clone()]);
            ["--package".to_owned(), member.name.clone()]
                .into_iter()
                .chain(benches)
        })
        .collect())
}

/// Returns where criterion stores its results.
fn results(metadata: &Metadata) -> PathBuf {
    env::var_os("CRITERION_HOME").map_or_else(
        || metadata.target_directory.join("criterion"),
        PathBuf::from,
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::workspace::Target;

    fn benched() -> Metadata {
        let mut metadata = Metadata::default();
        for name in ["proposer", "store-core"] {
            let targets = &mut metadata.add_member(name, &[]).targets;
            targets.push(Target::new("lib", "lib"));
            targets.push(Target::new("bench", "log"));
        }
        metadata.add_member("xtask", &[]);
        metadata
    }

    #[test]
    fn all_crates_with_benchmarks_are_the_default() {
        let args = selection(&benched(), &[]).unwrap().join(" ");
        assert_eq!(
            args,
            "--package proposer --bench log --package store-core --bench log"
        );
    }

    #[test]
    fn named_crates_only() {
        let args = selection(&benched(), &["store-core".to_owned()]).unwrap();
        assert_eq!(args.join(" "), "--package store-core --bench log");
    }

    #[test]
    fn an_unknown_crate_is_an_error_that_lists_those_with_benchmarks() {
        let error = selection(&benched(), &["xtask".to_owned()]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "no benchmarks in `xtask`; crates with benchmarks: proposer, store-core"
        );
    }
}
