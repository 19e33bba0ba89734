//! `cargo xtask verify sanitizers [SANITIZER]...` runs the engine's tests with tools that detect invalid use of memory by
//! `unsafe` code.
//!
//! The compiler's sanitizers check all our code, but not the standard library, which is built without them. `thread.supp`
//! explains the consequences for the thread sanitizer. Valgrind checks all code and also detects uninitialized memory,
//! but not data races or errors on the stack.
//!
//! The unit tests of the engine and of `store-btree` run twice. With the page allocator that is shipped, the tools cannot see that a page
//! was freed and reused. With `--cfg fresh_pages`, each page comes from the global allocator and returns to it at once, so they know its
//! bounds and lifetime.

use std::path::Path;
use std::time::Duration;
use std::{fs, thread};

use anyhow::{Context as _, Result, bail, ensure};
use clap::ValueEnum;

use crate::command_line::CommandLine;
use crate::test;
use crate::workspace::root;

use super::logged::{End, Run};
use super::{PLATFORM, unstable_cargo};

/// A tool that checks the tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Sanitizer {
    /// Use after free, access out of bounds, leaks.
    Address,
    /// Data races.
    Thread,
    /// Uninitialized memory, and what `address` detects on the heap.
    Valgrind,
}

/// The tests of one cargo command.
struct Suite {
    package: Package,
    targets: &'static str,
    /// Runs only tests whose names contain this.
    filter: Option<&'static str>,
    has_fresh_pages: bool,
}

/// A package with tests of the engine.
struct Package {
    name: &'static str,
    /// The path from its directory, where its tests run, to the root of the workspace.
    root: &'static str,
}

const CORE: Package = Package {
    name: "store-core",
    root: "..",
};
const BTREE: Package = Package {
    name: "store-btree",
    root: "../..",
};

/// The tests of the engine: its unit tests, those that compare it with a model, and those of its tree and memory.
const SUITES: &[Suite] = &[
    Suite {
        package: CORE,
        targets: "--lib",
        filter: Some("engine::"),
        has_fresh_pages: false,
    },
    Suite {
        package: CORE,
        targets: "--lib",
        filter: Some("engine::"),
        has_fresh_pages: true,
    },
    Suite {
        package: CORE,
        targets: test::ENGINE,
        filter: None,
        has_fresh_pages: true,
    },
    Suite {
        package: BTREE,
        targets: "--lib",
        filter: None,
        has_fresh_pages: false,
    },
    Suite {
        package: BTREE,
        targets: "--lib",
        filter: None,
        has_fresh_pages: true,
    },
];

/// Number of cases per property test under valgrind, which is about thirty times slower.
const VALGRIND_CASES: &str = "4";

/// A suite has hung if it takes longer than this, with its build.
const SUITE_LIMIT: Duration = Duration::from_hours(2);

/// Runs the sanitizers named in `only`, or all.
///
/// # Errors
/// If a sanitizer is not installed or reports an error, or a test fails.
pub(super) fn run(only: &[Sanitizer]) -> Result<()> {
    run_each(only, Sanitizer::find, |sanitizer| {
        let commands = SUITES.iter().map(|suite| sanitizer.command(suite));
        let logs = root().join(sanitizer.directory());
        run_together(&commands.collect::<Result<Vec<_>>>()?, &logs)
    })
}

/// Runs the suites at the same time, because most of them use one core. Each writes to a file in `logs`, which is printed at its end.
fn run_together(suites: &[CommandLine], logs: &Path) -> Result<()> {
    fs::create_dir_all(logs).with_context(|| format!("failed to create {}", logs.display()))?;
    let run = |number: usize, suite: &CommandLine| {
        let log = logs.join(format!("{number}.log"));
        println!("$ {suite} &> {}", log.display());
        let Run { end, output } = Run::of(suite, &log, SUITE_LIMIT)?;
        print!("{output}");
        ensure!(
            end == End::Passed,
            "`{suite}` {}; its output is in {}",
            end.text(),
            log.display()
        );
        Ok(())
    };
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for (number, suite) in suites.iter().enumerate() {
            threads.push(scope.spawn(move || run(number, suite)));
        }
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("a run does not panic"))
    })
}

/// Runs the sanitizers of `only`, or all. Checks first that each is installed, because a run takes minutes.
fn run_each(
    only: &[Sanitizer],
    find: impl Fn(Sanitizer) -> Result<()>,
    run: impl Fn(Sanitizer) -> Result<()>,
) -> Result<()> {
    let chosen = if only.is_empty() {
        Sanitizer::value_variants()
    } else {
        only
    };
    for sanitizer in chosen {
        find(*sanitizer).with_context(|| format!("`{}` cannot be run", sanitizer.name()))?;
    }
    for sanitizer in chosen {
        let name = sanitizer.name();
        println!("\n==> {name}");
        run(*sanitizer).with_context(|| {
            format!("`{name}` failed; to run only this one: cargo xtask verify sanitizers {name}")
        })?;
    }
    Ok(())
}

impl Sanitizer {
    /// Returns its name on the command line.
    const fn name(self) -> &'static str {
        match self {
            Self::Address => "address",
            Self::Thread => "thread",
            Self::Valgrind => "valgrind",
        }
    }

    /// Returns the directory of its builds and logs, relative to the workspace.
    fn directory(self) -> String {
        format!("target/sanitizers/{}", self.name())
    }

    /// Checks that the required tools are installed.
    ///
    /// # Errors
    /// If a tool is missing. The error says how to install it.
    pub(super) fn find(self) -> Result<()> {
        match self {
            Self::Address | Self::Thread => Ok(()),
            Self::Valgrind if CommandLine::parse("valgrind --version")?.succeeds() => Ok(()),
            Self::Valgrind => bail!("this needs valgrind: apt-get install valgrind"),
        }
    }

    /// Returns the command that runs a suite with it.
    fn command(self, suite: &Suite) -> Result<CommandLine> {
        // A build with other flags must not replace a program that another suite is about to start.
        let (pages, build) = if suite.has_fresh_pages {
            (" --cfg=fresh_pages", "fresh")
        } else {
            ("", "shipped")
        };
        let Package { name, root } = suite.package;
        let test = format!(
            "test --package {name} {} --target {PLATFORM} --target-dir {}/{build}",
            suite.targets,
            self.directory()
        );
        let command = match self {
            Self::Address => unstable_cargo(&test)?
                .env("RUSTFLAGS", format!("-Zsanitizer=address{pages}"))
                .env(
                    "ASAN_OPTIONS",
                    "detect_leaks=1:detect_stack_use_after_return=1",
                )
                .program_args(None::<&str>),
            Self::Thread => unstable_cargo(&test)?
                // The standard library is not instrumented. The compiler rejects that unless we allow it.
                .env(
                    "RUSTFLAGS",
                    format!(
                        "-Zsanitizer=thread -Cunsafe-allow-abi-mismatch=sanitizer --cfg=tsan{pages}"
                    ),
                )
                // The suppressions file explains the second option.
                .env(
                    "TSAN_OPTIONS",
                    format!(
                        "suppressions={root}/xtask/src/verify/thread.supp:force_seq_cst_atomics=1"
                    ),
                )
                .program_args(["--test-threads=1"]),
            Self::Valgrind => CommandLine::parse(&format!("cargo {test}"))?
                .env("RUSTFLAGS", pages.trim_start())
                // Valgrind slows down each instruction, so it pays to have fewer.
                .env("CARGO_PROFILE_DEV_OPT_LEVEL", "1")
                .env("PROPTEST_CASES", VALGRIND_CASES)
                .env(
                    "CARGO_TARGET_X86_64_UNKNOWN_LINUX_GNU_RUNNER",
                    format!(
                        "valgrind --quiet --error-exitcode=1 --leak-check=full \
                         --suppressions={root}/xtask/src/verify/valgrind.supp"
                    ),
                )
                .program_args(["--test-threads=1"]),
        };
        Ok(command.args(["--include-ignored"]).args(suite.filter))
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    fn shown(sanitizer: Sanitizer) -> String {
        sanitizer.command(&SUITES[0]).unwrap().to_string()
    }

    #[test]
    fn the_names_match_the_command_line() {
        for sanitizer in Sanitizer::value_variants() {
            let word = sanitizer.to_possible_value().unwrap();
            assert_eq!(word.get_name(), sanitizer.name());
        }
    }

    #[test]
    fn each_sanitizer_has_its_own_flags_and_directory() {
        let address = shown(Sanitizer::Address);
        assert!(address.starts_with("RUSTC_BOOTSTRAP=1 RUSTFLAGS=-Zsanitizer=address "));
        assert!(address.contains(" cargo test --package store-core --lib"));
        assert!(address.ends_with(
            "--target-dir target/sanitizers/address/shipped -- --include-ignored engine::"
        ));
        let fresh = Sanitizer::Address.command(&SUITES[1]).unwrap().to_string();
        assert!(fresh.contains("=address --cfg=fresh_pages"), "{fresh}");
        assert!(fresh.contains("sanitizers/address/fresh "), "{fresh}");
        let thread = shown(Sanitizer::Thread);
        assert!(thread.contains("-Zsanitizer=thread"), "{thread}");
        assert!(
            thread.ends_with(
                "target/sanitizers/thread/shipped -- --test-threads=1 --include-ignored engine::"
            ),
            "{thread}"
        );
        let valgrind = shown(Sanitizer::Valgrind);
        assert!(valgrind.contains("RUNNER='valgrind "), "{valgrind}");
        assert!(valgrind.contains(" cargo test "), "{valgrind}");
    }

    #[test]
    fn the_suppression_files_exist() {
        for sanitizer in [Sanitizer::Thread, Sanitizer::Valgrind] {
            for (suite, dir) in [(&SUITES[0], "store-core"), (&SUITES[3], "store-core/btree")] {
                let file = format!(
                    "{}/xtask/src/verify/{}.supp",
                    suite.package.root,
                    sanitizer.name()
                );
                let command = sanitizer.command(suite).unwrap().to_string();
                assert!(command.contains(&format!("suppressions={file}")));
                let path = crate::workspace::root().join(dir).join(file);
                assert!(path.exists(), "{}", path.display());
            }
        }
    }

    /// Simulates a machine without valgrind. Returns which sanitizers ran, and the result.
    fn without_valgrind(only: &[Sanitizer]) -> (Vec<Sanitizer>, Result<()>) {
        let ran = RefCell::new(Vec::new());
        let find = |sanitizer| {
            ensure!(sanitizer != Sanitizer::Valgrind, "install it");
            Ok(())
        };
        let run = |sanitizer| {
            ran.borrow_mut().push(sanitizer);
            Ok(())
        };
        let result = run_each(only, find, run);
        (ran.take(), result)
    }

    #[test]
    fn a_missing_sanitizer_is_an_error_unless_only_others_were_named() {
        let (ran, result) = without_valgrind(&[]);
        assert_eq!(ran, []);
        assert_eq!(
            format!("{:#}", result.unwrap_err()),
            "`valgrind` cannot be run: install it"
        );
        let (ran, result) = without_valgrind(&[Sanitizer::Thread]);
        assert_eq!(ran, [Sanitizer::Thread]);
        result.unwrap();
    }

    #[test]
    fn suites_run_at_the_same_time_and_each_must_pass() {
        let dir = tempfile::tempdir().unwrap();
        let run = |scripts: [&str; 2]| {
            let suites = scripts.map(|script| {
                let script = format!("cd \"$0\"; echo 'test result: ok. 1 passed'; {script}");
                CommandLine::parse("sh -c")
                    .unwrap()
                    .args([script])
                    .paths([dir.path()])
            });
            run_together(&suites, dir.path())
        };
        run(["mkfifo pipe", "true"]).unwrap();
        // Neither end of a pipe opens without the other.
        run(["cat pipe", "echo > pipe"]).unwrap();
        for (scripts, log) in [(["false", "true"], "0.log"), (["true", "false"], "1.log")] {
            let error = run(scripts).unwrap_err().to_string();
            assert!(error.ends_with(log), "{error}");
        }
        let empty = run_together(&[CommandLine::parse("true").unwrap()], dir.path());
        let error = empty.unwrap_err().to_string();
        assert!(error.contains("FAILED: no test ran"), "{error}");
    }

    #[test]
    fn a_failure_shows_how_to_repeat_it() {
        let error = run_each(&[], |_| Ok(()), |_| bail!("a race")).unwrap_err();
        let error = format!("{error:#}");
        assert!(error.contains("cargo xtask verify sanitizers address: a race"));
    }
}
