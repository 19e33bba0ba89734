//! `cargo xtask bench [NAME]...` runs the criterion benchmarks, or the named crates and programs; `cargo xtask bench cluster`,
//! `commands`, `durable`, `features`, `references`, `releases`, `transactions`, `watch` and `workloads` run comparisons.
//!
//! Runs only targets of kind `bench`. Plain `cargo bench` would also start the unit tests of every library, whose harness
//! does not understand criterion's arguments.

use std::collections::BTreeSet;
use std::env;
use std::path::{Path, PathBuf};

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};

use crate::command_line::CommandLine;
use crate::readme_program;
use crate::workspace::Metadata;

/// The criterion benchmarks, bottom up: the crate, and the name of its `[[bench]]`. They need no root, and take seconds with `--test`.
/// All other benchmarks are handwritten programs, which run only when they are named.
const CRITERION: &[Program<'static>] = &[
    ("watch-queue", "queue"),
    ("proposer", "commit"),
    ("proposer-journal", "commit"),
    ("proposer-postgres", "commit"),
    ("proposer-raft", "commit"),
    ("store-btree", "tree"),
    ("store-core", "store"),
    ("store-objects", "objects"),
    ("controlapi", "control"),
    ("stated", "control"),
];

/// A crate, and the name of one of its targets of kind `bench`.
type Program<'a> = (&'a str, &'a str);

/// A package outside of the workspace, so that nobody else builds `hiqlite`.
const COMMANDS: &str =
    "cargo run --quiet --release --manifest-path store-core/bench/commands/Cargo.toml";

/// Cargo's option for `store-bench`, which has a workspace of its own so that the tests do not build it.
pub(crate) const STORE_BENCH: &str = "--manifest-path store-core/bench/Cargo.toml";

/// Returns a cargo command for `store-bench`.
pub(crate) fn store_bench(command: &str, target: &Path) -> Result<CommandLine> {
    let line = format!("cargo {command} {STORE_BENCH} --target-dir");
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
    /// Count the lines of LLVM IR that the crate of the README's program compiles.
    Compile,
    /// Compare durable writes and starts with those of `RocksDB`, Tarantool, `SQLite`, redb and fjall, or of another size.
    Durable {
        /// `peers [SYSTEM...]`, which is the default; `growth [SMALL LARGE]` for a journal; or `raft [SMALL LARGE]` for three members.
        mode: Vec<String>,
    },
    /// Time each feature through its public interface, beside `SQLite` or a floor, on each log.
    #[command(disable_help_flag = true)]
    Features {
        /// Cases and options; `--help` lists them.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        options: Vec<String>,
    },
    /// Check that references decide like the foreign keys of `SQLite`.
    References,
    /// Measure the start, the memory and the writes of a release that has added a field, beside its predecessor.
    Releases,
    /// Compare transactions with those of `mvcc-core`, `surrealmx`, `SQLite`, maps under a lock and go-memdb, and print tables.
    Transactions(Clock),
    /// Compare watches with tokio's `broadcast` and go-events, and print a table.
    Watch(Clock),
    /// Compare queries, and durable writes of large objects and of many rows, with `SQLite` and `PostgreSQL`.
    Workloads {
        /// `queries`, `pods`, `orders` or `life`; for the log in `PostgreSQL`, `log`, `log-commands`, `log-pods` or `log-vacuum`. Default: all but the
        /// last.
        names: Vec<String>,
    },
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
            Self::Compile => readme_program::check(),
            Self::Durable { mode } => run_store_bench("--features durable", "durable")?
                .args(mode)
                .run(),
            Self::Features { options } => {
                release_store_bench("--features features --bin features")?
                    .program_args(options)
                    .run()
            }
            Self::References => run_store_bench("", "references")?.run(),
            Self::Releases => run_store_bench("", "releases")?.run(),
            Self::Transactions(clock) => compare("transactions", clock),
            Self::Watch(clock) => compare("watch", clock),
            Self::Workloads { names } => run_store_bench("--features workloads", "workloads")?
                .args(names)
                .run(),
        }
    }
}

/// Runs a comparison of `store-bench`.
fn compare(comparison: &str, clock: &Clock) -> Result<()> {
    run_store_bench("", comparison)?
        .args(clock.processor_time.then_some("--processor-time"))
        .run()
}

/// Returns the command that runs a comparison. `options` are for cargo.
fn run_store_bench(options: &str, comparison: &str) -> Result<CommandLine> {
    Ok(release_store_bench(options)?.program_args([comparison]))
}

fn release_store_bench(options: &str) -> Result<CommandLine> {
    // Its release profile differs from that of the workspace, so the two would replace each other's files.
    let target = Metadata::read()?.target_directory.join("store-bench");
    store_bench(&format!("run --quiet --release {options}"), &target)
}

/// Measures the server as `cargo build --release` builds it, and then draws the plots.
fn cluster(options: &[String]) -> Result<()> {
    let target = Metadata::read()?.target_directory;
    let results = target.join("bench/cluster.json").display().to_string();
    CommandLine::parse("cargo bench --package stated --bench cluster")?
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

/// Runs the benchmarks that `names` select, or all criterion benchmarks. Each program gets `args`.
///
/// # Errors
/// If a name selects nothing, or a benchmark fails.
pub(crate) fn run(names: &[String], args: Vec<String>) -> Result<()> {
    let metadata = Metadata::read()?;
    let programs = selection(&metadata, names)?;
    let mut command = CommandLine::parse("cargo bench")?.args(
        programs
            .iter()
            .flat_map(|&(package, bench)| ["--package", package, "--bench", bench]),
    );
    if !args.is_empty() {
        command = command.program_args(args);
    }
    command.run()?;
    if programs.iter().any(|program| CRITERION.contains(program)) {
        println!("results: {}", results(&metadata).display());
    }
    Ok(())
}

/// Runs each case of the criterion benchmarks once, without measuring.
///
/// # Errors
/// If a benchmark fails.
pub(crate) fn run_once() -> Result<()> {
    // For the whole workspace, as in the tests. For single packages, cargo would build many dependencies again, with other features.
    CommandLine::parse("cargo test --workspace")?
        .args(CRITERION.iter().flat_map(|&(_, bench)| ["--bench", bench]))
        .program_args(["--test"])
        .run()
}

/// Returns the programs that `names` select. A crate stands for its criterion benchmarks, or for its other programs if it has none.
fn selection<'a>(metadata: &'a Metadata, names: &[String]) -> Result<Vec<Program<'a>>> {
    if names.is_empty() {
        return Ok(CRITERION.to_vec());
    }
    let all: Vec<Program<'a>> = metadata
        .members()
        .flat_map(|member| {
            let benches = member.targets_of("bench");
            benches.map(|bench| (&*member.name, &*bench.name))
        })
        .collect();
    let mut selected = Vec::new();
    for name in names {
        let is_named = |(package, bench): &Program<'_>| package == name || bench == name;
        let (criterion, handwritten): (Vec<_>, Vec<_>) = all
            .iter()
            .copied()
            .filter(is_named)
            .partition(|program| CRITERION.contains(program));
        let found = if criterion.is_empty() {
            handwritten
        } else {
            criterion
        };
        ensure!(
            !found.is_empty(),
            "no benchmarks in `{name}`; crates with benchmarks: {}; single programs: {}",
            list(all.iter().map(|(package, _)| *package)),
            list(all.iter().map(|(_, bench)| *bench))
        );
        selected.extend(found);
    }
    Ok(selected)
}

/// Joins names in alphabetical order, without repetitions.
fn list<'a>(names: impl Iterator<Item = &'a str>) -> String {
    Vec::from_iter(names.collect::<BTreeSet<_>>()).join(", ")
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
        for (name, benches) in [
            ("store-core", &["store"][..]),
            ("orchestrator", &["placement"]),
            ("controlapi", &["control"]),
            ("stated", &["cluster", "control"]),
            ("xtask", &[]),
        ] {
            let targets = &mut metadata.add_member(name, &[]).targets;
            targets.push(Target::new("lib", "lib"));
            targets.extend(benches.iter().map(|bench| Target::new("bench", bench)));
        }
        metadata
    }

    #[test]
    fn the_criterion_benchmarks_are_the_default() {
        assert_eq!(selection(&benched(), &[]).unwrap(), CRITERION);
    }

    #[test]
    fn a_handwritten_program_runs_by_its_name_or_if_its_crate_has_no_other() {
        for (name, program) in [
            ("store-core", ("store-core", "store")),
            ("cluster", ("stated", "cluster")),
            ("orchestrator", ("orchestrator", "placement")),
        ] {
            assert_eq!(selection(&benched(), &[name.into()]).unwrap(), [program]);
        }
    }

    #[test]
    fn the_name_of_a_benchmark_selects_it_in_each_crate() {
        let both = [("controlapi", "control"), ("stated", "control")];
        let selected = |name: &str, expected: &[Program<'_>]| {
            assert_eq!(selection(&benched(), &[name.into()]).unwrap(), expected);
        };
        selected("stated", &both[1..]);
        selected("control", &both);
        selected("controlapi", &both[..1]);
    }

    #[test]
    fn an_unknown_name_is_an_error_that_lists_the_known_ones() {
        let error = selection(&benched(), &["xtask".to_owned()]).unwrap_err();
        assert_eq!(
            error.to_string(),
            "no benchmarks in `xtask`; crates with benchmarks: controlapi, orchestrator, stated, store-core; \
             single programs: cluster, control, placement, store"
        );
    }
}
