//! `cargo xtask verify [WHAT]` runs checks that are too slow, or need too much, for every change. The default is the gate: all
//! simulations and fault checks that need no root.
//!
//! The subcommands of `verify` are not part of `ci`, because they are slow or need more than a stable toolchain. If a tool is missing, they
//! fail and say what to install.
//!
//! `verify mutations [PART]...` inserts known bugs into a copy of the workspace, and checks that the simulations of `stores`, `cluster` and
//! `updates`, or single `tests`, detect each. The part `postgres` weakens the fence of that log, `rig` breaks each rule of a whole
//! service, and `flushes` skips one `fsync` at a time. `--resume` continues an interrupted run.
//!
//! | command | needs | detects | does not detect |
//! |---|---|---|---|
//! | `sanitizers address` | | use after free, access out of bounds, leaks | errors inside the standard library |
//! | `sanitizers thread` | | data races | atomics with too weak an ordering (`src/verify/thread.supp` says why); contended standard locks cause false reports |
//! | `sanitizers valgrind` | valgrind | the same as `address`, uninitialized memory, and errors inside the standard library | data races, errors on the stack |
//! | `loom` | | interleavings in which a model in `watch-queue/tests/loom.rs` or `store-core/tests/loom.rs` fails | anything outside the models |
//! | `fuzz` | a C++ compiler | operations after which a store differs from a plain map | bugs that need several threads |
//!
//! `PROPTEST_CASES` sets the number of cases per property test. `LOOM_MAX_PREEMPTIONS` (default 3) limits how often loom interrupts a
//! thread. If the fuzzer finds a failing input, save it in `store-core/fuzz/corpus`: `store-core/tests/store/corpus.rs` then runs it with
//! the other tests.

mod checks;
mod copy;
mod docker;
mod fuzz;
mod gate;
mod logged;
pub(crate) mod loom;
mod mesh;
mod minimum_versions;
mod mutations;
mod networks;
mod package;
mod page;
mod platforms;
mod released;
mod repeat;
mod sanitizers;
mod upgrade;

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Result, ensure};
use clap::{Args, Subcommand};

use self::checks::{Check, RELEASE, Unit};
use self::gate::{Gate, Row};
use self::repeat::random_seed;
use self::sanitizers::Sanitizer;
use crate::command_line::{self, CommandLine};
use crate::workspace::Metadata;

/// The default budget of the gate.
const MINUTES: u32 = 15;

/// The only platform on which sanitizers and fuzzing are supported. With an explicit target, cargo does not instrument
/// build scripts.
const PLATFORM: &str = "x86_64-unknown-linux-gnu";

/// Returns the command `cargo` with `arguments`. Its compiler accepts the unstable flags of the sanitizers, whose libraries each toolchain has.
fn unstable_cargo(arguments: &str) -> Result<CommandLine> {
    Ok(CommandLine::parse(&format!("cargo {arguments}"))?.env("RUSTC_BOOTSTRAP", "1"))
}

/// The options of the gate.
#[derive(Args)]
pub(crate) struct Options {
    /// The time for all checks, after their build. Each check runs at least once, even if that takes longer.
    #[arg(long, value_name = "N", default_value_t = MINUTES)]
    minutes: u32,
    /// The first seed. Default: a random number, or 0 with `--seeds`.
    #[arg(long, value_name = "S")]
    seed: Option<u64>,
    /// Run only the simulation of stores, with this number of seeds.
    #[arg(long, value_name = "N", conflicts_with = "minutes")]
    seeds: Option<u64>,
}

/// The check to run.
#[derive(Subcommand)]
pub(crate) enum What {
    /// Simulate clusters whose machines, disks and networks fail, with N seeds, starting at S.
    Cluster {
        /// Number of seeds. One takes a few seconds.
        #[arg(long, value_name = "N", default_value_t = 1_000)]
        seeds: u64,
        /// The first seed.
        #[arg(long, value_name = "S", default_value_t = 0)]
        seed: u64,
    },
    /// Start journals, members and managers on the directories that a power loss can leave, with N seeds, starting at S.
    PowerLoss {
        /// Number of seeds. One tries about a thousand directories.
        #[arg(long, value_name = "N", default_value_t = 100)]
        seeds: u64,
        /// The first seed.
        #[arg(long, value_name = "S", default_value_t = 0)]
        seed: u64,
    },
    /// Repeat the tests of CI with other seeds, and enforce their limits on real time.
    Tests(repeat::Options),
    /// Run the engine's tests with the address sanitizer, the thread sanitizer and valgrind.
    Sanitizers {
        /// Which of them to run. Default: all.
        #[arg(value_name = "SANITIZER", value_enum)]
        only: Vec<Sanitizer>,
    },
    /// Model check the synchronization between threads, in every interleaving.
    Loom {
        /// Run only models whose names contain this text.
        #[arg(value_name = "MODEL")]
        only: Option<String>,
    },
    /// Kill, pause and cut off real managers while clients write. Prints how long no write succeeded. Then test sick machines, wrong
    /// clocks, and 10 000 streams of each kind through a follower.
    Managers {
        /// Number of faults. One takes about five seconds.
        #[arg(long, value_name = "N", default_value_t = 100)]
        rounds: u32,
    },
    /// Take three managers from the last release to this build and back, while clients write and watch. Builds that release once.
    Upgrade,
    /// Run a whole service on each log, under all faults of its processes, disks, networks, clients and database.
    Rig {
        /// The time for all seeds, after their build. One takes about six minutes.
        #[arg(long, value_name = "N", default_value_t = 80)]
        minutes: u32,
        /// The first seed. Default: a random number.
        #[arg(long, value_name = "S")]
        seed: Option<u64>,
    },
    /// Crash, stall and replace the server of three instances of the log in `PostgreSQL`, while clients send commands and
    /// read. Half of the time goes to rolling upgrades from the last release, which it builds once. Needs the programs of `PostgreSQL`, and takes those on the `PATH` first.
    Postgres {
        /// The time for all seeds, after their build. One takes about five minutes.
        #[arg(long, value_name = "N", default_value_t = 20)]
        minutes: u32,
        /// The first seed. Default: a random number.
        #[arg(long, value_name = "S")]
        seed: Option<u64>,
    },
    /// Test overlay networks: the allocation of addresses, real Docker Engines, and traffic in an emulated machine.
    Networks(networks::Options),
    /// Type the library's tutorial into a new package, and run it. Needs `curl` and the programs of `PostgreSQL`.
    Tutorial,
    /// Test the page and the streams of `store-inspect` in headless Chromium. Needs `npm`, `chromium` and `nginx`.
    Page,
    /// Test Docker's API with docker, docker-py and Traefik.
    Docker,
    /// Take over swarms of real Docker Engines, and go back. Needs root.
    Takeover,
    /// Give machines new addresses and expired certificates, with stated and with Docker's own manager. Needs root.
    Machines,
    /// Install the package in a throwaway copy of this machine, and run a stack under its systemd. Needs root.
    Package {
        /// Build nothing, and pack the programs in this directory, such as `target/dist`.
        #[arg(long, value_name = "DIR")]
        programs: Option<PathBuf>,
    },
    /// Check that the workspace compiles for macOS, and the five layers for Windows, without warnings. Links and runs nothing.
    Platforms,
    /// Check that the libraries compile with the oldest dependencies that their manifests allow.
    MinimumVersions,
    /// Insert known bugs into a copy of the workspace, and check that the simulations detect them.
    Mutations(mutations::Options),
    /// Fuzz a store with random operations, and compare it with a plain map.
    Fuzz {
        /// How long to run, in seconds.
        #[arg(long, value_name = "N", default_value_t = 60)]
        seconds: u32,
        /// The fuzz target.
        #[arg(default_value = fuzz::TARGETS[0], value_parser = fuzz::TARGETS)]
        target: String,
    },
}

/// Runs the given check, or the gate.
///
/// # Errors
/// If the check fails, or a tool is missing. The error says how to install it.
pub(crate) fn run(what: Option<&What>, options: &Options) -> Result<()> {
    let Some(what) = what else {
        return match options.seeds {
            Some(count) => checks::stores()?.run(range(options.seed.unwrap_or(0), count)),
            None => gate(
                checks::all()?,
                options.minutes,
                options.seed.unwrap_or_else(random_seed),
            ),
        };
    };
    // A check that has not run has not passed: see proposer/testing.
    command_line::export("TESTS_REQUIRE", "all");
    match what {
        What::Cluster { seeds, seed } => checks::cluster()?.run(range(*seed, *seeds)),
        What::PowerLoss { seeds, seed } => checks::power_losses(None)?.run(range(*seed, *seeds)),
        What::Tests(options) => repeat::run(options),
        What::Managers { rounds } => {
            checks::managers(RELEASE)?.run(0..u64::from(*rounds))?;
            checks::sick_machines(RELEASE)?
                .env("STREAMS", "10000")
                .run(0..1)
        }
        What::Rig { minutes, seed } => gate(
            checks::rig_on_each_log()?,
            *minutes,
            seed.unwrap_or_else(random_seed),
        ),
        What::Postgres { minutes, seed } => {
            let checks = vec![
                checks::postgres_cases()?,
                checks::postgres_limits()?,
                checks::failovers()?,
                checks::postgres_upgrade()?,
            ];
            gate(checks, *minutes, seed.unwrap_or_else(random_seed))
        }
        What::Upgrade => upgrade::run(),
        What::Networks(options) => networks::run(options),
        What::Tutorial => {
            CommandLine::parse("cargo test --workspace --test tutorial -- --ignored")?.run()
        }
        What::Page => page::run(),
        What::Docker => docker::run(),
        What::Takeover => CommandLine::parse("cargo test --workspace --test cli takeover::")?
            .program_args(["--ignored", "--nocapture", "--test-threads=1"])
            .run(),
        What::Machines => CommandLine::parse("cargo test --workspace --test cli machines::")?
            .program_args(["--ignored", "--show-output", "--test-threads=3"])
            .run(),
        What::Package { programs } => package::run(programs.as_deref()),
        What::Platforms => platforms::run(),
        What::MinimumVersions => minimum_versions::run(),
        What::Mutations(options) => mutations::run(options),
        What::Sanitizers { only } => sanitizers::run(only),
        What::Loom { only } => loom::commands(only.as_deref())?
            .iter()
            .try_for_each(CommandLine::run),
        What::Fuzz { seconds, target } => fuzz::run(*seconds, target),
    }
}

const fn range(first: u64, count: u64) -> Range<u64> {
    first..first.saturating_add(count)
}

fn gate(checks: Vec<Check>, minutes: u32, first_seed: u64) -> Result<()> {
    ensure!(
        first_seed <= u64::MAX / 2,
        "the seed {first_seed} leaves no room for further seeds; choose one below 2^63"
    );
    let mut rows = Vec::new();
    for check in checks {
        println!("building: {}", check.name);
        for command in &check.commands {
            command
                .clone()
                .cargo_args(["--no-run", "--quiet"])
                .output()?;
        }
        rows.push(Row::new(check));
    }
    run_rows(
        rows,
        first_seed,
        Duration::from_mins(minutes.into()),
        Duration::from_mins(15),
    )
}

fn run_rows(rows: Vec<Row>, first_seed: u64, budget: Duration, grace: Duration) -> Result<()> {
    let logs = Metadata::read()?.target_directory.join("verify");
    Gate {
        rows,
        first_seed,
        budget,
        grace,
        logs,
    }
    .run()
}

/// Runs the gate and the upgrade, and then the checks that need further tools, as far as this machine has them. Returns the
/// subcommands of `verify` that it has left out.
///
/// # Errors
/// If a check fails.
pub(crate) fn for_release() -> Result<Vec<&'static str>> {
    let first_seed = random_seed();
    gate(checks::all()?, MINUTES, first_seed)?;
    let (mut rows, mut not_run) = (Vec::new(), Vec::new());
    for (name, found) in [
        ("upgrade", Ok(())),
        (
            "tutorial",
            docker::find(&[("psql --version", "apt-get install postgresql")]),
        ),
        ("page", page::find_tools()),
        ("docker", docker::find_clients()),
        ("networks engines", docker::find_engine()),
        ("takeover", docker::find_engine()),
        ("machines", docker::find_engine()),
        // The sanitizers are slow. They run last, so that other failures show early.
        ("sanitizers address", Sanitizer::Address.find()),
        ("sanitizers thread", Sanitizer::Thread.find()),
        ("sanitizers valgrind", Sanitizer::Valgrind.find()),
    ] {
        let command = CommandLine::parse(&format!("cargo xtask verify {name}"))?;
        let mut row = Row::new(Check::new(name, Unit::Once, 0, [command]));
        if let Err(obstacle) = found {
            row.obstacle = Some(obstacle.to_string());
            not_run.push(name);
        }
        rows.push(row);
    }
    // These commands include their builds.
    run_rows(rows, first_seed, Duration::ZERO, Duration::from_hours(2))?;
    // These two boot a machine, which only some hosts can do.
    not_run.extend(["networks mesh", "package"]);
    Ok(not_run)
}
