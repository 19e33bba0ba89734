//! Who leads a cluster of three or five members when one thing goes wrong at a time. The rules are:
//!
//! - a stall of up to five seconds, on any disks, only delays writes, and a pause of the process is no stall;
//! - a killed leader is replaced within six election timeouts, and three more for each split vote;
//! - a connected majority gets a leader and keeps it: with slow disks, beside a disk that hangs, and after a failed handover;
//! - a member that is cut off from the leader knows no leader;
//! - a restart does not shorten a lease, and no two members report at once that they lead;
//! - an election with a single candidate takes one term, however slow the disks of its voters are;
//! - a member acknowledges a checkpoint only after it has stored it;
//! - once a vanished member answers again, no request waits for one of its dead connections.

mod compaction;
mod elections;
mod reads;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::{ChangeMembers, ServerState};
use proposer::Term;
use proposer::testing::for_each_seed;
use tokio::time::{Instant, advance, sleep, timeout};

use super::{World, within};
use crate::RaftOptions;
use crate::base::codec::Decoder;
use crate::base::leadership::Leadership;
use crate::simulation::clients::Outcome;
use crate::simulation::disk::Connected;
use crate::simulation::network::Flow;
use crate::simulation::node::Process;
use crate::simulation::run;
use crate::storage::log::Log as _;

const STALL_MAX: Duration = Duration::from_secs(5);
/// Interval at which to look at the roles.
const POLL: Duration = Duration::from_millis(20);

/// The election timeouts of the members.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Timeouts {
    /// Only then does the leader's lease end before those of its followers, and a leader without a majority pause long enough to free them.
    Equal,
    /// They differ in every third seed.
    Any,
}

#[test]
fn a_cluster_survives_stalls() {
    check("stalls", &[3, 5], Timeouts::Any, World::stall_disks);
}

#[test]
fn a_cluster_survives_slow_flushes() {
    check(
        "slow_flushes",
        &[3],
        Timeouts::Any,
        World::write_behind_slow_flushes,
    );
}

#[test]
fn a_cluster_survives_a_pause() {
    check("a_pause", &[3], Timeouts::Any, World::pause_during_flush);
}

#[test]
fn a_cluster_survives_a_failed_handover() {
    check(
        "a_failed_handover",
        &[3],
        Timeouts::Any,
        World::fail_handover,
    );
}

#[test]
fn a_cluster_survives_a_restart_during_a_lease() {
    check(
        "a_restart_during_a_lease",
        &[3],
        Timeouts::Equal,
        World::restart_during_lease,
    );
}

#[test]
fn a_cluster_survives_a_killed_leader() {
    check(
        "a_killed_leader",
        &[3, 5],
        Timeouts::Equal,
        World::kill_leader,
    );
}

#[test]
fn a_cluster_survives_slow_votes() {
    check(
        "slow_votes",
        &[3, 5],
        Timeouts::Any,
        World::elect_with_slow_disks,
    );
}

#[test]
fn a_cluster_survives_a_cut_link() {
    check("a_cut_link", &[5], Timeouts::Any, World::pass_on_heartbeats);
}

#[test]
fn a_cluster_survives_a_follower_that_hangs() {
    check(
        "a_follower_that_hangs",
        &[5],
        Timeouts::Equal,
        World::hang_disk_of_loyal_follower,
    );
}

#[test]
fn a_cluster_survives_an_unheard_handover() {
    check(
        "an_unheard_handover",
        &[3, 5],
        Timeouts::Equal,
        World::hand_over_unheard,
    );
}

#[test]
fn a_cluster_survives_a_late_first_commit() {
    check(
        "a_late_first_commit",
        &[3, 5],
        Timeouts::Equal,
        World::delay_first_commit,
    );
}

#[test]
fn a_cluster_survives_two_slow_voters() {
    check(
        "two_slow_voters",
        &[5],
        Timeouts::Equal,
        World::elect_with_two_slow_disks,
    );
}

#[test]
fn a_cluster_survives_a_change_that_hangs() {
    check(
        "a_change_that_hangs",
        &[5],
        Timeouts::Any,
        World::hang_disk_during_change,
    );
}

#[test]
fn a_cluster_survives_a_needless_state() {
    check(
        "a_needless_state",
        &[3, 5],
        Timeouts::Equal,
        World::send_needless_state,
    );
}

#[test]
fn a_cluster_survives_dead_connections() {
    check(
        "dead_connections",
        &[3, 5],
        Timeouts::Equal,
        World::lose_connections_silently,
    );
}

#[test]
fn a_cluster_survives_idleness_without_logging() {
    let file = tempfile::NamedTempFile::new().unwrap();
    // With a single subscriber, `tracing` disables a line for all threads if a thread without a subscriber reaches it first.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let _logging = tracing::subscriber::set_default(
        tracing_subscriber::fmt()
            .with_writer(file.reopen().unwrap())
            .finish(),
    );
    let logged = || std::fs::read_to_string(&file).unwrap();
    check(
        "idleness",
        &[1, 3],
        Timeouts::Equal,
        async |world: &mut World| {
            // A heartbeat that takes longer than its interval deserves its warning.
            world.links.end_spikes();
            world.settle().await;
            sleep(STALL_MAX).await;
            let before = logged().len();
            sleep(STALL_MAX * 2).await;
            assert_eq!(logged()[before..].lines().next(), None);
        },
    );
}

/// With `openraft=off`, no line told of a new leader, of an added member, or of what a member waits for.
#[test]
fn a_cluster_survives_elections_and_logs_them() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let log = tracing_subscriber::fmt().with_env_filter("info,openraft=off");
    let _logging =
        tracing::subscriber::set_default(log.with_writer(file.reopen().unwrap()).finish());
    let logged = || std::fs::read_to_string(&file).unwrap();
    check(
        "elections_and_logs_them",
        &[3],
        Timeouts::Equal,
        async |world: &mut World| {
            let old = world.settle().await;
            let (own, others) = world.places(&old);
            let members = old
                .member
                .status()
                .into_iter()
                .map(|it| format!("{} at {}", it.id, it.address));
            let members = format!(
                "the members are {}\n",
                members.collect::<Vec<_>>().join(", ")
            );
            let before = logged().len();
            for other in others {
                let (one, other) = (world.nodes[own].address(), world.nodes[other].address());
                world.links.cut(&one, &other);
                world.links.cut(&other, &one);
            }
            sleep(STALL_MAX * 4).await;
            let new = world.leader().await;
            let (id, term) = (new.member.shared.id, new.member.metrics().current_term);
            let leads = format!(
                "member {id} at {} leads in term {term}\n",
                new.member.dialer.transport.address()
            );
            let waits = format!(
                "member {} waits for a leader; it is in contact with 1 of 3 voters",
                old.member.shared.id
            );
            let (all, count) = (logged(), |text: &str, line: &str| {
                text.matches(line).count()
            });
            assert!(count(&all, &members) >= 3, "{all}");
            assert_eq!(
                [count(&all[before..], &leads), count(&all[before..], &waits)],
                [2, 1],
                "{all}"
            );
        },
    );
}

/// Runs a trial in a new cluster, once for each seed and each number of members in `sizes`.
fn check(name: &str, sizes: &[usize], timeouts: Timeouts, trial: impl AsyncFn(&mut World) + Copy) {
    let command = format!("cargo test --workspace --lib a_cluster_survives_{name}");
    for_each_seed(&command, 1, |seed| {
        for size in sizes {
            run(seed, async |seed| {
                let mut world = World::new(seed);
                world.options.commit_timeout = RaftOptions::default().commit_timeout;
                world.has_mixed_timeouts &= timeouts == Timeouts::Any;
                world.begin().await;
                while world.nodes.len() < *size {
                    let leader = world.leader().await;
                    world.join(&leader).await.unwrap();
                }
                trial(&mut world).await;
                world.leaders.check();
            });
        }
    });
}

impl World {
    /// Stalls the disks of the followers, the leader, one follower and all members, right after each other.
    async fn stall_disks(&mut self) {
        let leader = self.settle().await;
        let (own, others) = self.places(&leader);
        let all = (0..self.nodes.len()).collect();
        for places in [others.clone(), vec![own], vec![others[0]], all] {
            let ms = self.random.below(8_000) as u64;
            let stall = async {
                for at in &places {
                    self.nodes[*at].disk.hang();
                }
                sleep(Duration::from_millis(1_000 + ms).min(STALL_MAX)).await;
                for at in &places {
                    self.nodes[*at].disk.resume();
                }
            };
            let write = async {
                for _ in 0..2 {
                    self.commit(&leader).await;
                }
            };
            let both = async { tokio::join!(biased; stall, write) };
            self.keeping_roles("a disk stalls", both).await;
        }
        // The stall ends, but the flush behind it takes its time.
        self.nodes[own].disk.slow_down(STALL_MAX + POLL * 10);
        let flush = async {
            self.commit(&leader).await;
            sleep(STALL_MAX + POLL * 20).await;
        };
        self.keeping_roles("a flush is overdue for a moment", flush)
            .await;
    }

    /// All connections of a follower die without a reset, as if it had vanished and returned. Most of them are idle until a handover.
    async fn lose_connections_silently(&mut self) {
        self.links.end_spikes();
        self.settle().await;
        self.use_all_connections().await;
        let leader = self.settle().await;
        let (_, others) = self.places(&leader);
        let address = self.nodes[others[self.random.below(others.len())]].address();
        for wire in self
            .links
            .wires()
            .iter()
            .filter(|wire| wire.ends.contains(&address))
        {
            wire.set(Flow::Held);
        }
        sleep(STALL_MAX * 2).await;
        let slowest = self.use_all_connections().await;
        assert!(
            slowest < STALL_MAX / 2,
            "a handover has paused requests for {slowest:?}"
        );
    }

    /// Hands over several times, and lets all members read after each. Returns the longest time from a handover to the last read.
    async fn use_all_connections(&self) -> Duration {
        let mut slowest = Duration::ZERO;
        for _ in 0..4 {
            // `settle` would repair the connections.
            sleep(self.options.lease()).await;
            let (leader, began) = (self.leader().await, Instant::now());
            let _ = leader.member.hand_over().await;
            within("the successor commits", self.write()).await;
            for process in self.processes() {
                process.member.catch_up().await.unwrap();
            }
            slowest = slowest.max(began.elapsed());
        }
        slowest
    }

    /// Lets every flush take nearly five seconds while writes keep coming. An entry waits for two flushes, or three if its link is full.
    async fn write_behind_slow_flushes(&mut self) {
        let leader = self.settle().await;
        for node in &self.nodes {
            node.disk.slow_down(Duration::from_millis(4_500));
        }
        let write = async |second| {
            sleep(Duration::from_secs(second)).await;
            let began = Instant::now();
            self.commit(&leader).await;
            let took = began.elapsed();
            assert!(took <= STALL_MAX * 3, "three flushes take {took:?}");
        };
        self.keeping_roles("all flushes are slow", join_all((0..12).map(write)))
            .await;
    }

    async fn pause_during_flush(&mut self) {
        let leader = self.settle().await;
        self.nodes.iter().for_each(|node| node.disk.hang());
        let _ = timeout(POLL * 10, self.shared.write(&leader)).await;
        advance(STALL_MAX * 3).await;
        for process in self.processes() {
            let overdue = process.store.stats().overdue_flush;
            assert_eq!(overdue, None, "a pause counts against the disk");
        }
    }

    /// Hands over to a member of a later release, while the third member is down. The leader cannot vote for that successor.
    async fn fail_handover(&mut self) {
        let leader = self.settle().await;
        let (_, others) = self.places(&leader);
        self.nodes[others[0]].has_later_release = true;
        self.nodes[others[0]].lose_power(&self.network);
        let leader = self.settle().await;
        let (own, _) = self.places(&leader);
        let third = (0..3).find(|place| ![own, others[0]].contains(place));
        self.nodes[third.unwrap()].lose_power(&self.network);
        self.note_processes();
        sleep(leader.member.shared.options.lease() + POLL).await;
        // The caller may wait for the result, or not.
        let patience = [POLL, STALL_MAX * 2][self.random.below(2)];
        let result = timeout(patience, leader.member.hand_over()).await;
        assert!(!matches!(result, Ok(Ok(_))), "the handover fails");
        within(
            "a majority gets a leader after a failed handover",
            self.write(),
        )
        .await;
    }

    /// Restarts the only follower that the leader has left, and cuts it off. The third member has been campaigning for a while.
    async fn restart_during_lease(&mut self) {
        for _ in 0..3 {
            let leader = self.settle().await;
            let (own, others) = self.places(&leader);
            self.cut_off(own, &[others[0]]);
            sleep(self.options.silence_max()).await;
            self.pause(800).await;
            self.cut_off(own, &[]);
            let node = &mut self.nodes[others[0]];
            node.lose_power(&self.network);
            node.start(&self.network, &self.links, self.options.clone())
                .await;
            sleep(self.options.lease()).await;
        }
    }

    /// The leader hands over, and hears nothing from then on.
    async fn hand_over_unheard(&mut self) {
        let old = self.settle().await;
        let (own, others) = self.places(&old);
        for other in others {
            let (from, to) = (self.nodes[other].address(), self.nodes[own].address());
            self.links.cut(&from, &to);
        }
        let _ = old.member.hand_over().await;
        within("the successor takes over", self.write()).await;
    }

    /// The answers to a new leader's first entry arrive only after the others have replaced that leader.
    async fn delay_first_commit(&mut self) {
        let old = self.settle().await;
        let next = old.member.successor().unwrap();
        let next = self
            .processes()
            .find(|other| other.member.shared.id == next);
        let next = next.unwrap().clone();
        let elected = async {
            let wait = next.member.raft.wait(None);
            wait.state(ServerState::Leader, "elected").await.unwrap();
            let address = next.member.dialer.transport.address();
            let mut answers = self.links.wires();
            answers.retain(|wire| wire.carries_answers && wire.ends[1] == address);
            for wire in &answers {
                wire.set(Flow::Held);
            }
            sleep(self.options.election_timeout).await;
            answers
        };
        let both = async { tokio::join!(biased; old.member.hand_over(), elected) };
        let (_, answers) = within("the successor is elected", both).await;
        self.cut_off(self.places(&next).0, &[]);
        within("the successor is replaced", self.leader()).await;
        for wire in answers {
            wire.set(Flow::Open);
        }
        sleep(self.options.lease()).await;
    }

    /// Kills the leader of five members. Two of the others have slow disks, so each candidate needs a slow vote.
    async fn elect_with_two_slow_disks(&mut self) {
        let old = self.settle().await;
        let (own, others) = self.places(&old);
        for slow in &others[..2] {
            let delay = Duration::from_millis(1_000 + self.random.below(3_500) as u64);
            self.nodes[*slow].disk.slow_down(delay);
        }
        let term = old.member.metrics().current_term + 1;
        self.nodes[own].lose_power(&self.network);
        let mut candidates = BTreeSet::new();
        let elected = async {
            while !self.processes().any(Process::leads) {
                for node in &self.nodes {
                    let stored = Connected(node.disk.log()).vote().unwrap();
                    let vote = Decoder(&stored).vote().unwrap().leader_id;
                    candidates.extend((vote.term == term).then_some(vote.voted_for));
                }
                sleep(POLL).await;
            }
        };
        within("a majority with slow disks gets a leader", elected).await;
        let led = self.leader().await.member.metrics().current_term;
        assert!(
            led == term || candidates.len() > 1,
            "a pre-vote overtakes an election"
        );
    }

    /// The leader's disk hangs during a change of the voters, whose caller has given up.
    async fn hang_disk_during_change(&mut self) {
        let old = self.settle().await;
        let (own, others) = self.places(&old);
        self.nodes[own].disk.hang();
        let change = ChangeMembers::RemoveVoters([self.nodes[others[0]].id.get()].into());
        let _ = timeout(POLL, old.member.raft.change_membership(change, true)).await;
        within("the leader hands over", self.write_without(&old)).await;
    }

    /// A follower knows that entries are committed, but its log has not flushed them. It gets them as a checkpoint, and loses its power.
    async fn send_needless_state(&mut self) {
        let leader = self.settle().await;
        let (_, others) = self.places(&leader);
        self.nodes[others[0]].disk.hang();
        self.commit(&leader).await;
        let _ = timeout(STALL_MAX * 4, leader.member.compact_now()).await;
        sleep(STALL_MAX).await;
        self.nodes[others[0]].lose_power(&self.network);
        self.repair().await;
        sleep(STALL_MAX).await;
        for process in self.processes() {
            assert_eq!(process.store.failure(), None, "a healthy member stops");
        }
        self.settle().await;
    }

    async fn kill_leader(&mut self) {
        let leader = self.settle().await;
        let (own, _) = self.places(&leader);
        let term = leader.member.metrics().current_term;
        // As after a power failure, no connection closes.
        self.cut_off(own, &[]);
        self.nodes[own].lose_power(&self.network);
        let began = Instant::now();
        let next = within("a killed leader is replaced", self.leader()).await;
        let elections = u32::try_from(next.member.metrics().current_term - term).unwrap();
        // Four timeouts pass until the first election. The slowest disks need two more for the votes and the first entry.
        let limit = self.options.election_timeout * (3 + 3 * elections);
        let took = began.elapsed();
        assert!(took <= limit, "{elections} elections take {took:?}");
    }

    /// Kills the leader, lets it hand over, or restarts all members, while every flush takes longer than openraft waits for a vote.
    async fn elect_with_slow_disks(&mut self) {
        let old = self.settle().await;
        let term = old.member.metrics().current_term;
        let delay = Duration::from_millis(500 + self.random.below(4_000) as u64);
        let (own, _) = self.places(&old);
        let cause = self.random.below(3);
        if cause == 0 {
            for node in &mut self.nodes {
                node.lose_power(&self.network);
            }
            self.repair().await;
        }
        for node in &self.nodes {
            node.disk.slow_down(delay);
        }
        match cause {
            1 => _ = old.member.hand_over().await,
            2 => self.nodes[own].lose_power(&self.network),
            _ => {}
        }
        let is_next = |next: &&Process| next.leads() && next.member.metrics().current_term > term;
        let elected = async {
            loop {
                match self.processes().find(is_next) {
                    Some(next) => return next,
                    None => sleep(POLL).await,
                }
            }
        };
        let leader = within("a majority with slow disks gets a leader", elected).await;
        let next = leader.member.metrics().current_term;
        self.commit(leader).await;
        assert_eq!(
            leader.member.shared.leading_term().map(Term::get),
            Some(next)
        );
    }

    /// Cuts the link between the leader and one of four followers, while the others read without probes.
    async fn pass_on_heartbeats(&mut self) {
        let leader = self.settle().await;
        let (own, others) = self.places(&leader);
        leader
            .member
            .shared
            .fails_probes
            .store(true, Ordering::Relaxed);
        self.cut_off(own, &others[1..]);
        let [lonely, reader] = [0, 1].map(|at| self.nodes[others[at]].process.clone().unwrap());
        let (began, options) = (Instant::now(), &lonely.member.shared.options);
        while began.elapsed() < options.silence_max() + options.election_timeout {
            reader.member.catch_up().await.unwrap();
            sleep(POLL * 10).await;
        }
        assert_eq!(
            *lonely.member.shared.reported.borrow(),
            Leadership::Follows(None),
            "a member that is cut off from the leader is ready"
        );
    }

    /// The leader reaches two of four followers, and the disk of one of them hangs. Only the followers have a majority that can commit.
    async fn hang_disk_of_loyal_follower(&mut self) {
        let leader = self.settle().await;
        let (own, others) = self.places(&leader);
        self.cut_off(own, &others[..2]);
        self.nodes[others[0]].disk.hang();
        let _ = timeout(POLL * 10, self.shared.write(&leader)).await;
        within("a disk that hangs keeps no leader in office", self.write()).await;
    }

    /// Ends all faults, and returns the leader once all members follow it and their disks are idle.
    pub(super) async fn settle(&mut self) -> Process {
        self.repair().await;
        let settled = async {
            loop {
                self.members_with(self.write().await).await;
                let roles = self.roles();
                sleep(self.options.lease()).await;
                let is_calm = |process: &Process| {
                    let shared = &process.member.shared;
                    shared.peers.flushes.waited().is_none()
                        && (process.leads() || process.member.leader().is_some())
                };
                if roles == self.roles() && self.processes().all(is_calm) {
                    return self.leader().await;
                }
            }
        };
        within("the cluster settles", settled).await
    }

    /// Commits some writes at once, and fails if any of them does not succeed.
    async fn commit(&self, leader: &Process) {
        for outcome in join_all((0..3).map(|_| self.shared.write(leader))).await {
            let is_committed = matches!(outcome, Outcome::Committed(_));
            assert!(is_committed, "a slow disk fails a write: {outcome:?}");
        }
    }

    /// Runs `work`, and fails if the term or the role of any member changes meanwhile.
    async fn keeping_roles(&self, fault: &str, work: impl Future) {
        let before = self.roles();
        let watch = async {
            loop {
                sleep(POLL).await;
                assert_eq!(self.roles(), before, "roles change while {fault}");
            }
        };
        tokio::select! {
            biased;
            () = watch => {}
            _ = work => {}
        }
    }

    fn roles(&self) -> Vec<(u64, Leadership)> {
        let role = |Process { member, .. }: &Process| {
            let role = member.shared.reported.borrow().clone();
            (member.metrics().current_term, role)
        };
        self.processes().map(role).collect()
    }

    fn processes(&self) -> impl Iterator<Item = &Process> {
        self.nodes.iter().flat_map(|node| &node.process)
    }

    /// Returns the place of a member's machine, and those of all others.
    fn places(&self, process: &Process) -> (usize, Vec<usize>) {
        let is_own = |place: &usize| self.nodes[*place].id.get() == process.member.shared.id;
        let (own, others): (Vec<_>, _) = (0..self.nodes.len()).partition(is_own);
        (own[0], others)
    }
}
