//! Simulation of a cluster: openraft with the real log, state machine and store, over a simulated network and disk.
//!
//! Everything runs on one thread in virtual time, so a seed replays a run exactly. Members lose their power and what they did not
//! flush; links break, or fail in one direction; single directions of single connections deliver their bytes after an election, or break;
//! disks are slow, hang or fail; round trips take up to 300 ms, and new connections seconds; the clocks jump; members join, leave, replace
//! each other, gain and lose votes; terms leap; states are saved all the time; and a leader refuses some proposals but accepts those built
//! on them.
//!
//! To be replayable, the code of this crate must not depend on the order in which threads end, and every `select!` must be `biased`.
//!
//! At every step, and once the faults have ended, the simulation checks:
//!
//! - an acknowledged write is in the state exactly once, an aborted one never;
//! - so is a command that a client repeats on several members, and its fencing token exceeds all acknowledged ones;
//! - a command that the network has held back is not applied in a later term;
//! - a refused command changes nothing, and each member repeats the value of its first refusal;
//! - versions have no gaps, and agree with real time: writes, reads and transactions without changes are linearizable;
//! - late answers neither confirm a replaced leader nor renew its lease, and its followers do not take its word;
//! - no two members lead one term, and a member has no state before it has what was committed before its addition;
//! - no two members report at once that they lead, if all have the same election timeout;
//! - a leader that is cut off gives up its role, and a change of the voters is completed even if its leader is lost;
//! - a watcher that follows, and resumes on another member, misses nothing, and all watchers see the same;
//! - on a slow network, a connected majority elects a leader and keeps it, after a cold start and without new connections;
//! - a removed member that can reach the cluster ends, also after a restart, and no other member does;
//! - any member can replace any other, also across a lost leader; the number of voters never changes, and a repetition does nothing;
//! - all members report a disk that hangs until it works again, and a leader with such a disk hands over;
//! - writes that time out behind a disk that hangs never undo each other;
//! - the cluster makes progress, and all members have the same state.
//!
//! Debug assertions in `storage` check the log from inside, for example that votes only grow and that nothing committed is truncated.
//! A panic in any task fails the run, although a member catches it, and a restart would hide it.
//!
//! In every third seed, each start of a member has another election timeout.
//!
//! `world/leadership.rs` has a simulation of its own, with the rules for stalling disks, handovers, leases and reads. A third one
//! founds a cluster from a backup while the power fails. A fourth forces a new cluster, and restarts it with the settings for a bootstrap,
//! a backup, a takeover and the force left in place. `world/mistaken_forces.rs` has the rules for forces that contradict each other.
//!
//! `SIMULATION_SEED` is the first seed, and `SIMULATION_SEEDS` the number of seeds; `cargo xtask verify cluster` sets them.

mod clients;
mod disk;
mod leaders;
mod network;
mod node;
mod power;
mod runtime;
mod watcher;
mod world;

use std::cell::Cell;
use std::collections::BTreeMap;
use std::panic;
use std::sync::Once;

use proposer::testing::for_each_seed;
use tokio::runtime::Builder;

use world::World;

pub(crate) use runtime::Runtime;

/// Default number of seeds. One with all faults takes ten seconds in a debug build.
const SEEDS: u64 = 3;

thread_local! {
    static IS_RUNNING: Cell<bool> = const { Cell::new(false) };
    static HAS_PANICKED: Cell<bool> = const { Cell::new(false) };
}

/// Whether this thread runs a simulation. Nothing may run on other threads then.
pub(crate) fn is_running() -> bool {
    IS_RUNNING.get()
}

/// Lets each panic set `HAS_PANICKED` on its thread. Only the hook sees a panic that tokio or a member catches.
fn note_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let report = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            HAS_PANICKED.set(true);
            report(info);
        }));
    });
    HAS_PANICKED.set(false);
}

fn run<T>(seed: u64, course: impl AsyncFnOnce(u64) -> T) -> T {
    let mut runtime = Builder::new_current_thread();
    let runtime = runtime.enable_time().start_paused(true).build().unwrap();
    note_panics();
    IS_RUNNING.set(true);
    runtime::seed(seed);
    let result = runtime.block_on(course(seed));
    // Tasks that are dropped with the runtime may save a state.
    drop(runtime);
    IS_RUNNING.set(false);
    assert!(!HAS_PANICKED.get(), "a task has panicked; see above");
    result
}

/// A debug assertion only stopped its member, which the simulation restarted as after a failed disk.
#[test]
#[should_panic = "a task has panicked"]
fn a_panic_in_a_task_fails_the_run() {
    run(0, async |_| {
        tokio::spawn(async { panic!("an invariant is broken") })
            .await
            .unwrap_err();
    });
}

#[test]
fn a_cluster_survives_all_faults() {
    survive(1);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn further_clusters_survive_all_faults() {
    survive(SEEDS);
}

fn survive(seeds: u64) {
    let command = "cargo test --workspace --lib simulation";
    for_each_seed(command, seeds, |seed| {
        println!("{seed}: {:?}", run(seed, World::run));
    });
}

/// A rule proves nothing if no run reaches it. The seeds are fixed, so that only a change of the code can fail this.
#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn each_kind_of_event_occurs() {
    let mut events = BTreeMap::<_, bool>::new();
    for seed in 0..8 {
        for (kind, has_occurred) in run(seed, World::run).events() {
            *events.entry(kind).or_default() |= has_occurred;
        }
        if events.values().all(|has_occurred| *has_occurred) {
            return;
        }
    }
    panic!("some kinds of events never occur: {events:#?}");
}

#[test]
fn founding_from_a_backup_survives_power_failures() {
    let command = "cargo test --workspace --lib simulation::founding";
    for_each_seed(command, SEEDS, |seed| {
        run(seed, World::found_from_backup);
    });
}

#[test]
fn inits_found_one_cluster_despite_power_failures() {
    let command = "cargo test --workspace --lib simulation::inits";
    for_each_seed(command, SEEDS, |seed| run(seed, World::init_repeatedly));
}

#[test]
fn a_one_time_setting_acts_only_once() {
    let command = "cargo test --workspace --lib simulation::a_one_time";
    for_each_seed(command, 1, |seed| {
        run(seed, World::keep_one_time_settings);
    });
}

#[test]
fn no_force_splits_a_cluster_or_discards_what_a_running_member_has() {
    let command = "cargo test --workspace --lib simulation::no_force";
    for_each_seed(command, 1, |seed| run(seed, World::force_by_mistake));
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn a_seed_replays_a_run() {
    assert_eq!(run(1, World::run), run(1, World::run));
}
