//! One whole service, as processes on each log, under seeded faults. `cargo xtask verify rig` repeats it.
//!
//! | rule | its other side | where |
//! |---|---|---|
//! | Commands, mirrors and the reconciler make progress, or a member names the problem and blames the right part. | Each problem clears after its cause. | `world.rs`, and each fault |
//! | If only a restart helps, `/healthz` fails, or the process ends. | A healthy process never fails it. | `faults.rs`, `machine.rs` |
//! | No agent is declared gone, and no lease ends, while only the service fails. | A silent one ends. | `tenants.rs` |
//! | A command's verdict is true, reads are linearizable, and a mirror shows only committed states. | Without faults, all commands succeed. | `history.rs`, `clients.rs` |
//!
//! A seed chooses the order of the faults, their victims and their lengths. The timing of the processes differs in each run.
//!
//! | variable | effect |
//! |---|---|
//! | `RIG_FAULTS` | `all` adds two of the faults that take minutes to each seed. Names with commas, such as `Kill,FullDisk`, select only the named faults |
//! | `PREVIOUS_INSTANCE` | the test program `postgres` of the previous release. In `across_failovers`, the instances begin with it, and are upgraded one at a time |
#![cfg(target_os = "linux")]

mod clients;
mod database;
mod disk;
mod faults;
mod history;
mod ledger;
mod machine;
mod operator;
mod process;
mod protocol;
mod sabotage;
mod setup;
#[expect(dead_code, unused_macros, reason = "for other tests")]
#[path = "../../../../proposer/postgres/tests/conformance/site.rs"]
mod site;
#[expect(dead_code, unused_imports, reason = "for other tests")]
#[path = "../postgres/support.rs"]
mod support;
mod tenants;
mod world;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Instant;
use std::{env, thread};

use proposer::testing::{Random, for_each_seed, report_progress};

use self::clients::Clients;
use self::database::Database;
use self::faults::Fault;
use self::history::History;
use self::machine::Machine;
use self::tenants::Tenants;
use self::world::{Log, World};

/// The number of clients that append lines.
const CLIENTS: usize = 6;

#[test]
#[ignore = "takes minutes: cargo xtask ci ignored"]
fn on_a_journal() {
    if let Ok(setup) = env::var(setup::SETUP) {
        return process::run(&serde_json::from_str(&setup).unwrap());
    }
    for_each_seed(&command("on_a_journal"), 1, |seed| {
        let mut random = Random::new(seed);
        let machine = Machine::with_journal(random.one_in(2));
        let plan = service_faults(Log::Journal, seed, &mut random);
        run(Log::Journal, seed, &[machine], None, plan, random);
    });
}

#[test]
#[ignore = "takes minutes: cargo xtask ci ignored"]
fn on_three_members() {
    for_each_seed(&command("on_three_members"), 1, |seed| {
        let mut random = Random::new(seed);
        let machines = Machine::three_members(random.one_in(2));
        let plan = service_faults(Log::Raft, seed, &mut random);
        run(Log::Raft, seed, &machines, None, plan, random);
    });
}

#[test]
#[ignore = "takes minutes: cargo xtask ci ignored"]
fn on_three_instances() {
    for_each_seed(&command("on_three_instances"), 1, |seed| {
        let mut random = Random::new(seed);
        if let Some((database, machines)) = Database::start(seed, None) {
            let plan = service_faults(Log::Postgres, seed, &mut random);
            run(Log::Postgres, seed, &machines, Some(database), plan, random);
        }
    });
}

#[test]
#[ignore = "takes minutes: cargo xtask ci ignored"]
fn across_failovers() {
    for_each_seed(&command("across_failovers"), 1, |seed| {
        let mut random = Random::new(seed);
        let previous = env::var_os("PREVIOUS_INSTANCE").map(PathBuf::from);
        if let Some((database, machines)) = Database::start(seed, previous.as_deref()) {
            let plan = match previous {
                Some(_) => database.upgrade_plan(&mut random),
                None => plan(database.faults(), &mut random),
            };
            run(Log::Postgres, seed, &machines, Some(database), plan, random);
        }
    });
}

fn command(test: &str) -> String {
    let set = |name| Some(format!("{name}={} ", env::var(name).ok()?));
    let variables = ["RIG_FAULTS", "PREVIOUS_INSTANCE"].into_iter();
    let variables: String = variables.filter_map(set).collect();
    format!("{variables}cargo test --workspace --test rig -- --ignored {test}")
}

/// Returns the faults of the service for a seed, in their order.
fn service_faults(log: Log, seed: u64, random: &mut Random) -> Vec<Fault> {
    let mut faults = [&faults::ACCIDENTS[..], &faults::QUICK].concat();
    match env::var("RIG_FAULTS").as_deref() {
        Err(_) => {}
        Ok("all") => {
            let first = usize::try_from(seed % faults::SLOW.len() as u64).unwrap() * 2;
            faults.extend(faults::SLOW.iter().cycle().skip(first).take(2));
        }
        Ok(_) => faults.extend(faults::SLOW),
    }
    faults.retain(|it| it.fits(log));
    plan(faults, random)
}

/// Returns the faults that `RIG_FAULTS` selects, in a random order.
fn plan(mut faults: Vec<Fault>, random: &mut Random) -> Vec<Fault> {
    if let Some(names) = env::var("RIG_FAULTS").ok().filter(|it| it != "all") {
        faults.retain(|fault| names.split(',').any(|it| fault.is_called(it)));
        assert!(!faults.is_empty(), "this test has none of: {names}");
    }
    shuffle(&mut faults, random);
    faults
}

fn shuffle(faults: &mut [Fault], random: &mut Random) {
    for at in 1..faults.len() {
        faults.swap(at, random.below(at + 1));
    }
}

/// Stops threads. After a panic, it also ends the processes, for which they may wait.
struct Stop<'a>(&'a AtomicBool, &'a [Machine]);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
        if thread::panicking() {
            self.1.iter().for_each(Machine::abandon);
        }
    }
}

fn run(
    log: Log,
    seed: u64,
    machines: &[Machine],
    mut database: Option<Database>,
    plan: Vec<Fault>,
    mut random: Random,
) {
    let history = &History::new(log == Log::Postgres);
    let (clients, tenants) = (&Clients::new(machines, history), &Tenants::new(machines));
    let [lines_end, is_over] = &[(); 2].map(|()| AtomicBool::new(false));
    let mut world = World {
        log,
        machines,
        history,
        clients,
        tenants,
        random: Random::new(random.number()),
    };
    // It leaves too few receipts for the clients that append lines, so it comes after them.
    let (last, plan): (Vec<_>, Vec<_>) =
        plan.into_iter().partition(|it| *it == Fault::FlakyNetwork);
    let began = Instant::now();
    let announce = |fault| {
        eprintln!(
            "{log:?}, seed {seed}, {} s: {fault:?}",
            began.elapsed().as_secs()
        );
    };
    thread::scope(|outer| {
        let _stop = Stop(is_over, machines);
        for machine in machines {
            outer.spawn(|| machine.keep_probing(history, is_over));
        }
        thread::scope(|scope| {
            let _stop = Stop(lines_end, &[]);
            for name in 0..CLIENTS {
                scope.spawn(move || history.run_client(name, machines, lines_end));
            }
            world.check_recovery();
            let mut begin_if_whole = |world: &World<'_>| {
                if world.is_whole() && !clients.have_begun() {
                    tenants.begin(outer, history, is_over);
                    clients.begin(outer, &mut random, is_over);
                    world.check_recovery();
                }
            };
            begin_if_whole(&world);
            for fault in plan {
                announce(fault);
                if clients.have_begun() {
                    tenants.visit();
                }
                match (fault, &mut database) {
                    (Fault::Database(fault), Some(it)) => it.inject(fault, &mut world),
                    _ => faults::inject(fault, &mut world),
                }
                report_progress();
                world.check_recovery();
                if let Some(database) = &database {
                    database.check_rescues(fault, history);
                }
                begin_if_whole(&world);
            }
            world.check_calm();
        });
        println!("{log:?}, seed {seed}: {}", world.check_lines());
        for fault in last {
            announce(fault);
            faults::inject(fault, &mut world);
        }
    });
    history.assert_sound();
    for machine in machines {
        println!("{log:?}, seed {seed}: {}", clients.check(&machine.runs()));
    }
}
