//! Simulation of stores on a replicated log: one thread, virtual time, and replayable random choices.
//!
//! Members gain and lose leadership with proposals in flight; they lag, crash, restart and install checkpoints. Clients
//! call the member that they believe is the leader. Watchers start, fall behind, and resume on any member. At every step
//! and at the end, the simulation compares the stores with the log:
//!
//! - an acknowledged transaction is in the log exactly once, an aborted one never ([`check`]);
//! - versions have no gaps, and every store has the same state, epoch and digest at each version ([`history`]);
//! - every transaction, even a rejected one, read the committed state right before it;
//! - `modify` changes the object right before it, and never finds it stale, although its closure first runs outside of the lock
//!   ([`modification`]);
//! - the report of a batch names exactly the steps and versions that it committed, even if the batch failed ([`batch`]);
//! - versions agree with real time: histories are linearizable;
//! - if a proposal is aborted, so is everything that depends on it;
//! - a watcher that applies its events has the same state as the store, and never hears of a state before it is readable
//!   ([`watcher`]);
//! - a watcher receives exactly the changes that match, even if the log lacks old objects, or it gets an error;
//! - a watcher passes no matching change unless a merged batch says so; each installed state ends it, or is such a batch if it has asked;
//! - every store knows the size of its state, and its quota refuses exactly the transactions that grow beyond it ([`quota`]);
//! - with a quota, stalled watchers together keep no more than their limit, and none loses its buffer within it ([`stalled`]);
//! - every call gets an answer.
//!
//! `SIMULATION_SEED` is the first seed, and `SIMULATION_SEEDS` the number of seeds; `cargo xtask verify` sets them.

mod batch;
mod check;
mod encodings;
mod history;
mod log;
mod member;
mod member_store;
mod modification;
mod operation;
mod quota;
mod report;
mod stalled;
mod state;
mod watcher;
mod world;

use proposer::testing::for_each_seed;

/// Default number of seeds: takes a few seconds.
const SEEDS: u64 = 40;

#[test]
fn stores_on_a_simulated_log_are_consistent() {
    simulate(SEEDS / 8);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn further_stores_on_a_simulated_log_are_consistent() {
    simulate(SEEDS);
}

fn simulate(seeds: u64) {
    let mut tally = check::Tally::default();
    let command = "cargo test --workspace --test store simulation";
    for_each_seed(command, seeds, |seed| tally += world::World::run(seed));
    println!("{tally:?}");
}
