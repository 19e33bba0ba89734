//! The simulations and fault checks that need no root. The gate runs all of them, and subcommands of `verify` run single checks.
//!
//! They select their tests with `--workspace`. With `--package`, cargo would choose other features and build the dependencies again.
//!
//! `cargo xtask verify` builds these checks, and then runs them for 15 minutes, or for `--minutes N`. Each check first runs once, even if
//! that exceeds the budget. The checks with a share then divide the rest of the time. The first seed is random, unless `--seed` sets it.
//!
//! | check | what it runs | share |
//! |---|---|---|
//! | stores | the simulations of stores on a replicated log | 2 |
//! | updates | the simulations of rolling updates and the other control loops | 2 |
//! | power losses | journals, members and managers on a disk that loses power | 4 |
//! | cluster | the simulations of Raft members whose machines, disks and networks fail | 6 |
//! | schema histories | members that upgrade and go back | 1 |
//! | rig | a whole service as processes on each log, with the faults and the rules of `store-core/system-tests/tests/rig`. `verify rig` adds the faults that take minutes. `verify postgres` runs the faults of the database, with a rolling upgrade from the last release, the tests of single faults and a restore of 1 GB | 4 |
//! | managers | three real managers that are killed and paused; with root and `ip`, they are also partitioned | 3 |
//! | control loops | more seeds of the simulations that `cargo test` runs only briefly | |
//! | cluster events | fixed seeds of the cluster's simulation, in which each kind of event must occur, such as a skipped proposal; and eight seeds of forcing by mistake | |
//! | operator | a failover of an operator with 10 000 machines | |
//! | large restore | three members that restore 300 MB; it needs 3 GB of memory | |
//! | sick machines | managers with full disks, wrong clocks and broken streams | |
//! | optimized engine | the tests of the engine and of `store-btree`, which has its `unsafe` code, at optimization level 3 | |
//! | loom | all loom models | |
//! | other tests | the remaining unit tests, and the remaining integration tests that read a seed (`src/seeded.rs`), with the new seed | |
//!
//! The gate stops at the first failure, and prints the command that repeats it. A command also fails if it runs no test, or if it hangs:
//! its limit is twice its planned time, and 15 minutes more. The output of the tests and the managers is in `target/verify`. A table at the
//! end has the seeds or rounds and the result of each check, and lists the skipped tests.

use std::env;
use std::ops::Range;

use anyhow::Result;

use super::{loom, released};
use crate::command_line::CommandLine;
use crate::seeded;
use crate::test::{ENGINE, STORE_CORE};

/// Tests with one row in the table of the gate.
pub(super) struct Check {
    pub(super) name: &'static str,
    pub(super) unit: Unit,
    /// Its part of the time that is left after each check has run once.
    pub(super) share: u32,
    /// Each has at most one filter, so that a filter without a match shows as a command without tests.
    pub(super) commands: Vec<CommandLine>,
}

/// What a check does more of if it has more time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Unit {
    /// Nothing: it runs once. Its random tests start at the first seed.
    Once,
    Seed,
    /// A fault of a real process.
    Round,
}

impl Unit {
    /// Returns the smallest useful number. Five rounds include each kind of fault.
    pub(super) const fn least(self) -> u64 {
        match self {
            Self::Once | Self::Seed => 1,
            Self::Round => 5,
        }
    }
}

impl Check {
    pub(super) fn new(
        name: &'static str,
        unit: Unit,
        share: u32,
        commands: impl Into<Vec<CommandLine>>,
    ) -> Self {
        Self {
            name,
            unit,
            share,
            commands: commands.into(),
        }
    }

    /// Sets a variable for all commands.
    pub(super) fn env(mut self, name: &'static str, value: &str) -> Self {
        for command in &mut self.commands {
            *command = command.clone().env(name, value);
        }
        self
    }

    /// Returns the commands that run these seeds, or as many rounds.
    pub(super) fn with(&self, seeds: &Range<u64>) -> Vec<CommandLine> {
        let (first, count) = (
            seeds.start.to_string(),
            (seeds.end - seeds.start).to_string(),
        );
        let sized = |command: CommandLine| match self.unit {
            Unit::Once => command
                .env("SIMULATION_SEED", &first)
                .env("PROPTEST_RNG_SEED", &first),
            Unit::Seed => command
                .env("SIMULATION_SEED", &first)
                .env("SIMULATION_SEEDS", &count),
            Unit::Round => command.env("CLUSTER_ROUNDS", &count),
        };
        self.commands.iter().cloned().map(sized).collect()
    }

    /// Runs the check with its output on the terminal.
    pub(super) fn run(&self, seeds: Range<u64>) -> Result<()> {
        self.with(&seeds).iter().try_for_each(CommandLine::run)
    }
}

/// Returns the checks of the gate. Those with the quickest first result come first.
pub(super) fn all() -> Result<Vec<Check>> {
    // A failover that takes too long is a failure. Other skips, such as partitions without root, show in the table.
    let required =
        env::var("TESTS_REQUIRE").map_or(String::new(), |given| given + ",") + "fast-machine";
    Ok(vec![
        stores()?,
        updates(SIMULATION)?,
        power_losses(None)?,
        cluster()?,
        schema_histories()?,
        evolution("")?,
        rig("rig", "")?,
        managers(DEBUG)?.env("TESTS_REQUIRE", &required),
        generated_types()?,
        control_loops()?,
        cluster_events()?,
        operator()?,
        large_restore()?,
        sick_machines(DEBUG)?,
        optimized_engine()?,
        Check::new("loom", Unit::Once, 0, loom::commands(None)?),
        other_seeded_tests()?,
    ])
}

/// The build of `cargo test --workspace`, which has all assertions.
const DEBUG: &str = "--workspace";
/// The server as users run it.
pub(super) const RELEASE: &str = "--release --package stated";

/// The module of the simulations of stores, updates and clusters, in [`seeded::SIMULATED`].
const SIMULATION: &str = "simulation::";
/// Part of the name of each test that simulates a power loss.
const POWER_LOSS: &str = "power_loss";
/// The test program of a whole service under faults.
const RIG: &str = "rig";
/// Its test with the faults of the database.
const FAILOVERS: &str = "across_failovers";

/// Without `--nocapture`, a simulation that ends its stuck process would lose the line with its seed.
fn tests(build: &str, target: &str, filter: &str) -> Result<CommandLine> {
    CommandLine::parse(&format!(
        "cargo test {build} {target} -- {filter} --nocapture"
    ))
}

/// Returns the options that select the unit tests and [`seeded::PROGRAMS`].
fn whole_programs() -> String {
    format!("--lib --test {}", seeded::PROGRAMS.join(" --test "))
}

pub(super) fn stores() -> Result<Check> {
    let command = tests(DEBUG, "--test store", SIMULATION)?;
    Ok(Check::new("stores", Unit::Seed, 2, [command]))
}

/// Returns the simulations of the control loops whose names contain `filter`.
pub(super) fn updates(filter: &str) -> Result<Check> {
    let command = tests(DEBUG, "--test loops", filter)?;
    Ok(Check::new("updates", Unit::Seed, 2, [command]))
}

/// Returns the simulations that `cargo test` runs only briefly. The row `updates` has time for too few of their seeds.
fn control_loops() -> Result<Check> {
    let seeds = [
        ("clocks", "20"),
        ("evenness", "60"),
        ("global_updates", "20"),
        ("harmless", "40"),
        ("healthy", "6"),
        ("sizes", "10"),
        ("stories", "8"),
    ];
    let mut commands = Vec::new();
    for (module, seeds) in seeds {
        let command = tests(DEBUG, "--test loops", &format!("{SIMULATION}{module}::"))?;
        commands.push(command.env("SIMULATION_SEEDS", seeds));
    }
    Ok(Check::new("control loops", Unit::Once, 0, commands))
}

/// Optimizing this one crate makes a seed three times as fast. The other packages only select features, as in `STORE_CORE`.
const CLUSTER: &str = "-p proposer-raft -p store-system-tests -p xtask --config profile.dev.package.proposer-raft.opt-level=1";

pub(super) fn cluster() -> Result<Check> {
    let command = tests(CLUSTER, "--lib", SIMULATION)?;
    Ok(Check::new("cluster", Unit::Seed, 6, [command]))
}

fn cluster_events() -> Result<Check> {
    let command = tests(CLUSTER, "--lib", "each_kind_of_event_occurs --ignored")?;
    // A seed of this simulation takes long, so the row `cluster` has time for only a few.
    let forces = tests(CLUSTER, "--lib", "simulation::no_force")?.env("SIMULATION_SEEDS", "8");
    Ok(Check::new(
        "cluster events",
        Unit::Once,
        0,
        [command, forces],
    ))
}

/// Returns the simulations of power losses in one test program, or in all.
pub(super) fn power_losses(program: Option<&str>) -> Result<Check> {
    let all = format!("--test raft {}", whole_programs());
    let command = tests(DEBUG, program.unwrap_or(&all), POWER_LOSS)?;
    Ok(Check::new("power losses", Unit::Seed, 4, [command]))
}

/// Returns the tests for the planted bugs that no simulation reaches.
pub(super) fn single_tests() -> Result<Check> {
    let commands = [
        tests(DEBUG, "--test feed", "a_result_is_complete")?,
        tests(DEBUG, "--test store", "watch_positions::")?,
        tests(DEBUG, "--test raft", "a_new_member_gets_no_vote")?,
    ];
    Ok(Check::new("single tests", Unit::Once, 0, commands))
}

fn schema_histories() -> Result<Check> {
    let command = tests(DEBUG, "--test raft", "schema_histories::members")?;
    Ok(Check::new("schema histories", Unit::Seed, 1, [command]))
}

/// Returns the histories of changed tables whose names contain `filter`.
pub(super) fn evolution(filter: &str) -> Result<Check> {
    let command = tests(DEBUG, "--test evolution", filter)?;
    Ok(Check::new("evolution", Unit::Seed, 2, [command]))
}

/// Returns the single cases of changed tables.
pub(super) fn evolution_stories() -> Result<Check> {
    let command = tests(DEBUG, "--test evolution", "stories::")?;
    Ok(Check::new("evolution stories", Unit::Once, 0, [command]))
}

fn generated_types() -> Result<Check> {
    let target = "--features store-system-tests/k8s-openapi --test evolution";
    let command = tests(DEBUG, target, "stories::kubernetes::")?;
    Ok(Check::new("generated types", Unit::Once, 0, [command]))
}

/// Returns the tests of the rig that these arguments select.
pub(super) fn rig(name: &'static str, arguments: &str) -> Result<Check> {
    let command = tests(
        DEBUG,
        &format!("--test {RIG}"),
        &format!("{arguments} --ignored"),
    )?;
    Ok(Check::new(name, Unit::Seed, 4, [command]))
}

/// Returns a row for each log, with the faults that take minutes.
pub(super) fn rig_on_each_log() -> Result<Vec<Check>> {
    let rows = [
        ("journal", "on_a_journal"),
        ("raft", "on_three_members"),
        ("postgres", "on_three_instances"),
    ];
    let row = |(name, test)| Ok(rig(name, test)?.env("RIG_FAULTS", "all"));
    rows.into_iter().map(row).chain([failovers()]).collect()
}

pub(super) fn failovers() -> Result<Check> {
    rig("failovers", FAILOVERS)
}

pub(super) fn postgres_upgrade() -> Result<Check> {
    let program = released::postgres_tests()?.display().to_string();
    Ok(rig("postgres upgrade", FAILOVERS)?.env("PREVIOUS_INSTANCE", &program))
}

/// Returns the tests that provoke one fault each, such as those of the fence.
pub(super) fn postgres_cases() -> Result<Check> {
    let commands = [
        tests(
            DEBUG,
            "--lib",
            "state::tests:: prepared::tests:: address::tests::",
        ),
        tests(DEBUG, "--test postgres", "fence:: going_back::"),
        tests(DEBUG, "--test postgres", "repair::"),
        tests(DEBUG, "--test postgres", "halts:: copies:: old_primary::"),
        tests(DEBUG, "--test postgres", "operations:: stops::"),
    ];
    let commands: Vec<_> = commands.into_iter().collect::<Result<_>>()?;
    Ok(Check::new("postgres cases", Unit::Once, 0, commands))
}

pub(super) fn postgres_limits() -> Result<Check> {
    let command = tests(DEBUG, "--test postgres", "slow_limits:: --ignored")?;
    Ok(Check::new("postgres limits", Unit::Once, 0, [command]))
}

fn operator() -> Result<Check> {
    let command = tests(DEBUG, "--test raft", "operator_example:: --include-ignored")?;
    Ok(Check::new("operator", Unit::Once, 0, [command]))
}

fn large_restore() -> Result<Check> {
    let command = tests(
        DEBUG,
        "--test raft",
        "large_restore::full_size:: --include-ignored",
    )?;
    Ok(Check::new("large restore", Unit::Once, 0, [command]))
}

pub(super) fn managers(build: &str) -> Result<Check> {
    let command = tests(
        build,
        "--test cluster_faults",
        "--include-ignored --skip rolling_upgrade::",
    )?;
    Ok(Check::new("managers", Unit::Round, 3, [command]))
}

/// Returns the tests of managers with full disks, wrong clocks and broken streams.
pub(super) fn sick_machines(build: &str) -> Result<Check> {
    let mut commands = Vec::new();
    for filter in ["sick_machines", "remote::clock", "shared_connection"] {
        commands.push(tests(build, "--test server", filter)?.args(["--include-ignored"]));
    }
    Ok(Check::new("sick machines", Unit::Once, 0, commands))
}

/// Returns the small simulations and the property tests. The large simulations, the power losses and the faults have rows of their own.
fn other_seeded_tests() -> Result<Check> {
    let programs = whole_programs();
    let mut commands = vec![CommandLine::parse(&format!(
        "cargo test {DEBUG} {programs} -- --skip {SIMULATION} --skip {POWER_LOSS}"
    ))?];
    for (program, module) in seeded::MODULES {
        if module != POWER_LOSS && program != RIG {
            let filter = format!("{module}:: --include-ignored");
            commands.push(tests(DEBUG, &format!("--test {program}"), &filter)?);
        }
    }
    Ok(Check::new("other tests", Unit::Once, 0, commands))
}

/// Returns the tests of the engine, compiled as users get it. Undefined behaviour often shows only after optimization.
fn optimized_engine() -> Result<Check> {
    let optimized = ["store-btree", "store-core"].map(|package| {
        let set = format!("--config profile.dev.package.{package}");
        format!("{set}.opt-level=3 {set}.debug-assertions=false")
    });
    let optimized = optimized.join(" ");
    let build = format!("{STORE_CORE} --features store-btree/count-page-reads {optimized}");
    let commands = [
        tests(
            &format!("-p store-btree {optimized}"),
            "--lib",
            "--include-ignored",
        )?,
        tests(&build, "--lib", "engine:: --include-ignored")?,
        tests(&build, ENGINE, "--include-ignored")?,
    ];
    Ok(Check::new("optimized engine", Unit::Once, 0, commands))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_reach_the_simulation() {
        assert_eq!(
            stores().unwrap().with(&(7..12))[0].to_string(),
            "SIMULATION_SEED=7 SIMULATION_SEEDS=5 cargo test --workspace --test store -- simulation:: --nocapture"
        );
    }
}
