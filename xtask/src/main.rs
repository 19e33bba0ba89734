//! The commands of the workspace: `cargo xtask <command>`.
//!
//! This file only parses the command line; each command has a file of its own. `.ci/run` adds only the linters for other
//! languages to `cargo xtask ci`.

mod background;
mod bench;
mod book;
mod build;
mod ci;
mod codegen;
mod command_line;
mod compat;
mod dead_links;
mod deny;
mod dist;
mod examples;
mod markdown;
mod packages;
mod process_group;
mod readme_program;
mod release;
mod seeded;
mod smoke;
mod test;
mod tidy;
mod verify;
mod watchdog;
mod workspace;

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Result;
use clap::builder::PossibleValuesParser;
use clap::{Parser, Subcommand};

/// Build, test, benchmark and check the workspace.
#[derive(Parser)]
#[command(name = "cargo xtask", bin_name = "cargo xtask")]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Build `stated` and `statectl`, or the named crates, in release mode.
    Build {
        /// Crates of the workspace, such as `store-core`.
        #[arg(value_name = "CRATE")]
        crates: Vec<String>,
    },
    /// Build the two programs for publishing, with all optimizations, and write a Debian package and a tarball beside them.
    Dist {
        /// Build nothing, and pack the programs in this directory, such as `target/release`.
        #[arg(long, value_name = "DIR")]
        programs: Option<PathBuf>,
    },
    /// Run the test command shown in the README: unit, integration and doc tests.
    Test,
    /// Run the criterion benchmarks of all crates, or of the named ones, or a comparison.
    #[command(
        after_help = "Examples: cargo xtask bench store-core\n          cargo xtask bench transactions\n          cargo xtask bench cluster --help",
        args_conflicts_with_subcommands = true,
        disable_help_subcommand = true
    )]
    Bench {
        #[command(subcommand)]
        special: Option<bench::ComparisonCommand>,
        /// Crates, or single programs in their `benches`. Default: all criterion benchmarks.
        #[arg(value_name = "NAME")]
        crates: Vec<String>,
        /// Arguments for criterion: a filter, `--quick`, `--save-baseline NAME`.
        #[arg(last = true, value_name = "ARGS")]
        criterion: Vec<String>,
    },
    /// Run the checks for every change, or the named ones, and stop at the first failure.
    Ci {
        /// Checks to run. They always run in the order of this list.
        #[arg(value_name = "STEP", value_parser = PossibleValuesParser::new(ci::names()))]
        steps: Vec<String>,
    },
    /// Release this commit: check it, record its interfaces and data, date the changelog, commit and tag. Pushes nothing.
    Release {
        /// Leave out the checks that CI has already passed on this commit, except for compatibility.
        #[arg(long)]
        ci_passed: bool,
    },
    /// Check rules about the source tree that the compiler does not check: layers, modules, docs.
    Tidy,
    /// Generate Rust code from the `.proto` files.
    Codegen {
        /// Change nothing. Fail if generated files are out of date, and list them.
        #[arg(long)]
        check: bool,
    },
    /// Run every simulation and fault check that needs no root, within a time budget. Or run one slow check.
    #[command(args_conflicts_with_subcommands = true)]
    Verify {
        #[command(subcommand)]
        what: Option<verify::What>,
        #[command(flatten)]
        options: verify::Options,
    },
}

fn main() -> ExitCode {
    match run(Cli::parse().command) {
        Ok(()) => ExitCode::SUCCESS,
        // The last line says how to fix the problem, so do not print a backtrace below it.
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(command: Command) -> Result<()> {
    match command {
        Command::Build { crates } => build::run(&crates),
        Command::Dist { programs } => dist::run(programs),
        Command::Test => test::run(),
        Command::Bench {
            special: Some(special),
            ..
        } => special.run(),
        Command::Bench {
            special: None,
            crates,
            criterion,
        } => bench::run(&crates, criterion),
        Command::Ci { steps } => ci::run(&steps),
        Command::Release { ci_passed } => release::run(ci_passed),
        Command::Tidy => tidy::run(),
        Command::Codegen { check } => codegen::run(check),
        Command::Verify { what, options } => verify::run(what.as_ref(), &options),
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_command_line_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn bench_cluster_accepts_any_option() {
        let words = ["cargo xtask", "bench", "cluster", "--quick", "--help"];
        let Command::Bench {
            special: Some(bench::ComparisonCommand::Cluster { options }),
            ..
        } = Cli::try_parse_from(words).unwrap().command
        else {
            panic!("another command");
        };
        assert_eq!(options, ["--quick", "--help"]);
    }

    #[test]
    fn bench_separates_crates_from_criterion_arguments() {
        let words = ["cargo xtask", "bench", "store-core", "--", "--quick"];
        let Command::Bench {
            special: None,
            crates,
            criterion,
        } = Cli::try_parse_from(words).unwrap().command
        else {
            panic!("another command");
        };
        assert_eq!(
            (crates, criterion),
            (vec!["store-core".to_owned()], vec!["--quick".to_owned()])
        );
    }
}
