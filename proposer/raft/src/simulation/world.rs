//! The course of a simulation: a cluster, its faults, and what must be true after them.

mod forcing;
mod founding;
mod inits;
mod late_answers;
mod late_commands;
mod leadership;
mod mistaken_forces;
mod replacement;
mod trials;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use proposer::testing::{Random, report_progress};
use proposer::{CompactionLimit, Term, Version};
use tokio::task::JoinHandle;
use tokio::time::{Instant, advance, sleep, timeout};

use crate::simulation::clients::{Outcome, REGISTERS, Shared, Writes};
use crate::simulation::leaders::Leaders;
use crate::simulation::network::{Flow, Links};
use crate::simulation::node::{Node, Process, Register};
use crate::simulation::watcher::{Watcher, content};
use crate::{InProcess, RaftOptions};

const CLIENTS: usize = 5;
/// Further clients, which send commands.
const CALLERS: usize = 2;
const WATCHERS: usize = 3;
const FAULTS: usize = 40;
const MEMBERS_MAX: usize = 7;
/// Maximum pause between two faults in milliseconds.
const PAUSE_MS_MAX: usize = 1_500;
/// How long a change of the membership may take before the next fault.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the cluster may take to recover once all faults have ended.
const RECOVERY_TIMEOUT: Duration = Duration::from_mins(1);

/// What has happened in a run.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Tally {
    writes: Writes,
    /// Watches that have resumed.
    resumed: usize,
    /// Final number of members.
    members: usize,
    terms: u64,
    /// Proposals that a member has skipped.
    skipped: u64,
    virtual_time: Duration,
    /// Of what the watchers have seen, in order.
    hash: u64,
}

impl Tally {
    /// Returns each kind of event, and whether it has occurred.
    pub(super) fn events(&self) -> [(&'static str, bool); 6] {
        [
            ("a committed write", self.writes.committed > 0),
            ("an aborted write", self.writes.aborted > 0),
            ("a write with an unknown outcome", self.writes.unknown > 0),
            ("a watch that resumes", self.resumed > 0),
            ("a second term", self.terms > 1),
            ("a skipped proposal", self.skipped > 0),
        ]
    }
}

pub(super) struct World {
    random: Random,
    network: InProcess,
    links: Links,
    options: RaftOptions,
    /// Whether the members have different election timeouts.
    has_mixed_timeouts: bool,
    nodes: Vec<Node>,
    leaders: Leaders,
    next_id: u64,
    shared: Shared,
    /// The replacements that go on while other faults happen.
    replacements: Vec<JoinHandle<()>>,
    /// The calls that faults have begun.
    calls: Vec<JoinHandle<()>>,
}

impl World {
    fn new(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let options = RaftOptions {
            commit_timeout: Duration::from_secs(4),
            compact_after_bytes: CompactionLimit::Fixed(20_000),
            entries_kept: 20,
            history_entries_max: 300,
            group_entries_max: if random.one_in(2) { 1 } else { 1_000 },
            ..RaftOptions::default()
        };
        Self {
            network: InProcess::new(),
            links: Links::new(Random::new(random.number())),
            shared: Shared::new(Random::new(random.number())),
            random,
            options,
            has_mixed_timeouts: seed % 3 == 2,
            nodes: Vec::new(),
            leaders: Leaders::default(),
            next_id: 1,
            replacements: Vec::new(),
            calls: Vec::new(),
        }
    }

    /// Runs a simulation.
    ///
    /// # Panics
    /// If something is wrong.
    pub(super) async fn run(seed: u64) -> Tally {
        let began = Instant::now();
        let mut world = Self::new(seed);
        if world.random.one_in(4) {
            world.links.slow_down();
        }
        world.begin().await;
        let clients = (0..CLIENTS).map(|_| tokio::spawn(world.shared.clone().work()));
        let callers = (0..CALLERS).map(|_| tokio::spawn(world.shared.clone().send_commands()));
        let clients: Vec<_> = clients.chain(callers).collect();
        let last = Arc::new(OnceLock::new());
        let watchers = (0..WATCHERS).map(|_| {
            let (shared, last) = (world.shared.clone(), Arc::clone(&last));
            tokio::spawn(Watcher::default().watch(shared, move || last.get().copied()))
        });
        let watchers: Vec<_> = watchers.collect();
        world.depose_first_leader().await;
        for _ in 0..FAULTS {
            world.pause(PAUSE_MS_MAX).await;
            world.fault().await;
            report_progress();
            world.note_processes();
            world.nodes.iter().for_each(Node::check_end);
            world.nodes.iter().for_each(Node::check_state);
        }
        world.repair().await;
        world.shared.end();
        for client in clients.into_iter().chain(world.calls.drain(..)) {
            within("every call ends", client).await.unwrap();
        }

        world.end_replacements().await;
        world.run_trials().await;

        let newest = within("the cluster makes progress", world.write()).await;
        let members = world.members_with(newest);
        let members = within("all members get all transactions", members).await;
        let view = members[0].store.view();
        for member in &members {
            let other = member.store.view();
            let states = [&view, &other].map(|view| (view.version(), view.digest()));
            assert_eq!(states[0], states[1], "all members have the same state");
            member.store.check_invariants();
        }
        assert!(last.set(view.version()).is_ok());
        let content = content(&view);
        let mut resumed = 0;
        for watcher in watchers {
            let watcher = within("every watcher hears of the last transaction", watcher).await;
            let watcher = watcher.unwrap();
            assert_eq!(*watcher.content(), content);
            resumed += watcher.resumed;
        }
        world.leaders.check();
        let mut hash = DefaultHasher::new();
        world.shared.transactions().hash(&mut hash);
        Tally {
            writes: world.shared.check_writes(content.values().flatten()),
            resumed,
            members: members.len(),
            terms: members[0].member.metrics().current_term,
            skipped: members.iter().map(Process::skipped).sum(),
            virtual_time: began.elapsed(),
            hash: hash.finish(),
        }
    }

    /// Starts three members.
    async fn begin(&mut self) {
        self.start().await;
        let first = self.nodes[0].process.clone().unwrap();
        let create = first.store.update_async(|tx| {
            let mut names = REGISTERS.iter();
            names.try_for_each(|name| tx.create(Register::new(name)).map(drop))
        });
        create.await.unwrap();
        for _ in 0..2 {
            self.join(&first).await.unwrap();
        }
        self.note_processes();
    }

    /// Starts a new machine.
    async fn start(&mut self) {
        let mut node = Node::new(self.next_id, &self.leaders, &mut self.random);
        node.has_any_timeout = self.has_mixed_timeouts;
        self.next_id += 1;
        node.start(&self.network, &self.links, self.options.clone())
            .await;
        node.check_state();
        self.nodes.push(node);
    }

    /// Adds a member with a vote.
    async fn join(&mut self, leader: &Process) -> Result<(), crate::RequestError> {
        self.start().await;
        let node = self.nodes.last().unwrap();
        leader.member.add(node.id, node.address()).await?;
        leader.member.promote(node.id).await
    }

    async fn pause(&mut self, ms_max: usize) {
        let ms = self.random.below(ms_max) as u64;
        sleep(Duration::from_millis(ms)).await;
    }

    fn note_processes(&self) {
        let processes = self.nodes.iter().filter_map(|node| node.process.clone());
        self.shared.set_processes(processes.collect());
    }

    async fn fault(&mut self) {
        let count = self.nodes.len();
        let (one, other) = (self.random.below(count), self.random.below(count));
        let address = self.nodes[one].address();
        match self.random.below(20) {
            0 => self.nodes[one].lose_power(&self.network),
            1 if self.random.one_in(3) => {
                for node in &mut self.nodes {
                    node.lose_power(&self.network);
                }
            }
            2..5 => {
                for node in &mut self.nodes {
                    if node.process.is_none() {
                        node.start(&self.network, &self.links, self.options.clone())
                            .await;
                    }
                }
            }
            5 if one != other => self.links.cut(&address, &self.nodes[other].address()),
            6 => {
                self.cut_off(one, &[]);
                if let Some(process) = &self.nodes[one].process
                    && process.leads()
                {
                    sleep(process.member.shared.options.lease() + Duration::from_millis(5)).await;
                    let voters = process.member.raft.voter_ids().count();
                    assert!(
                        voters == 1 || !process.leads(),
                        "a leader that is cut off gives up its role"
                    );
                }
            }
            7 | 8 => {
                self.links.repair_all();
                self.nodes[other].disk.resume();
                for node in &self.nodes {
                    node.disk.slow_down(Duration::ZERO);
                }
            }
            9 if self.nodes[one].process.is_some() => {
                self.network.isolate(&address);
                self.network.reconnect(&address);
            }
            10 => {
                let ms = self.random.below(3_000) as u64;
                advance(Duration::from_millis(ms)).await;
            }
            11 if self.random.one_in(3) => self.links.slow_down(),
            11 => self.links.speed_up(),
            12 if self.random.one_in(2) => self.nodes[one].disk.hang(),
            12 => {
                for node in &self.nodes {
                    let ms = self.random.below(2) * (300 + self.random.below(1_500));
                    node.disk.slow_down(Duration::from_millis(ms as u64));
                }
            }
            // The leader postpones this purge while entries are on their way to a member, and saves its state again meanwhile.
            13 => {
                let mut processes = self.nodes.iter().filter_map(|node| node.process.clone());
                if let Some(leader) = processes.find(Process::leads) {
                    let _ = timeout(Duration::from_secs(1), leader.member.compact_now()).await;
                }
            }
            14 if self.nodes.len() < MEMBERS_MAX => self.begin_replacement(one).await,
            15 => self.disturb_connections(Flow::Held),
            16 if self.random.one_in(2) => self.disturb_connections(Flow::Broken),
            16 => self.disturb_connections(Flow::Normal),
            17 => self.depose_leader().await,
            // The member must not acknowledge what its disk has refused.
            18 if self.nodes[one].process.is_some() && self.random.one_in(2) => {
                self.nodes[one].disk.fail();
                self.pause(PAUSE_MS_MAX).await;
                self.nodes[one].lose_power(&self.network);
            }
            _ => self.command().await,
        }
    }

    /// Changes the flow in single directions of some connections.
    fn disturb_connections(&mut self, flow: Flow) {
        let every = 2 + self.random.below(10);
        for wire in self.links.wires().iter().step_by(every) {
            wire.set(flow);
        }
    }

    /// Cuts the links between a machine and all others, except for those at some places.
    fn cut_off(&self, place: usize, except: &[usize]) {
        let address = self.nodes[place].address();
        for (_, other) in self
            .nodes
            .iter()
            .enumerate()
            .filter(|(other, _)| !except.contains(other))
        {
            self.links.cut(&address, &other.address());
            self.links.cut(&other.address(), &address);
        }
    }

    /// Lets the leader do something that an operator may ask for.
    async fn command(&mut self) {
        let mut processes = self.nodes.iter().filter_map(|node| node.process.clone());
        let Some(leader) = processes.find(Process::leads) else {
            return;
        };
        let place = self.random.below(self.nodes.len());
        let id = self.nodes[place].id;
        match self.random.below(13) {
            0 | 1 if self.nodes.len() < MEMBERS_MAX => {
                let _ = timeout(CHANGE_TIMEOUT, self.join(&leader)).await;
            }
            2 if !self.nodes[place].is_in_replacement => {
                self.nodes[place].may_be_removed = true;
                let removed = timeout(CHANGE_TIMEOUT, leader.member.remove(id)).await;
                if matches!(removed, Ok(Ok(()))) && self.random.one_in(2) {
                    let mut node = self.nodes.remove(place);
                    node.lose_power(&self.network);
                }
            }
            3 => _ = timeout(CHANGE_TIMEOUT, leader.member.demote(id)).await,
            4 => _ = timeout(CHANGE_TIMEOUT, leader.member.promote(id)).await,
            5 => _ = timeout(CHANGE_TIMEOUT, leader.member.hand_over()).await,
            // The leader is lost halfway through a change of the voters.
            6 | 7 => {
                let halfway = Duration::from_millis(50 + self.random.below(100) as u64);
                let _ = timeout(halfway, leader.member.demote(id)).await;
                let mut nodes = self.nodes.iter_mut();
                let node = nodes.find(|node| node.id.get() == leader.member.shared.id);
                node.unwrap().lose_power(&self.network);
            }
            // The leader hands over and hears nothing more, so it has a successor before its lease ends.
            8 | 9 => {
                let own = leader.member.dialer.transport.address();
                let _ = timeout(
                    Duration::from_millis(self.random.below(30) as u64),
                    leader.member.hand_over(),
                )
                .await;
                for node in &self.nodes {
                    self.links.cut(&node.address(), &own);
                }
            }
            10 => {
                if let Some(node) = self
                    .nodes
                    .iter_mut()
                    .find(|node| node.may_be_removed && !node.is_in_replacement)
                {
                    node.lose_power(&self.network);
                    let added =
                        timeout(CHANGE_TIMEOUT, leader.member.add(node.id, node.address())).await;
                    node.may_be_removed = !matches!(added, Ok(Ok(())));
                }
            }
            11 => {
                let passed = Term::new(leader.member.metrics().current_term + 1_000);
                if let Ok(Ok(())) = timeout(CHANGE_TIMEOUT, leader.member.raise_term(passed)).await
                {
                    assert!(leader.member.shared.leading_term() > Some(passed));
                }
            }
            _ => leader.refuse_every(3 + self.random.below(40) as u64),
        }
    }

    /// Ends all faults, but leaves the network as slow as it is.
    async fn repair(&mut self) {
        self.links.repair_all();
        for node in &mut self.nodes {
            node.disk.resume();
            node.disk.slow_down(Duration::ZERO);
            if node.process.is_none() {
                node.start(&self.network, &self.links, self.options.clone())
                    .await;
            }
            node.process
                .iter()
                .for_each(|process| process.refuse_every(0));
        }
        self.note_processes();
    }

    /// Writes on any member that accepts it, and returns the version.
    async fn write(&self) -> Version {
        loop {
            if let Some(process) = self.shared.process()
                && let Outcome::Committed(version) = self.shared.write(&process).await
            {
                return version;
            }
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns all members of the cluster, once they have a version and no change of the voters is left over.
    async fn members_with(&self, version: Version) -> Vec<Process> {
        loop {
            let processes = || self.nodes.iter().filter_map(|node| node.process.as_ref());
            if let Some(leader) = processes().find(|process| process.leads()) {
                let members = leader.member.status();
                let is_member = |process: &&Process| {
                    let id = process.member.shared.id;
                    members.iter().any(|member| member.id.get() == id)
                };
                let running: Vec<_> = processes().filter(is_member).cloned().collect();
                let is_complete = running.len() == members.len();
                assert!(is_complete, "a member is missing that should run");
                if members.iter().all(|member| !member.is_changing)
                    && running
                        .iter()
                        .all(|process| process.store.view().version() >= version)
                {
                    return running;
                }
            }
            sleep(Duration::from_millis(20)).await;
        }
    }
}

/// Waits for something that must happen once the faults have ended.
async fn within<F: Future>(what: &str, future: F) -> F::Output {
    let output = timeout(RECOVERY_TIMEOUT, future).await;
    report_progress();
    output.unwrap_or_else(|_| panic!("not true: {what}"))
}

async fn until(condition: impl Fn() -> bool) {
    while !condition() {
        sleep(Duration::from_millis(50)).await;
    }
}
