//! The server of the three instances, and its faults.
//!
//! Each acknowledged write that a surviving instance holds stays in the log or in a rescued state, unless the operator gives it up with the
//! flag. The operator comes only after a recovery and after a move to a copy, so a needless halt ends the progress.
//!
//! Of eight seeds, two have the repair off, two have a pooler that the URL declares, and two have one that it does not.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use std::{env, thread};

use proposer::testing::Random;
use proposer_postgres::{Resume, probe};
use proposer_testing::{Flow, Pooler, PostgresServer, Proxy};
use statehouse::Store;

use crate::faults::{ACCIDENTS, Fault, restart_in_turn};
use crate::history::History;
use crate::ledger::PreviousTables;
use crate::machine::Machine;
use crate::operator::Operator;
use crate::protocol::Request;
use crate::setup::Setup;
use crate::shuffle;
use crate::support::{PATIENCE, STANDBYS, Site, rescued_texts, until};
use crate::world::World;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DatabaseFault {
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
    /// The upgraded machines begin to run the whole service.
    Completion,
    CutOver,
    MissingStandby,
    ConnectionLimit,
    NoNotifications,
    ForgottenConnections,
    BlockedCallback,
}

const FAILOVERS: [DatabaseFault; 3] = [
    DatabaseFault::Crash,
    DatabaseFault::SynchronousStandby,
    DatabaseFault::OutdatedStandby,
];

/// The faults in which instances survive with writes that no repair may restore.
const LOSSES: [DatabaseFault; 3] = [
    DatabaseFault::Recovery(Resume::Rescued),
    DatabaseFault::Recovery(Resume::Database),
    DatabaseFault::LateSurvivor,
];

/// The faults in which the operator needs an instance's admin socket, which the test program of the previous release lacks.
const REFUSALS: [DatabaseFault; 2] = [DatabaseFault::FailingRescue, DatabaseFault::RolloutToCopy];

/// The faults in which only a part of an instance or of the server stops working.
const OPERATIONS: [DatabaseFault; 6] = [
    DatabaseFault::CutOver,
    DatabaseFault::MissingStandby,
    DatabaseFault::ConnectionLimit,
    DatabaseFault::NoNotifications,
    DatabaseFault::ForgottenConnections,
    DatabaseFault::BlockedCallback,
];

pub(crate) struct Database {
    site: Site,
    /// The operator's settings.
    setup: Setup,
    /// That of the current server, if the instances use one.
    pooler: Option<Pooler>,
}

/// Stalled commits must not take the whole pool.
fn pooler_of(site: &Site) -> Option<Pooler> {
    site.server.pooler(&site.name, 60)
}

impl Database {
    /// Starts a server and three instances, which run the previous release if there is one. Returns `None` after a skip.
    pub(crate) fn start(seed: u64, previous: Option<&Path>) -> Option<(Self, [Machine; 3])> {
        let site = Site::own_server()?;
        let pooler = if seed % 8 >= 4 {
            Some(pooler_of(&site)?)
        } else {
            None
        };
        let setup = Setup {
            schema: site.name.clone(),
            is_encrypted: Random::new(seed).one_in(2),
            repairs: seed % 4 != 3,
            name: "operator".to_owned(),
            is_partial: previous.is_some(),
            ..Setup::default()
        };
        let log = setup.database_at(&site.url()).create();
        drop(Store::<PreviousTables>::new(log).unwrap());
        let database = Self {
            site,
            setup,
            pooler,
        };
        let machines = [(); 3].map(|()| {
            // The second host refuses connections, unless a fault opens it.
            let links = [database.port(), database.site.server.port()]
                .map(|it| Proxy::new(it, Duration::ZERO));
            links[1].set(Flow::Refused);
            let url = database.site.url_of(links.each_ref().map(Proxy::port));
            let setup = Setup {
                url: format!("{url}?pgbouncer={}", seed % 8 >= 6),
                name: format!("machine-{}-", links[0].port()),
                ..database.setup.clone()
            };
            Machine::instance(setup, links, previous.map(Path::to_owned))
        });
        database.share_one_name(&machines);
        Some((database, machines))
    }

    fn port(&self) -> u16 {
        self.pooler
            .as_ref()
            .map_or(self.site.server.port(), |it| it.port)
    }

    /// The proxies of all machines stand for the same two hosts, so each election records them all.
    fn share_one_name(&self, machines: &[Machine]) {
        let proxies = machines.iter().flat_map(|it| &it.links);
        let hosts: Vec<_> = proxies
            .map(|it| format!("127.0.0.1:{}", it.port()))
            .collect();
        self.site.sql(&format!(
            "create function one_name() returns trigger language plpgsql as $$ begin new.hosts = '{{{}}}'; return new; end $$;
            create trigger one_name before insert or update on statehouse_home for each row execute function one_name();
            update statehouse_home set one = true",
            hosts.join(",")
        ));
    }

    pub(crate) fn faults(&self) -> Vec<Fault> {
        let mut faults = [&FAILOVERS[..], &OPERATIONS, &LOSSES].concat();
        faults.extend(
            [DatabaseFault::LaggingStandby; 3]
                .iter()
                .filter(|_| self.setup.repairs),
        );
        faults.extend(REFUSALS.iter().filter(|_| !self.setup.is_partial));
        // A pooler keeps its connections to the server, and has its own messages for a refused one.
        faults.retain(|it| {
            !(self.pooler.is_some()
                && matches!(it, DatabaseFault::CutOver | DatabaseFault::ConnectionLimit))
        });
        faults.into_iter().map(Fault::Database).collect()
    }

    /// Both releases run during the faults, except for the [`REFUSALS`].
    pub(crate) fn upgrade_plan(&self, random: &mut Random) -> Vec<Fault> {
        let mut faults = [&self.faults()[..], &ACCIDENTS].concat();
        shuffle(&mut faults, random);
        faults.insert(faults.len() / 2, Fault::Database(DatabaseFault::Upgrade(1)));
        faults.insert(0, Fault::Database(DatabaseFault::Upgrade(0)));
        faults.extend([DatabaseFault::Upgrade(2), DatabaseFault::Completion].map(Fault::Database));
        faults.extend(REFUSALS.map(Fault::Database));
        faults
    }

    /// Checks and deletes the states that a fault has made the instances rescue.
    pub(crate) fn check_rescues(&self, fault: Fault, history: &History) {
        let database = self.setup.database_at(&self.site.url());
        let (_, rescued) = probe::doubts(&database).unwrap();
        match fault {
            Fault::Database(
                DatabaseFault::Recovery(Resume::Database) | DatabaseFault::LateSurvivor,
            ) => {
                let newest = rescued.last().expect("no state is rescued");
                history.assert_rescued(&rescued_texts(&database, newest.version));
            }
            // A follower may have had a row whose outcome the leader has not learned.
            Fault::Database(
                DatabaseFault::Recovery(Resume::Rescued) | DatabaseFault::LaggingStandby,
            ) => {}
            _ => assert!(rescued.is_empty(), "{rescued:?}"),
        }
        for state in rescued {
            probe::delete_rescued(&database, state.version).unwrap();
        }
    }

    pub(crate) fn inject(&mut self, fault: DatabaseFault, world: &mut World<'_>) {
        match fault {
            DatabaseFault::Crash => {
                self.site.server.crash();
                self.site.server.resume();
            }
            DatabaseFault::SynchronousStandby => {
                let standby = self.site.synchronous_standby();
                world.progress();
                self.site.server.crash();
                standby.promote();
                self.switch_to(world, standby);
            }
            DatabaseFault::OutdatedStandby => self.lose_writes(world),
            DatabaseFault::LaggingStandby => self.repair_writes(world),
            DatabaseFault::Recovery(choice) => self.recover(world, choice),
            DatabaseFault::LateSurvivor => self.come_late(world),
            DatabaseFault::FailingRescue => self.fail_to_rescue(world),
            DatabaseFault::RolloutToCopy => self.roll_out_to_copy(world),
            DatabaseFault::Upgrade(at) => Self::upgrade(world, at),
            DatabaseFault::CutOver => self.cut_over(world),
            DatabaseFault::MissingStandby => self.lose_standby(world),
            DatabaseFault::ConnectionLimit => self.limit_connections(world),
            // The statement fails as it does with a full queue, which would take 8 GB.
            DatabaseFault::NoNotifications => {
                self.site
                    .sql("revoke execute on function pg_notify from public");
                world.check_recovery();
                self.site
                    .sql("grant execute on function pg_notify to public");
            }
            DatabaseFault::ForgottenConnections => {
                world.machines.iter().for_each(|it| it.links[0].forget());
                world.check_recovery();
                world.machines.iter().for_each(|it| it.links[0].cut());
            }
            DatabaseFault::Completion => {
                world
                    .machines
                    .iter()
                    .for_each(|it| it.setup().is_partial = false);
                restart_in_turn(world);
            }
            DatabaseFault::BlockedCallback => {
                let (victim, _) = world.pick();
                victim.ask(&Request::Block(true));
                world.await_problem(PATIENCE, victim, "a callback blocks");
                world.progress();
                victim.ask(&Request::Block(false));
            }
        }
    }

    /// The machine may go back once.
    fn upgrade(world: &mut World<'_>, at: usize) {
        let machine = &world.machines[at];
        let mut next = env::current_exe().unwrap();
        for _ in 0..if world.random.one_in(3) { 3 } else { 1 } {
            next = machine.install(next);
            machine.stop(world.random.one_in(4));
            world.linger(machine, &[]);
            machine.restart();
            world.check_recovery();
        }
    }

    /// The primary becomes read-only, and its standby, which is the second host of the URL, takes over.
    fn cut_over(&mut self, world: &World<'_>) {
        let standby = self.site.server.standby("successor");
        self.site.set("default_transaction_read_only", "on");
        for machine in world.machines {
            world.await_problem(PATIENCE, machine, "does not allow writes");
            assert_eq!(machine.read(), None, "a read on a read-only server");
        }
        self.await_replay(&standby);
        standby.promote();
        for machine in world.machines {
            machine.links[1].switch_to(standby.port());
            machine.links[1].set(Flow::Open);
        }
        world.check_recovery();
        until("the end of all connections to the former server", || {
            (self.site.connections("true") == 0).then_some(())
        });
        world
            .machines
            .iter()
            .for_each(|it| it.links[1].set(Flow::Refused));
        self.switch_to(world, standby);
    }

    /// Waits until a standby has all that the primary has now.
    fn await_replay(&self, standby: &PostgresServer) {
        let end = self.site.sql("select pg_current_wal_flush_lsn()");
        let has_all = format!("select pg_last_wal_replay_lsn() >= '{end}'");
        until("the standby", || {
            (standby.sql(&has_all) == "t").then_some(())
        });
    }

    fn lose_standby(&self, world: &World<'_>) {
        self.site.set(STANDBYS, "gone");
        for machine in world.machines {
            world.await_problem(PATIENCE, machine, "commits no write");
        }
        for machine in world.machines {
            assert_eq!(machine.read(), None, "a read without the standby");
        }
        self.site.set(STANDBYS, "");
    }

    /// At least one instance gets no connection.
    fn limit_connections(&self, world: &World<'_>) {
        let role = &self.site.name;
        self.site
            .sql(&format!("alter role {role} connection limit 2"));
        self.site.sql(&format!(
            "select pg_terminate_backend(pid) from pg_stat_activity where usename = '{role}'"
        ));
        let mut problems = world.machines.iter().cycle().map(Machine::problems);
        until("the cause", || {
            problems
                .next()?
                .filter(|all| all.concat().contains("too many connections"))
        });
        self.site
            .sql(&format!("alter role {role} connection limit -1"));
    }

    /// Returns the last version of a copy, once the service has gone beyond it.
    fn leave_behind(&self, world: &World<'_>, copy: &PostgresServer) -> u64 {
        let kept = copy.sql(&format!(
            "select max(version) from {}.statehouse_log",
            self.site.name
        ));
        world.progress();
        kept.parse().unwrap()
    }

    /// No instance survives, so nobody can tell.
    fn lose_writes(&mut self, world: &World<'_>) {
        let standby = self.site.promoted_standby();
        world.history.begin_loss(self.leave_behind(world, &standby));
        self.site.server.crash();
        world.machines.iter().for_each(|machine| machine.stop(true));
        self.switch_to(world, standby);
        world.machines.iter().for_each(Machine::restart);
        Self::end_failover(world);
    }

    /// The log halts, and no read succeeds until the command.
    fn recover(&mut self, world: &mut World<'_>, choice: Resume) {
        let copy = self.site.recovered_copy();
        let kept = self.leave_behind(world, &copy);
        match choice {
            Resume::Rescued => world.history.begin_repair(),
            Resume::Database => world.history.begin_loss(kept),
        }
        self.site.server.crash();
        self.fail_over_to(world, copy);
        let leader = world.leader_first()[0];
        if world.random.one_in(2) {
            world.await_problem(PATIENCE, leader, "is rescued");
            leader.restart();
        }
        Self::await_halt(world);
        self.operator(world, self.site.url(), kept, choice)
            .end_halt();
        Self::end_failover(world);
    }

    fn await_halt(world: &World<'_>) {
        for machine in world.machines {
            world.await_problem(PATIENCE, machine, "the log is halted");
            assert_eq!(machine.read(), None, "a read on a halted log");
        }
    }

    fn operator<'a>(
        &'a self,
        world: &World<'a>,
        url: String,
        kept: u64,
        wish: Resume,
    ) -> Operator<'a> {
        Operator {
            setup: &self.setup,
            url,
            kept,
            wish,
            machines: world.machines,
            old: &[],
            history: world.history,
        }
    }

    fn any_wish(world: &mut World<'_>) -> Resume {
        if world.random.one_in(4) {
            Resume::Database
        } else {
            Resume::Rescued
        }
    }

    /// The only copies of the last writes stay in the instances.
    fn fail_to_rescue(&mut self, world: &mut World<'_>) {
        let (copy, name) = (self.site.recovered_copy(), self.site.name.clone());
        let right = format!("insert on {name}.statehouse_rescue_part");
        copy.sql(&format!("revoke {right} from {name}"));
        let (kept, wish) = (self.leave_behind(world, &copy), Self::any_wish(world));
        world.history.begin_repair();
        self.site.server.crash();
        self.fail_over_to(world, copy);
        Self::await_halt(world);
        self.operator(world, self.site.url(), kept, wish).end_halt();
        Self::end_failover(world);
        self.site.sql(&format!("grant {right} to {name}"));
    }

    /// One instance gets an outdated dump behind its usual address. The others keep the original, which may have died.
    fn roll_out_to_copy(&mut self, world: &mut World<'_>) {
        let copy = self.site.restored_dump("--no-comments");
        let (kept, wish) = (self.leave_behind(world, &copy), Self::any_wish(world));
        world.history.begin_repair();
        let machines = world.leader_first();
        let [fresh, old @ ..] = [2, 1, 0].map(|at| machines[at]);
        if world.random.one_in(2) {
            self.site.server.crash();
        }
        fresh.stop(true);
        fresh.links[0].switch_to(copy.port());
        fresh.restart();
        world.await_problem(PATIENCE, fresh, "the log is halted");
        Operator {
            old: &old,
            ..self.operator(world, self.site.url_at(copy.port()), kept, wish)
        }
        .end_halt();
        self.switch_to(world, copy);
        old.into_iter().for_each(Machine::restart);
        Self::end_failover(world);
    }

    /// The only survivor comes after the others have gone on.
    fn come_late(&mut self, world: &World<'_>) {
        let copy = self.site.recovered_copy();
        world.history.begin_loss(self.leave_behind(world, &copy));
        self.site.server.crash();
        let machines = world.leader_first();
        let [leader, fresh @ ..] = [0, 1, 2].map(|at| machines[at]);
        leader.links[0].set(Flow::Refused);
        for machine in fresh {
            machine.stop(true);
        }
        self.switch_to(world, copy);
        fresh.into_iter().for_each(Machine::restart);
        world.progress();
        leader.links[0].set(Flow::Open);
        Self::end_failover(world);
    }

    /// The last leader survives, and the lag is within the limits. So no acknowledged write may be lost, and no read may lack one.
    fn repair_writes(&mut self, world: &mut World<'_>) {
        let standby = self.site.server.standby("lagging");
        // A server that lacks a row from before its start looks like a restored backup, and gets no repair.
        world.progress();
        world.history.begin_lag();
        self.await_replay(&standby);
        standby.promote();
        world.progress();
        world.history.begin_repair();
        self.site.server.crash();
        self.fail_over_to(world, standby);
        Self::end_failover(world);
    }

    /// The last leader survives. Each other instance may be replaced, and may come first.
    fn fail_over_to(&mut self, world: &mut World<'_>, standby: PostgresServer) {
        let machines = world.leader_first();
        let [leader, one, other] = [0, 1, 2].map(|at| machines[at]);
        let fresh: Vec<_> = [one, other]
            .into_iter()
            .filter(|_| world.random.one_in(2))
            .collect();
        for machine in &fresh {
            machine.stop(true);
        }
        leader.links[0].set(Flow::Refused);
        self.switch_to(world, standby);
        fresh.into_iter().for_each(Machine::restart);
        thread::sleep(Duration::from_millis(world.random.number() % 800));
        leader.links[0].set(Flow::Open);
    }

    fn end_failover(world: &World<'_>) {
        world.progress();
        for machine in world.machines {
            until("an instance of the new history", || {
                world.progress();
                machine.read()
            });
        }
        world.history.end_failover();
    }

    fn switch_to(&mut self, world: &World<'_>, server: PostgresServer) {
        // The former server stops only after the switch.
        let _former = std::mem::replace(&mut self.site.server, Arc::new(server));
        self.pooler = self.pooler.take().and_then(|_| pooler_of(&self.site));
        for machine in world.machines {
            machine.links[0].switch_to(self.port());
            machine.links[1].cut();
        }
    }
}
