//! Three processes and their server, under seeded faults, while clients send commands and read. `cargo xtask verify postgres` repeats it.
//!
//! A seed chooses the order of the faults, their victims and their lengths. The timing of the processes differs in each run. Of eight
//! seeds, two have the repair off, two have a pooler that the URL declares, and two have one that it does not.
//!
//! If `PREVIOUS_INSTANCE` names this test program of the previous release, the processes begin with that, and are upgraded one at a time
//! between the faults.

mod history;
mod instance;
mod machine;
mod operator;
mod world;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::{env, thread};

use proposer::testing::{Random, for_each_seed, report_progress};

use self::history::History;
use self::machine::Machine;
use self::world::{ACCIDENTS, Fault, LOSSES, OPERATIONS, REFUSALS, World, pooler_of};
use crate::support::{Site, until};

const COMMAND: &str = "cargo test --workspace --test postgres faults::";
const CLIENTS: usize = 6;

/// Stops the clients, also after a panic.
struct Stop<'a>(&'a AtomicBool);

impl Drop for Stop<'_> {
    fn drop(&mut self) {
        self.0.store(true, SeqCst);
    }
}

#[test]
fn commands_apply_once_and_reads_are_linearizable() {
    if let Ok(setup) = env::var(instance::SETUP) {
        return instance::run(&serde_json::from_str(&setup).unwrap());
    }
    for_each_seed(COMMAND, 1, |seed| {
        if let Some(site) = Site::own_server() {
            run(site, seed);
        }
    });
}

/// The proxies of all machines stand for the same two hosts, so each election records them all.
fn share_one_name(site: &Site, machines: &[Machine]) {
    let proxies = machines.iter().flat_map(|it| [&it.proxy, &it.spare]);
    let hosts: Vec<_> = proxies
        .map(|it| format!("127.0.0.1:{}", it.port()))
        .collect();
    site.sql(&format!(
        "create function one_name() returns trigger language plpgsql as $$ begin new.hosts = '{{{}}}'; return new; end $$;
        create trigger one_name before insert or update on statehouse_home for each row execute function one_name();
        update statehouse_home set one = true",
        hosts.join(",")
    ));
}

/// Adds the [`REFUSALS`]. With an upgrade, they come last, and both releases run during the other faults.
fn in_random_order(mut faults: Vec<Fault>, upgrades: bool, random: &mut Random) -> Vec<Fault> {
    faults.extend(REFUSALS.iter().filter(|_| !upgrades));
    for at in 1..faults.len() {
        faults.swap(at, random.below(at + 1));
    }
    if upgrades {
        faults.insert(faults.len() / 2, Fault::Upgrade(1));
        faults.insert(0, Fault::Upgrade(0));
        faults.push(Fault::Upgrade(2));
        faults.extend(REFUSALS);
    }
    faults
}

fn run(site: Site, seed: u64) {
    let mut random = Random::new(seed);
    let is_encrypted = random.one_in(2);
    let (is_pooled, is_declared) = (seed % 8 >= 4, seed % 8 >= 6);
    let mut pooler = None;
    if is_pooled {
        let Some(started) = pooler_of(&site) else {
            return;
        };
        pooler = Some(started);
    }
    let port = pooler.as_ref().map_or(site.server.port(), |it| it.port);
    let previous = env::var_os("PREVIOUS_INSTANCE").map(PathBuf::from);
    let repairs = seed % 4 != 3;
    let setup = instance::Setup {
        url: String::new(),
        schema: site.name.clone(),
        is_encrypted,
        repairs,
        name: "operator".to_owned(),
        socket: PathBuf::new(),
    };
    drop(crate::ledger::Ledger::new(setup.database_at(&site.url()).create()).unwrap());
    let mut faults = [&ACCIDENTS[..], &OPERATIONS, &LOSSES].concat();
    faults.extend([Fault::LaggingStandby; 3].iter().filter(|_| repairs));
    // A pooler keeps its connections to the server, and has its own messages for a refused one.
    faults.retain(|it| !(is_pooled && matches!(it, Fault::CutOver | Fault::ConnectionLimit)));
    let faults = in_random_order(faults, previous.is_some(), &mut random);
    let program = previous.unwrap_or_else(|| env::current_exe().unwrap());
    let machines =
        &[(); 3].map(|()| Machine::new(&site, setup.clone(), port, is_declared, program.clone()));
    share_one_name(&site, machines);
    let (history, has_ended) = (&History::default(), &AtomicBool::new(false));
    let mut world = World {
        site,
        machines,
        history,
        random,
        setup,
        pooler,
    };
    thread::scope(|scope| {
        let _stop = Stop(has_ended);
        for name in 0..CLIENTS {
            scope.spawn(move || history.run_client(name, machines, has_ended));
        }
        world.check_recovery();
        for fault in faults {
            eprintln!("seed {seed}: {fault:?}");
            world.inject(fault);
            report_progress();
            world.check_recovery();
            world.check_rescues(fault);
        }
    });
    let states = machines
        .each_ref()
        .map(|machine| until("the last state", || machine.lines()));
    assert!(
        states[0] == states[1] && states[0] == states[2],
        "the instances differ"
    );
    println!("seed {seed}: {}", history.check(&states[0]));
}
