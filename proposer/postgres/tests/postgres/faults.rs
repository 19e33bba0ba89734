//! Three processes and their server, under seeded faults, while clients send commands and read. `cargo xtask verify postgres` repeats it.
//!
//! A seed chooses the order of the faults, their victims and their lengths. The timing of the processes differs in each run.

mod history;
mod instance;
mod machine;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;
use std::{env, thread};

use proposer::testing::{Random, for_each_seed};
use proposer_testing::Flow;
use rustix::process::Signal;

use self::history::History;
use self::machine::Machine;
use crate::outages::set_standbys;
use crate::support::{Site, until};

const COMMAND: &str = "cargo test --workspace --test postgres faults::";
const CLIENTS: usize = 6;

#[derive(Clone, Copy, Debug)]
enum Fault {
    Kill,
    Close,
    Freeze,
    LostAnswers,
    Silence,
    Crash,
    SynchronousStandby,
    OutdatedStandby,
}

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

fn run(site: Site, seed: u64) {
    let mut random = Random::new(seed);
    let (is_encrypted, is_polling) = (random.one_in(2), random.one_in(4));
    let setups = [(); 3].map(|()| instance::Setup {
        url: String::new(),
        schema: site.name.clone(),
        is_encrypted,
    });
    drop(crate::ledger::Ledger::new(setups[0].database_at(&site.url()).create()).unwrap());
    let machines = &setups.map(|setup| Machine::new(&site, setup, is_polling));
    let (history, has_ended) = (&History::default(), &AtomicBool::new(false));
    let mut world = World {
        site,
        machines,
        history,
        random,
    };
    thread::scope(|scope| {
        let _stop = Stop(has_ended);
        for name in 0..CLIENTS {
            scope.spawn(move || history.run_client(name, machines, has_ended));
        }
        let mut faults = {
            use Fault::{
                Close, Crash, Freeze, Kill, LostAnswers, OutdatedStandby, Silence,
                SynchronousStandby,
            };
            vec![
                Kill,
                Close,
                Freeze,
                LostAnswers,
                Silence,
                Crash,
                SynchronousStandby,
                OutdatedStandby,
            ]
        };
        while !faults.is_empty() {
            let fault = faults.swap_remove(world.random.below(faults.len()));
            world.progress();
            eprintln!("seed {seed}: {fault:?}");
            world.inject(fault);
        }
        world.progress();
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

struct World<'a> {
    site: Site,
    machines: &'a [Machine; 3],
    history: &'a History,
    random: Random,
}

impl World<'_> {
    /// Waits for some commands that begin after this call. Only a loss of writes may end an instance.
    fn progress(&self) {
        let goal = self.history.acknowledged() + CLIENTS + 20;
        until("progress", || {
            self.history.assert_sound();
            for machine in self.machines {
                if let Some(why) = machine.failure() {
                    assert!(
                        why.contains("gone back in time") && self.history.is_losing(),
                        "{why}"
                    );
                    machine.restart();
                }
            }
            (self.history.acknowledged() >= goal).then_some(())
        });
    }

    /// Lets a fault last for less than the lease, or until the others have gone on.
    fn linger(&mut self) {
        if self.random.one_in(3) {
            thread::sleep(Duration::from_millis(self.random.number() % 800));
        } else {
            self.progress();
        }
    }

    fn inject(&mut self, fault: Fault) {
        let leader = (0..3).max_by_key(|at| self.machines[*at].token()).unwrap();
        let victim = &self.machines[(leader + usize::from(self.random.one_in(4))) % 3];
        match fault {
            Fault::Kill | Fault::Close => {
                victim.stop(matches!(fault, Fault::Kill));
                self.linger();
                victim.restart();
            }
            Fault::Freeze => {
                victim.signal(Signal::STOP);
                self.linger();
                victim.signal(Signal::CONT);
            }
            Fault::LostAnswers | Fault::Silence => {
                let is_silent = matches!(fault, Fault::Silence);
                victim.proxy.set(if is_silent {
                    Flow::Silent
                } else {
                    Flow::NoAnswers
                });
                self.linger();
                // Otherwise the old statements now arrive.
                if !is_silent {
                    victim.proxy.cut();
                }
                victim.proxy.set(Flow::Open);
            }
            Fault::Crash => {
                self.site.server.crash();
                self.site.server.resume();
            }
            Fault::SynchronousStandby => {
                let standby = self.site.server.standby("next");
                set_standbys(&self.site.server, "next");
                let state = || {
                    self.site.sql("select sync_state from pg_stat_replication where application_name = 'next'")
                };
                until("the standby", || (state() == "sync").then_some(()));
                self.progress();
                self.site.server.crash();
                standby.run("pg_ctl", &["promote"]);
                self.switch_to(standby);
            }
            Fault::OutdatedStandby => self.lose_writes(),
        }
    }

    fn lose_writes(&mut self) {
        let standby = self.site.server.standby("outdated");
        standby.run("pg_ctl", &["promote"]);
        let kept = standby.sql(&format!(
            "select max(version) from {}.statehouse_log",
            self.site.name
        ));
        self.progress();
        self.history.begin_loss(kept.parse().unwrap());
        self.site.server.crash();
        let has_witnesses = self.random.one_in(2);
        let witnesses = self.machines.iter().filter(|_| !has_witnesses);
        witnesses.clone().for_each(|machine| machine.stop(true));
        self.switch_to(standby);
        witnesses.for_each(Machine::restart);
        self.progress();
        for machine in self.machines {
            until("an instance of the new history", || {
                self.progress();
                machine.read()
            });
        }
        self.history.end_loss();
    }

    fn switch_to(&mut self, server: proposer_testing::PostgresServer) {
        for machine in self.machines {
            machine.proxy.switch_to(server.port());
        }
        self.site.server = Arc::new(server);
    }
}
