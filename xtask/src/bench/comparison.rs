//! `cargo xtask bench engine`, `objects`, `pipeline` and `watch`: comparisons with similar software.
//!
//! Each comparison is a subcommand of `store-bench`, with options and a `--help` of its own. This file only builds and starts it.

use std::path::Path;

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// Runs a comparison with additional options.
///
/// # Errors
/// If it cannot be built, or fails.
pub(super) fn run(comparison: &str, options: &[String]) -> Result<()> {
    command(comparison, &Metadata::read()?.target_directory, options)?.run()
}

/// Returns the command. It writes its files to `target/bench`, unless the options say otherwise.
fn command(comparison: &str, target: &Path, options: &[String]) -> Result<CommandLine> {
    // Measure what is published.
    let command =
        super::store_bench("run --quiet --profile dist", target)?.program_args([comparison]);
    let says_where = |option: &String| option == "--out" || option.starts_with("--out=");
    let command = if options.iter().any(says_where) {
        command
    } else {
        command.args(["--out", &target.join("bench").display().to_string()])
    };
    Ok(command.args(options))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(comparison: &str, options: &[&str]) -> String {
        let options: Vec<_> = options.iter().map(|word| (*word).to_owned()).collect();
        let command = command(comparison, Path::new("target"), &options);
        command.unwrap().to_string()
    }

    #[test]
    fn options_are_passed_on() {
        assert_eq!(
            shown("compare", &["--sizes", "10k"]),
            "cargo run --quiet --profile dist --manifest-path store-core/bench/Cargo.toml --target-dir target \
             -- compare --out target/bench --sizes 10k"
        );
        assert_eq!(
            shown("objects", &["--quick"]),
            "cargo run --quiet --profile dist --manifest-path store-core/bench/Cargo.toml --target-dir target \
             -- objects --out target/bench --quick"
        );
    }

    #[test]
    fn the_output_directory_can_be_changed() {
        let out = shown("compare", &["--out=x"]);
        assert!(out.ends_with("-- compare --out=x"), "{out}");
    }
}
