//! `store-bench` compares the engine of `store-core`, and its watches, with similar libraries, and measures the commit
//! pipeline of a whole store and the orchestration tables.
//!
//! Start it with `cargo xtask bench engine` (which runs `store-bench compare`), `watch`, `pipeline` or
//! `objects`. The first two run this program again for each library and pass, in a process of its own, so that no
//! measurement is affected by the heap of an earlier one. This file only parses and calls.

mod args;
mod case;
mod cluster;
mod compare;
mod counting;
mod dataset;
mod effort;
mod engine;
mod go;
mod measure;
mod objects;
mod pipeline;
mod plot;
mod report;
mod swarmkit;
mod task;
mod watch;

use anyhow::{Context as _, Result};
use clap::Parser as _;
use serde::Serialize;

use args::{Cli, Command};

fn main() -> Result<()> {
    match Cli::parse().command {
        Command::Compare(options) => compare::run(&options),
        Command::Objects(options) => objects::run(&options),
        Command::Pipeline(options) => pipeline::run(&options),
        Command::PlotCluster { results } => cluster::plot(&results),
        Command::Run(options) => print(&measure::run(&options)?),
        Command::Watch(options) => watch::compare::run(&options),
        Command::WatchRun(options) => print(&watch::measure::run(&options)?),
    }
}

/// Prints a result as one line of JSON, for the parent process.
fn print(measured: &impl Serialize) -> Result<()> {
    let line = serde_json::to_string(measured).context("failed to encode the result")?;
    println!("{line}");
    Ok(())
}
