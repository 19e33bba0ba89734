//! Builds the program of the top-level README as a user would, and counts the code that its crate has to compile.
//!
//! Generic code of the store is compiled in the user's crate, and again after each change of a table. Lines of LLVM IR measure that work
//! without a clock.

use std::fs;

use anyhow::{Context as _, Result, ensure};

use crate::command_line::CommandLine;
use crate::markdown;
use crate::workspace::{self, Metadata, root};

/// The count with Rust 1.100. Lower it after each saving, together with the figure in `docs/internals/benchmarks.md`.
const LINES: usize = 59_900;

/// Prints the count.
///
/// # Errors
/// If the program fails, or the count has grown by more than a tenth.
pub(crate) fn check() -> Result<()> {
    let lines = count_lines(&build()?);
    println!("lines of LLVM IR in the crate of the README's program: {lines}");
    ensure!(
        lines <= LINES + LINES / 10,
        "that is more than a tenth above {LINES}; move the new code out of generic functions, as docs/CONTRIBUTING.md describes"
    );
    Ok(())
}

/// Runs the `cargo add` lines and the program, in a new project outside the checkout. Returns the program's LLVM IR.
fn build() -> Result<String> {
    let (readme, dir) = (workspace::readme()?, tempfile::tempdir()?);
    let (project, ir) = (dir.path().join("newcomer"), dir.path().join("main.ll"));
    CommandLine::parse("cargo new --quiet --vcs none")?
        .paths([&project])
        .run()?;
    fs::copy(root().join("Cargo.lock"), project.join("Cargo.lock"))?;
    let example = markdown::first_rust(&readme).context("README.md has no example")?;
    fs::write(project.join("src/main.rs"), example)?;
    let (checkout, target) = (
        root().display().to_string(),
        Metadata::read()?.target_directory,
    );
    let manifest = format!("--manifest-path={}/Cargo.toml", project.display());
    let base = CommandLine::parse("cargo --quiet --offline")?
        .env("CARGO_TARGET_DIR", target.display().to_string());
    let cargo = |line: &str| {
        let words = line.split_whitespace().skip(1);
        base.clone()
            .args(words.map(|word| word.replace("../statehouse", &checkout)))
            .args([&manifest])
    };
    for line in markdown::commands(&readme, "cargo add")?
        .into_iter()
        .chain(["cargo run"])
    {
        cargo(line).run()?;
    }
    let emit = format!("--emit=llvm-ir={}", ir.display());
    cargo("cargo rustc")
        .program_args([&emit, "-Ccodegen-units=1", "-Cdebuginfo=0"])
        .run()?;
    Ok(fs::read_to_string(ir)?)
}

/// Only the instructions within functions are indented.
fn count_lines(ir: &str) -> usize {
    ir.lines().filter(|line| line.starts_with("  ")).count()
}
