//! `cargo xtask verify fuzz [--seconds N] [TARGET]` runs a fuzz target of `store-core/fuzz`.
//!
//! It needs a C++ compiler, but not cargo-fuzz, which would only add flags. The fuzzer starts with
//! the inputs in the source tree and those found by earlier runs. It stores new inputs only below `target`.

use std::fs;

use anyhow::{Context as _, Result, ensure};

use crate::command_line::CommandLine;
use crate::workspace;

use super::{PLATFORM, unstable_cargo};

/// The fuzz targets.
pub(super) const TARGETS: [&str; 1] = ["table"];

/// Branch coverage, which guides libFuzzer; the address sanitizer; debug assertions.
///
/// Does not trace comparisons, as cargo-fuzz would: no input has to guess a number, and since keys are compared byte by
/// byte, tracing takes most of the time.
const FLAGS: &[&str] = &[
    "--cfg=fuzzing",
    "-Zsanitizer=address",
    "-Cpasses=sancov-module",
    "-Cllvm-args=-sanitizer-coverage-level=4",
    "-Cllvm-args=-sanitizer-coverage-inline-8bit-counters",
    "-Cllvm-args=-sanitizer-coverage-pc-table",
    "-Cdebug-assertions",
    "-Ccodegen-units=1",
];

/// Maximum length of an input, in bytes: a few hundred operations.
const BYTES_MAX: u32 = 4096;

/// Timeout for one input, in seconds. The slowest inputs take a tenth of it.
const HANG: u32 = 30;

/// Fuzzes `target` for `seconds`.
///
/// # Errors
/// If an input fails, or a tool is missing. The error says what to do.
pub(super) fn run(seconds: u32, target: &str) -> Result<()> {
    ensure!(
        CommandLine::parse("c++ --version")?.succeeds(),
        "fuzzing needs a C++ compiler for libFuzzer: apt-get install g++"
    );
    build(target)?.run()?;
    for dir in [found(target), failed(target)] {
        let dir = workspace::root().join(dir);
        fs::create_dir_all(&dir).with_context(|| format!("failed to create {}", dir.display()))?;
    }
    fuzz(seconds, target)?.run().with_context(|| {
        format!(
            "an input of `{target}` failed; it lies in {}\n    \
             to keep it as a test: move it to {} and run cargo test --package store-core --test store corpus",
            failed(target),
            kept(target)
        )
    })
}

fn build(target: &str) -> Result<CommandLine> {
    let line = format!(
        "build --manifest-path store-core/fuzz/Cargo.toml --bin {target} --release \
         --target {PLATFORM} --target-dir target/fuzz"
    );
    Ok(unstable_cargo(&line)?.env("RUSTFLAGS", FLAGS.join(" ")))
}

fn fuzz(seconds: u32, target: &str) -> Result<CommandLine> {
    CommandLine::parse(&format!(
        "target/fuzz/{PLATFORM}/release/{target} -max_total_time={seconds} -max_len={BYTES_MAX} \
         -timeout={HANG} -print_final_stats=1 -artifact_prefix={}/ {} {}",
        failed(target),
        found(target),
        kept(target)
    ))
}

/// Returns the directory of the inputs in the source tree.
fn kept(target: &str) -> String {
    format!("store-core/fuzz/corpus/{target}")
}

/// Returns the directory for inputs that increase coverage.
fn found(target: &str) -> String {
    format!("target/fuzz/corpus/{target}")
}

/// Returns the directory for inputs that fail.
fn failed(target: &str) -> String {
    format!("target/fuzz/artifacts/{target}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_target_is_built_with_coverage() {
        let shown = build("table").unwrap().to_string();
        assert!(
            shown.starts_with("RUSTC_BOOTSTRAP=1 RUSTFLAGS='--cfg=fuzzing -Zsanitizer=address ")
        );
        assert!(shown.ends_with(" --target-dir target/fuzz"), "{shown}");
    }

    #[test]
    fn the_fuzzer_never_writes_to_the_source_tree() {
        let shown = fuzz(5, "table").unwrap().to_string();
        assert!(shown.contains(" -max_total_time=5 "), "{shown}");
        assert!(
            shown.ends_with(" target/fuzz/corpus/table store-core/fuzz/corpus/table"),
            "{shown}"
        );
    }

    #[test]
    fn every_target_has_a_source_file_and_saved_inputs() {
        for target in TARGETS {
            let root = workspace::root();
            let source = format!("store-core/fuzz/fuzz_targets/{target}.rs");
            assert!(root.join(source).exists(), "{target}");
            assert!(root.join(kept(target)).exists(), "{target}");
        }
    }
}
