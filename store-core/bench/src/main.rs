//! `store-bench` compares the transactions of `store-core`, and the queue of its watches, with similar libraries.
//!
//! Start it with `cargo xtask bench transactions` or `cargo xtask bench watch`. It starts a [worker](worker) for each system, asks the
//! workers in turns, and prints tables in Markdown. This file only parses and calls.

mod clock;
mod table;
mod transactions;
mod watch;
mod worker;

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
        ["transactions"] => transactions::compare(clock),
        ["transactions", system] => transactions::serve(system, clock),
        ["watch"] => watch::compare(clock),
        ["watch", system] => watch::serve(system, clock),
        _ => bail!("usage: store-bench transactions|watch [SYSTEM] [--processor-time]"),
    }
}
