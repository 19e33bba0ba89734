//! `cargo xtask bench engine`, `objects`, `pipeline` and `watch`: comparisons with similar software.
//!
//! Each comparison is a subcommand of `store-bench`, with options and a `--help` of its own. This file only builds and starts it.

use anyhow::Result;

use crate::command_line::CommandLine;
use crate::workspace::Metadata;

/// Runs a comparison with additional options.
///
/// # Errors
/// If it cannot be built, or fails.
pub(super) fn run(comparison: &str, options: &[String]) -> Result<()> {
    let out = Metadata::read()?.target_directory.join("bench");
    command(comparison, &out.display().to_string(), options)?.run()
}

/// Returns the command. It writes its files to `out`, unless the options say otherwise.
fn command(comparison: &str, out: &str, options: &[String]) -> Result<CommandLine> {
    // Measure what is published.
    let command = CommandLine::parse("cargo run --quiet --profile dist --package store-bench")?
        .program_args([comparison]);
    let says_where = |option: &String| option == "--out" || option.starts_with("--out=");
    let command = if options.iter().any(says_where) {
        command
    } else {
        command.args(["--out", out])
    };
    Ok(command.args(options))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(comparison: &str, options: &[&str]) -> String {
        let options: Vec<_> = options.iter().map(|word| (*word).to_owned()).collect();
        let command = command(comparison, "target/bench", &options);
        command.unwrap().to_string()
    }

    #[test]
    fn options_are_passed_on() {
        assert_eq!(
            shown("compare", &["--sizes", "10k"]),
            "cargo run --quiet --profile dist --package store-bench -- compare --out target/bench --sizes 10k"
        );
        assert_eq!(
            shown("objects", &["--quick"]),
            "cargo run --quiet --profile dist --package store-bench -- objects --out target/bench --quick"
        );
    }

    #[test]
    fn the_output_directory_can_be_changed() {
        let out = shown("compare", &["--out=x"]);
        assert!(out.ends_with("-- compare --out=x"), "{out}");
    }
}
