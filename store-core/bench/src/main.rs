//! `store-bench` compares the transactions and references of `store-core`, and the queue of its watches, with similar libraries.
//!
//! Start it with `cargo xtask bench transactions`, `durable`, `references`, `releases`, `watch` or `workloads`. It starts a
//! [worker](worker) for each system, asks the workers, and prints tables in Markdown. This file only parses and calls.

mod clock;
#[cfg(feature = "durable")]
mod durable;
mod foreign_keys;
mod releases;
mod table;
mod transactions;
mod watch;
mod worker;
#[cfg(feature = "workloads")]
mod workloads;

use std::env;

use anyhow::{Result, bail};

use clock::Clock;

fn main() -> Result<()> {
    let arguments: Vec<_> = env::args().skip(1).collect();
    let mut arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
    let clock = match arguments.pop_if(|last| *last == clock::PROCESSOR_OPTION) {
        Some(_) => Clock::Processor,
        None => Clock::Wall,
    };
    match arguments[..] {
        #[cfg(feature = "durable")]
        ["durable", ref mode @ ..] => durable::compare(mode),
        #[cfg(feature = "durable")]
        ["durable-worker", system, dir] => durable::serve(system, dir.as_ref()),
        ["references"] => foreign_keys::compare(),
        ["releases"] => releases::compare(),
        ["releases", release, dir] => releases::serve(release, dir.as_ref()),
        ["transactions"] => transactions::compare(clock),
        ["transactions", system] => transactions::serve(system, clock),
        ["watch"] => watch::compare(clock),
        ["watch", system] => watch::serve(system, clock),
        #[cfg(feature = "workloads")]
        ["workloads", ref names @ ..] => workloads::compare(names),
        #[cfg(feature = "workloads")]
        ["workloads-worker", workload, system, dir] => {
            workloads::serve(workload, system, dir.as_ref())
        }
        #[cfg(feature = "workloads")]
        ["life-worker", role] => workloads::serve_life(role),
        _ => bail!(
            "usage: store-bench references|releases|transactions|watch [SYSTEM] [--processor-time]"
        ),
    }
}
