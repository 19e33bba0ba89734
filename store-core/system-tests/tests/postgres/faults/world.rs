//! The faults, and the rules for what follows them: one server, progress, truth, and no false alarm.
//!
//! Each acknowledged write that a surviving instance holds stays in the log or in a rescued state, unless the operator gives it up with the
//! flag. The operator comes only after a recovery and after a move to a copy, so a needless halt ends the progress.

use std::sync::Arc;
use std::time::Duration;
use std::{env, thread};

use proposer::testing::Random;
use proposer_postgres::{Database, Resume, probe};
use proposer_testing::{Flow, Pooler, PostgresServer};
use rustix::process::Signal;

use super::CLIENTS;
use super::history::History;
use super::instance::{Request, Setup};
use super::machine::Machine;
use super::operator::Operator;
use crate::support::{STANDBYS, Site, rescued_texts, until};

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Kill,
    Close,
    Freeze,
    LostAnswers,
    Silence,
    Crash,
    SynchronousStandby,
    OutdatedStandby,
    LaggingStandby,
    Recovery(Resume),
    LateSurvivor,
    FailingRescue,
    RolloutToCopy,
    /// Of the machine with this index, from the previous release.
    Upgrade(usize),
    CutOver,
    MissingStandby,
    ConnectionLimit,
    NoNotifications,
    ForgottenConnections,
    BlockedCallback,
}

pub(super) const ACCIDENTS: [Fault; 8] = [
    Fault::Kill,
    Fault::Close,
    Fault::Freeze,
    Fault::LostAnswers,
    Fault::Silence,
    Fault::Crash,
    Fault::SynchronousStandby,
    Fault::OutdatedStandby,
];

/// The faults in which instances survive with writes that no repair may restore.
pub(super) const LOSSES: [Fault; 3] = [
    Fault::Recovery(Resume::Rescued),
    Fault::Recovery(Resume::Database),
    Fault::LateSurvivor,
];

/// The faults in which the operator needs an instance's admin socket, which the test program of the previous release lacks.
pub(super) const REFUSALS: [Fault; 2] = [Fault::FailingRescue, Fault::RolloutToCopy];

/// The faults in which only a part of an instance or of the server stops working.
pub(super) const OPERATIONS: [Fault; 6] = [
    Fault::CutOver,
    Fault::MissingStandby,
    Fault::ConnectionLimit,
    Fault::NoNotifications,
    Fault::ForgottenConnections,
    Fault::BlockedCallback,
];

pub(super) struct World<'a> {
    pub(super) site: Site,
    pub(super) machines: &'a [Machine; 3],
    pub(super) history: &'a History,
    pub(super) random: Random,
    pub(super) setup: Setup,
    /// That of the current server, if the instances use one.
    pub(super) pooler: Option<Pooler>,
}

impl Drop for World<'_> {
    fn drop(&mut self) {
        for machine in self.machines.iter().filter(|_| thread::panicking()) {
            eprintln!("{}: {:?}", machine.name, machine.problems());
        }
    }
}

/// Stalled commits must not take the whole pool.
pub(super) fn pooler_of(site: &Site) -> Option<Pooler> {
    site.server.pooler(&site.name, 60)
}

impl World<'_> {
    /// Waits for some commands that begin after this call. No fault may end an instance.
    fn progress(&self) {
        let goal = self.history.acknowledged() + CLIENTS + 20;
        until("progress", || {
            self.history.assert_sound();
            for machine in self.machines {
                assert_eq!(machine.failure(), None);
            }
            (self.history.acknowledged() >= goal).then_some(())
        });
    }

    /// Each instance takes commands again, and then shows no problem.
    pub(super) fn check_recovery(&self) {
        self.progress();
        for machine in self.machines {
            self.history.send_through(machine);
            until("the end of all problems", || {
                machine.problems().filter(String::is_empty)
            });
        }
    }

    fn database(&self) -> Database {
        self.setup.database_at(&self.site.url())
    }

    /// Checks and deletes the states that a fault has made the instances rescue.
    pub(super) fn check_rescues(&self, fault: Fault) {
        let database = self.database();
        let (_, rescued) = probe::doubts(&database).unwrap();
        match fault {
            Fault::Recovery(Resume::Database) | Fault::LateSurvivor => {
                let newest = rescued.last().expect("no state is rescued");
                self.history
                    .assert_rescued(&rescued_texts(&database, newest.version));
            }
            // A follower may have had a row whose outcome the leader has not learned.
            Fault::Recovery(Resume::Rescued) | Fault::LaggingStandby => {}
            _ => assert!(rescued.is_empty(), "{rescued:?}"),
        }
        for state in rescued {
            probe::delete_rescued(&database, state.version).unwrap();
        }
    }

    /// Lets a fault last for less than the lease, or until the others have gone on.
    fn linger(&mut self) {
        if self.random.one_in(3) {
            thread::sleep(Duration::from_millis(self.random.number() % 800));
        } else {
            self.progress();
        }
    }

    fn leader(&self) -> usize {
        (0..3).max_by_key(|at| self.machines[*at].token()).unwrap()
    }

    pub(super) fn inject(&mut self, fault: Fault) {
        let at = (self.leader() + usize::from(self.random.one_in(4))) % 3;
        let victim = &self.machines[at];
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
                let standby = self.site.synchronous_standby();
                self.progress();
                self.site.server.crash();
                standby.promote();
                self.switch_to(standby);
            }
            Fault::OutdatedStandby => self.lose_writes(),
            Fault::LaggingStandby => self.repair_writes(),
            Fault::Recovery(choice) => self.recover(choice),
            Fault::LateSurvivor => self.come_late(),
            Fault::FailingRescue => self.fail_to_rescue(),
            Fault::RolloutToCopy => self.roll_out_to_copy(),
            Fault::Upgrade(at) => self.upgrade(&self.machines[at]),
            Fault::CutOver => self.cut_over(),
            Fault::MissingStandby => self.lose_standby(),
            Fault::ConnectionLimit => self.limit_connections(),
            // The statement fails as it does with a full queue, which would take 8 GB.
            Fault::NoNotifications => {
                self.site
                    .sql("revoke execute on function pg_notify from public");
                self.check_recovery();
                self.site
                    .sql("grant execute on function pg_notify to public");
            }
            Fault::ForgottenConnections => {
                self.machines.iter().for_each(|it| it.proxy.forget());
                self.check_recovery();
                self.machines.iter().for_each(|it| it.proxy.cut());
            }
            Fault::BlockedCallback => {
                victim.ask(&Request::Block(true));
                await_problem(victim, "a callback blocks");
                self.progress();
                victim.ask(&Request::Block(false));
            }
        }
    }

    /// The machine may go back once.
    fn upgrade(&mut self, machine: &Machine) {
        let mut next = env::current_exe().unwrap();
        for _ in 0..if self.random.one_in(3) { 3 } else { 1 } {
            next = machine.install(next);
            machine.stop(self.random.one_in(4));
            self.linger();
            machine.restart();
            self.check_recovery();
        }
    }

    /// The primary becomes read-only, and its standby, which is the second host of the URL, takes over.
    fn cut_over(&mut self) {
        let standby = self.site.server.standby("successor");
        self.site.set("default_transaction_read_only", "on");
        for machine in self.machines {
            await_problem(machine, "does not allow writes");
            assert_eq!(machine.read(), None, "a read on a read-only server");
        }
        self.await_replay(&standby);
        standby.promote();
        for machine in self.machines {
            machine.spare.switch_to(standby.port());
            machine.spare.set(Flow::Open);
        }
        self.check_recovery();
        until("the end of all connections to the former server", || {
            (self.site.connections("true") == 0).then_some(())
        });
        self.machines
            .iter()
            .for_each(|it| it.spare.set(Flow::Refused));
        self.switch_to(standby);
    }

    /// Waits until a standby has all that the primary has now.
    fn await_replay(&self, standby: &PostgresServer) {
        let end = self.site.sql("select pg_current_wal_flush_lsn()");
        let has_all = format!("select pg_last_wal_replay_lsn() >= '{end}'");
        until("the standby", || {
            (standby.sql(&has_all) == "t").then_some(())
        });
    }

    fn lose_standby(&self) {
        self.site.set(STANDBYS, "gone");
        for machine in self.machines {
            await_problem(machine, "commits no write");
        }
        for machine in self.machines {
            assert_eq!(machine.read(), None, "a read without the standby");
        }
        self.site.set(STANDBYS, "");
    }

    /// At least one instance gets no connection.
    fn limit_connections(&self) {
        let role = &self.site.name;
        self.site
            .sql(&format!("alter role {role} connection limit 2"));
        self.site.sql(&format!(
            "select pg_terminate_backend(pid) from pg_stat_activity where usename = '{role}'"
        ));
        let mut problems = self.machines.iter().cycle().map(Machine::problems);
        until("the cause", || {
            problems
                .next()?
                .filter(|it| it.contains("too many connections"))
        });
        self.site
            .sql(&format!("alter role {role} connection limit -1"));
    }

    /// Returns the last version of a copy, once the service has gone beyond it.
    fn leave_behind(&self, copy: &PostgresServer) -> u64 {
        let kept = copy.sql(&format!(
            "select max(version) from {}.statehouse_log",
            self.site.name
        ));
        self.progress();
        kept.parse().unwrap()
    }

    /// No instance survives, so nobody can tell.
    fn lose_writes(&mut self) {
        let standby = self.site.promoted_standby();
        self.history.begin_loss(self.leave_behind(&standby));
        self.site.server.crash();
        self.machines.iter().for_each(|machine| machine.stop(true));
        self.switch_to(standby);
        self.machines.iter().for_each(Machine::restart);
        self.end_failover();
    }

    /// The log halts, and no read succeeds until the command.
    fn recover(&mut self, choice: Resume) {
        let copy = self.site.recovered_copy();
        let kept = self.leave_behind(&copy);
        match choice {
            Resume::Rescued => self.history.begin_repair(),
            Resume::Database => self.history.begin_loss(kept),
        }
        self.site.server.crash();
        self.fail_over_to(copy);
        let leader = &self.machines[self.leader()];
        if self.random.one_in(2) {
            await_problem(leader, "is rescued");
            leader.restart();
        }
        self.await_halt();
        self.operator(self.site.url(), kept, choice).end_halt();
        self.end_failover();
    }

    fn await_halt(&self) {
        for machine in self.machines {
            await_problem(machine, "the log is halted");
            assert_eq!(machine.read(), None, "a read on a halted log");
        }
    }

    fn operator(&self, url: String, kept: u64, wish: Resume) -> Operator<'_> {
        Operator {
            setup: &self.setup,
            url,
            kept,
            wish,
            machines: self.machines,
            old: &[],
            history: self.history,
        }
    }

    fn any_wish(&mut self) -> Resume {
        if self.random.one_in(4) {
            Resume::Database
        } else {
            Resume::Rescued
        }
    }

    /// The only copies of the last writes stay in the instances.
    fn fail_to_rescue(&mut self) {
        let (copy, name) = (self.site.recovered_copy(), self.site.name.clone());
        let right = format!("insert on {name}.statehouse_rescue_part");
        copy.sql(&format!("revoke {right} from {name}"));
        let (kept, wish) = (self.leave_behind(&copy), self.any_wish());
        self.history.begin_repair();
        self.site.server.crash();
        self.fail_over_to(copy);
        self.await_halt();
        self.operator(self.site.url(), kept, wish).end_halt();
        self.end_failover();
        self.site.sql(&format!("grant {right} to {name}"));
    }

    /// One instance gets an outdated dump behind its usual address. The others keep the original, which may have died.
    fn roll_out_to_copy(&mut self) {
        let copy = self.site.restored_dump("--no-comments");
        let (kept, wish) = (self.leave_behind(&copy), self.any_wish());
        self.history.begin_repair();
        let leader = self.leader();
        let [fresh, old @ ..] = [2, 1, 0].map(|at| &self.machines[(leader + at) % 3]);
        if self.random.one_in(2) {
            self.site.server.crash();
        }
        fresh.stop(true);
        fresh.proxy.switch_to(copy.port());
        fresh.restart();
        await_problem(fresh, "the log is halted");
        Operator {
            old: &old,
            ..self.operator(self.site.url_at(copy.port()), kept, wish)
        }
        .end_halt();
        self.switch_to(copy);
        old.into_iter().for_each(Machine::restart);
        self.end_failover();
    }

    /// The only survivor comes after the others have gone on.
    fn come_late(&mut self) {
        let copy = self.site.recovered_copy();
        self.history.begin_loss(self.leave_behind(&copy));
        self.site.server.crash();
        let leader = self.leader();
        let [leader, fresh @ ..] = [0, 1, 2].map(|at| &self.machines[(leader + at) % 3]);
        leader.proxy.set(Flow::Refused);
        for machine in fresh {
            machine.stop(true);
        }
        self.switch_to(copy);
        fresh.into_iter().for_each(Machine::restart);
        self.progress();
        leader.proxy.set(Flow::Open);
        self.end_failover();
    }

    /// The last leader survives, and the lag is within the limits. So no acknowledged write may be lost, and no read may lack one.
    fn repair_writes(&mut self) {
        let standby = self.site.server.standby("lagging");
        // A server that lacks a row from before its start looks like a restored backup, and gets no repair.
        self.progress();
        self.history.begin_lag();
        self.await_replay(&standby);
        standby.promote();
        self.progress();
        self.history.begin_repair();
        self.site.server.crash();
        self.fail_over_to(standby);
        self.end_failover();
    }

    /// The last leader survives. Each other instance may be replaced, and may come first.
    fn fail_over_to(&mut self, standby: PostgresServer) {
        let leader = self.leader();
        let [leader, one, other] = [0, 1, 2].map(|at| &self.machines[(leader + at) % 3]);
        let fresh: Vec<_> = [one, other]
            .into_iter()
            .filter(|_| self.random.one_in(2))
            .collect();
        for machine in &fresh {
            machine.stop(true);
        }
        leader.proxy.set(Flow::Refused);
        self.switch_to(standby);
        fresh.into_iter().for_each(Machine::restart);
        thread::sleep(Duration::from_millis(self.random.number() % 800));
        leader.proxy.set(Flow::Open);
    }

    fn end_failover(&self) {
        self.progress();
        for machine in self.machines {
            until("an instance of the new history", || {
                self.progress();
                machine.read()
            });
        }
        self.history.end_failover();
    }

    fn switch_to(&mut self, server: PostgresServer) {
        // The former server stops only after the switch.
        let _former = std::mem::replace(&mut self.site.server, Arc::new(server));
        self.pooler = self.pooler.take().and_then(|_| pooler_of(&self.site));
        let port = self
            .pooler
            .as_ref()
            .map_or(self.site.server.port(), |it| it.port);
        for machine in self.machines {
            machine.proxy.switch_to(port);
            machine.spare.cut();
        }
    }
}

#[track_caller]
fn await_problem(machine: &Machine, cause: &str) {
    until(cause, || machine.problems().filter(|it| it.contains(cause)));
}
