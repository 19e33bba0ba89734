//! The faults of a service on any log, each with the problem that it must cause.

use std::net::TcpStream;
use std::sync::atomic::Ordering::SeqCst;
use std::thread;
use std::time::{Duration, Instant};

use proposer_testing::{Flow, Proxy};
use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};

use crate::clients::BOUND;
use crate::database::DatabaseFault;
use crate::ledger::LIFETIME;
use crate::machine::{Machine, Output};
use crate::protocol::Request;
use crate::sabotage::{Part, Sabotage};
use crate::setup::FILES;
use crate::support::PATIENCE;
use crate::world::{Log, World};

/// It outlasts a lease, and the timeout of an agent.
const LONG: Duration = LIFETIME.saturating_add(Duration::from_secs(4));
/// The patience for what the service does after one or two minutes.
const MINUTES: Duration = Duration::from_mins(4);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Kill,
    Close,
    Freeze,
    LostAnswers,
    Silence,
    /// No machine reaches the rest of its log. A journal's process is down.
    Outage,
    HangingDisk,
    FullDisk,
    Output(Output),
    Panic(Part),
    ErrorPages,
    FlakyNetwork,
    LongFreeze,
    Starvation,
    SurplusConnections,
    Rollback,
    FailingReconciler,
    Standstill,
    Wedge,
    Database(DatabaseFault),
}

/// The faults that the previous release's program can have, too.
pub(crate) const ACCIDENTS: [Fault; 5] = [
    Fault::Kill,
    Fault::Close,
    Fault::Freeze,
    Fault::LostAnswers,
    Fault::Silence,
];

pub(crate) const QUICK: [Fault; 15] = [
    Fault::Outage,
    Fault::HangingDisk,
    Fault::FullDisk,
    Fault::Output(Output::Stalled),
    Fault::Output(Output::Closed),
    Fault::Panic(Part::Task),
    Fault::Panic(Part::LeaderTask),
    Fault::Panic(Part::Reconciler),
    Fault::Panic(Part::Command),
    Fault::Panic(Part::Callback),
    Fault::Panic(Part::LogWriter),
    Fault::Panic(Part::Checkpoint),
    Fault::Panic(Part::Network),
    Fault::ErrorPages,
    Fault::FlakyNetwork,
];

pub(crate) const SLOW: [Fault; 7] = [
    Fault::LongFreeze,
    Fault::SurplusConnections,
    Fault::Rollback,
    Fault::Standstill,
    Fault::Starvation,
    Fault::FailingReconciler,
    Fault::Wedge,
];

impl Fault {
    pub(crate) fn fits(self, log: Log) -> bool {
        match self {
            Self::LostAnswers | Self::Silence | Self::Panic(Part::Network) => log != Log::Journal,
            Self::HangingDisk | Self::FullDisk | Self::Panic(Part::LogWriter) => {
                log != Log::Postgres
            }
            Self::Panic(Part::Checkpoint) => log == Log::Journal,
            _ => true,
        }
    }

    /// `Panic(Task)` is called `Panic`, and `Task`.
    pub(crate) fn is_called(self, name: &str) -> bool {
        format!("{self:?}").split(['(', ')']).any(|it| it == name)
    }
}

pub(crate) fn inject(fault: Fault, world: &mut World<'_>) {
    let (victim, others) = world.pick();
    match fault {
        Fault::Kill | Fault::Close => {
            victim.stop(fault == Fault::Kill);
            world.linger(victim, &others);
            victim.restart();
        }
        Fault::Freeze => {
            victim.signal(Signal::STOP);
            world.linger(victim, &others);
            victim.signal(Signal::CONT);
        }
        Fault::LostAnswers | Fault::Silence => {
            let (links, is_silent) = (world.links_of(victim), fault == Fault::Silence);
            let flow = if is_silent {
                Flow::Silent
            } else {
                Flow::NoAnswers
            };
            set_all(links.iter().copied(), flow);
            // A member whose answers are lost still reaches the others, so they need not miss it.
            world.linger(victim, if is_silent { &others } else { &[] });
            for link in links {
                // Otherwise the old statements now arrive.
                if !is_silent {
                    link.cut();
                }
                link.set(Flow::Open);
            }
        }
        Fault::Outage => outage(world),
        Fault::HangingDisk => hang_disks(world, victim, &others),
        Fault::FullDisk => fill_disk(world, victim),
        Fault::Output(output) => spoil_output(world, victim, output),
        Fault::Panic(part) => panic_in(world, part),
        Fault::ErrorPages => {
            for status in [302, 403, 404, 405, 502] {
                set_all(&world.clients.proxies, Flow::ErrorPage(status));
                world.hold(Duration::from_millis(1_200), || {});
            }
            set_all(&world.clients.proxies, Flow::Open);
        }
        Fault::FlakyNetwork => flaky_network(world),
        Fault::LongFreeze => {
            signal_all(world, Signal::STOP);
            world.hold(Duration::from_secs(75), || {});
            signal_all(world, Signal::CONT);
        }
        // The processes get a tenth of the time.
        Fault::Starvation => world.hold(Duration::from_secs(75), || {
            signal_all(world, Signal::STOP);
            thread::sleep(Duration::from_millis(200));
            signal_all(world, Signal::CONT);
        }),
        Fault::SurplusConnections => crowd(world, victim, &others),
        Fault::Rollback => roll_back(world),
        Fault::FailingReconciler => {
            let machines = Vec::from_iter(world.machines);
            sabotage_all(&machines, Sabotage::FailingReconciler, true);
            world.await_blame(
                MINUTES,
                &machines,
                "work_failing: the reconciler `echo` has failed on the key",
            );
            world.await_blame(PATIENCE, &machines, "no route to the hypervisor");
            sabotage_all(&machines, Sabotage::FailingReconciler, false);
        }
        Fault::Standstill => block(world, victim, Sabotage::BlockedCallback, "log_failed"),
        Fault::Wedge => block(
            world,
            world.leader_first()[0],
            Sabotage::BlockedTransaction,
            "wedged",
        ),
        Fault::Database(_) => unreachable!("only the database injects its faults"),
    }
}

fn set_all<'a>(proxies: impl IntoIterator<Item = &'a Proxy>, flow: Flow) {
    proxies.into_iter().for_each(|it| it.set(flow));
}

fn sabotage_all(machines: &[&Machine], sabotage: Sabotage, is_on: bool) {
    for machine in machines {
        machine.sabotage(sabotage, is_on);
    }
}

fn signal_all(world: &World<'_>, signal: Signal) {
    world.machines.iter().for_each(|it| it.signal(signal));
}

fn outage(world: &World<'_>) {
    let links: Vec<_> = world
        .machines
        .iter()
        .flat_map(|it| world.links_of(it))
        .collect();
    set_all(links.iter().copied(), Flow::Silent);
    let began = Instant::now();
    for machine in world.machines {
        match world.log {
            Log::Journal => machine.stop(true),
            Log::Raft => world.await_problem(PATIENCE, machine, "no_leader"),
            Log::Postgres => world.await_problem(
                PATIENCE,
                machine,
                "commands_fail: the database is unavailable",
            ),
        }
    }
    world.hold(LONG.saturating_sub(began.elapsed()), || {});
    set_all(links.iter().copied(), Flow::Open);
    if world.log == Log::Journal {
        world.machines[0].restart();
    }
}

/// One disk hangs, or all of them, as on shared storage.
fn hang_disks(world: &mut World<'_>, victim: &Machine, others: &[&Machine]) {
    let (hanging, working) = others.split_at(if world.random.one_in(2) {
        others.len()
    } else {
        0
    });
    let (hanging, began) = ([hanging, &[victim]].concat(), Instant::now());
    sabotage_all(&hanging, Sabotage::HangingFlush, true);
    eprintln!(
        "    the disks of {:?}",
        Vec::from_iter(hanging.iter().map(|it| &it.name))
    );
    world.leader_first()[0].ask(&Request::Flood);
    for machine in &hanging {
        world.await_problem(PATIENCE, machine, "disk_hangs: the disk hangs");
    }
    if !working.is_empty() {
        world.await_blame(PATIENCE, working, &format!("the disk of {}", victim.name));
        world.progress();
    }
    // A wrong verdict on an agent waits in line, too. It takes effect only if each heartbeat before it has timed out.
    world.hold((2 * LIFETIME).saturating_sub(began.elapsed()), || {});
    sabotage_all(&hanging, Sabotage::HangingFlush, false);
}

/// A member may end, because its log cannot drop an entry. A journal goes on.
fn fill_disk(world: &World<'_>, victim: &Machine) {
    let Some(disk) = &victim.disk else { return };
    let may_end = world.log == Log::Raft;
    victim.is_doomed.store(may_end, SeqCst);
    world.wait(PATIENCE, "the problem `disk_full`", || {
        disk.fill();
        let problems = victim.problems().unwrap_or_default();
        problems.iter().any(|it| it.starts_with("disk_full")) || victim.failure().is_some()
    });
    world.hold(LONG, || disk.fill());
    disk.free();
    if may_end {
        let failure = victim.failure();
        assert!(
            failure
                .as_ref()
                .is_none_or(|it| it.contains("No space left")),
            "{failure:?}"
        );
        victim.restart();
    }
}

/// The machine does all its work, and shuts down, although its log's thread keeps logging.
fn spoil_output(world: &World<'_>, victim: &Machine, output: Output) {
    victim.set_output(output);
    victim.sabotage(Sabotage::Chatter, true);
    // Enough lines to fill a pipe.
    (0..3).for_each(|_| world.progress());
    world.check_recovery();
    victim.stop(false);
    victim.restart();
}

fn panic_in(world: &World<'_>, part: Part) {
    let is_fatal = matches!(
        part,
        Part::Task | Part::LeaderTask | Part::LogWriter | Part::Network
    );
    // Some parts work only on the leader, and one only on a follower.
    let mut machines = world.leader_first().into_iter().cycle();
    let mut victim = &world.machines[0];
    world.wait(PATIENCE, "the panic", || {
        victim = machines.next().unwrap();
        let (before, began) = (victim.panics(), Instant::now());
        victim.is_doomed.store(is_fatal, SeqCst);
        victim.sabotage(Sabotage::Panic(part), true);
        world.wait(PATIENCE, "a moment", || {
            victim.panics() > before || began.elapsed().as_secs() >= 1
        });
        victim.sabotage(Sabotage::Panic(part), false);
        let has_panicked = victim.panics() > before;
        victim.is_doomed.store(is_fatal && has_panicked, SeqCst);
        has_panicked
    });
    if is_fatal {
        world.wait(PATIENCE, "a reason to restart", || {
            victim.failure().is_some() || victim.is_healthy() == Some(false)
        });
        victim.restart();
    }
}

/// Something blocks that only a restart would end. If it ends nevertheless, so does the problem.
fn block(world: &World<'_>, victim: &Machine, sabotage: Sabotage, kind: &str) {
    victim.is_doomed.store(true, SeqCst);
    victim.sabotage(sabotage, true);
    world.await_problem(MINUTES, victim, kind);
    world.wait(PATIENCE, "a reason to restart", || {
        victim.is_healthy() == Some(false)
    });
    victim.sabotage(sabotage, false);
    world.wait(PATIENCE, "a healthy process", || {
        victim.is_healthy() == Some(true)
    });
    victim.is_doomed.store(false, SeqCst);
}

/// More silent clients than the process has files. They stay until the server ends their connections.
fn crowd(world: &World<'_>, victim: &Machine, others: &[&Machine]) {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    setrlimit(
        Resource::Nofile,
        Rlimit {
            current: maximum,
            maximum,
        },
    )
    .unwrap();
    let connect = |_| TcpStream::connect(("127.0.0.1", victim.http_port())).unwrap();
    let mut silent: Vec<_> = (0..FILES + 100).map(connect).collect();
    world.await_blame(
        PATIENCE,
        &Vec::from_iter(world.machines),
        "too_many_connections",
    );
    // These take each place that another client leaves.
    world.hold(LONG, || silent.push(connect(0)));
    assert_eq!(victim.is_healthy(), Some(true));
    if let Some(other) = others.last() {
        other.restart();
        world.history.send_through(other);
    }
    world.progress();
    world.await_no_problem(MINUTES);
}

/// The service goes back to an earlier release, and its agents do not.
fn roll_back(world: &World<'_>) {
    world.tenants.are_later.store(true, SeqCst);
    restart_in_turn(world);
    world.await_blame(
        PATIENCE,
        &Vec::from_iter(world.machines),
        "unknown_commands",
    );
    world.hold(LONG, || {});
    world.tenants.are_later.store(false, SeqCst);
    world.await_no_problem(MINUTES);
}

pub(crate) fn restart_in_turn(world: &World<'_>) {
    for machine in world.machines {
        machine.stop(false);
        machine.restart();
        world.wait(PATIENCE, "a restarted machine", || machine.read().is_some());
    }
}

/// The proxies cut, delay and swallow bytes, while the machines lose each other. Receipts are so few that they expire during a retry.
fn flaky_network(world: &mut World<'_>) {
    const FLOWS: [Flow; 6] = [
        Flow::Open,
        Flow::Open,
        Flow::Silent,
        Flow::NoAnswers,
        Flow::Refused,
        Flow::Clipping("mark", 3),
    ];
    world
        .machines
        .iter()
        .for_each(|it| it.setup().receipts_max = Some(30));
    restart_in_turn(world);
    let (clients, machines, began) = (world.clients, world.machines, Instant::now());
    let is_over = || began.elapsed() > BOUND + Duration::from_secs(10);
    let isolate = |world: &World<'_>, machine: Option<usize>| {
        let all = world.machines.iter().flat_map(|it| world.links_of(it));
        set_all(all, Flow::Open);
        let own = machine
            .into_iter()
            .flat_map(|at| world.links_of(&world.machines[at]));
        set_all(own, Flow::Silent);
    };
    thread::scope(|scope| {
        scope.spawn(|| clients.watch_a_late_mirror(is_over));
        while !is_over() {
            let at = world.random.below(machines.len());
            match world.random.below(8) {
                0 => {
                    let machine = world.random.one_in(2).then_some(at);
                    isolate(world, machine);
                }
                1..4 => clients.proxies[at].cut(),
                _ => clients.proxies[at].set(world.random.pick(&FLOWS).unwrap()),
            }
            let pause = Duration::from_millis(world.random.number() % 500);
            world.hold(pause, || {});
        }
        isolate(world, None);
        set_all(&clients.proxies, Flow::Open);
    });
    world.check_followers(clients.next_mark());
    world.await_no_problem(PATIENCE);
}
