//! Compares the orchestration tables with SwarmKit's, in speed and memory: `cargo xtask bench objects`.

mod nodes;
mod reference;
mod report;
mod saved;
mod tasks;

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;

use self::report::Report;
use crate::effort::Effort;
use crate::swarmkit::Reference;

/// What to compare.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Number of tasks whose memory is counted
    #[arg(long, default_value_t = 100_000)]
    memory_tasks: usize,
    /// Number of tasks to save and restore
    #[arg(long, default_value_t = 1_000_000)]
    saved_tasks: usize,
    #[command(flatten)]
    swarmkit: Reference,
    /// Run with few rounds and tasks: checks that everything works, not how fast it is
    #[arg(long, conflicts_with_all = ["memory_tasks", "saved_tasks"])]
    quick: bool,
    /// Output directory for `objects.json`
    #[arg(long, value_name = "DIR", default_value = "target/bench")]
    out: PathBuf,
}

/// Measures everything, prints the table, and writes `objects.json`.
///
/// # Errors
/// If a measurement fails, or a file cannot be written.
pub(crate) fn run(options: &Options) -> Result<()> {
    let (effort, memory_tasks, saved_tasks) = if options.quick {
        (Effort::QUICK, 2_000, 2_000)
    } else {
        (Effort::FULL, options.memory_tasks, options.saved_tasks)
    };
    let mut report = Report::default();
    nodes::measure(&effort, &options.swarmkit, &mut report)?;
    let go = reference::go(tasks::TYPICAL, memory_tasks, saved_tasks, &options.out)?;
    tasks::measure(memory_tasks, go.as_ref(), &mut report)?;
    saved::measure(saved_tasks, go.as_ref(), &mut report)?;
    let file = report.write(&options.out)?;
    print!("\n{}", report.table());
    println!("{}", file.display());
    Ok(())
}
