//! `cargo xtask ci book` builds the book in `docs` into `target/book`. `tidy` checks its links, and `store-book` its Rust.

use anyhow::{Result, ensure};

use crate::command_line::CommandLine;
use crate::test;

/// Builds the book. Without `mdbook`, it says that it skips the step.
///
/// # Errors
/// If the build fails, or if `mdbook` is missing and `TESTS_REQUIRE` demands it.
pub(crate) fn run() -> Result<()> {
    if !CommandLine::parse("mdbook --version")?.succeeds() {
        let missing = "the book needs the program `mdbook` (cargo install --locked mdbook)";
        ensure!(!test::is_required("mdbook"), missing);
        println!("skipped: {missing}");
        return Ok(());
    }
    CommandLine::parse("mdbook build docs")?.run()
}
