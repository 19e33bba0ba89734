//! Reads on followers. Each trial breaks one condition of a read in one round trip, and the read must still be linearizable.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::ChangeMembers;
use tokio::time::{Instant, sleep, timeout};

use super::{POLL, Timeouts, World, check, within};
use crate::simulation::network::Flow;
use crate::simulation::node::Process;

const ROUND_TRIP: Duration = Duration::from_millis(100);
/// Enough time for a wrong answer.
const READ_TIME: Duration = Duration::from_millis(500);

#[test]
fn a_cluster_survives_reads_in_one_round_trip() {
    check(
        "reads_in",
        &[3, 5],
        Timeouts::Equal,
        async |world: &mut World| {
            let learner = world.add_learner().await;
            let (leader, _, others) = world.prepare_reads().await;
            world.links.set_round_trip(ROUND_TRIP);
            for at in [others[0], learner] {
                assert_eq!(world.round_trips(at, 40).await, 1);
            }
            if others.len() > 3 {
                return;
            }
            // Without the leader's probe, reads take longer, but only until a probe works again.
            let fails_probes = &leader.member.shared.fails_probes;
            fails_probes.store(true, Ordering::Relaxed);
            for _ in 0..2 {
                assert!(world.round_trips(others[0], 1).await > 1);
            }
            fails_probes.store(false, Ordering::Relaxed);
            assert_eq!(world.round_trips(others[0], 1).await, 1);
        },
    );
}

#[test]
fn a_cluster_survives_reads_behind_a_late_answer() {
    check(
        "reads_behind",
        &[3, 5],
        Timeouts::Any,
        async |world: &mut World| {
            let (leader, own, others) = world.prepare_reads().await;
            let reader = others[0];
            world
                .links
                .cut(&world.nodes[own].address(), &world.nodes[reader].address());
            world.try_read(reader).await;
            world.commit(&leader).await;
            let deliver = async {
                sleep(POLL).await;
                world.open_connections_of(reader);
            };
            tokio::join!(biased; world.try_read(reader), deliver);
        },
    );
}

#[test]
fn a_cluster_survives_reads_from_a_restarted_leader() {
    check(
        "reads_from_a_restarted",
        &[3, 5],
        Timeouts::Any,
        async |world: &mut World| {
            let others = world.lose_leader_after_commit().await;
            world.break_connections().await;
            world.repair().await;
            world.try_read(others[0]).await;
        },
    );
}

#[test]
fn a_cluster_survives_reads_before_a_first_commit() {
    check(
        "reads_before",
        &[3, 5],
        Timeouts::Equal,
        async |world: &mut World| {
            let others = world.lose_leader_after_commit().await;
            for at in &others[..others.len() / 2] {
                world.nodes[*at].disk.hang_after_vote();
            }
            for _ in 0..8 {
                world.try_read(others[0]).await;
            }
        },
    );
}

#[test]
fn a_cluster_survives_reads_after_a_handover() {
    check(
        "reads_after",
        &[3, 5],
        Timeouts::Equal,
        async |world: &mut World| {
            // Among three voters, only a learner can miss the election.
            if world.nodes.len() == 3 {
                world.add_learner().await;
            }
            let (leader, own, others) = world.prepare_reads().await;
            let is_next = |at: &usize| Some(world.nodes[*at].id.get()) == leader.member.successor();
            let reader = others.iter().copied().rfind(|at| !is_next(at)).unwrap();
            for other in others.into_iter().filter(|at| *at != reader) {
                for deaf in [own, reader] {
                    world
                        .links
                        .cut(&world.nodes[other].address(), &world.nodes[deaf].address());
                }
            }
            _ = timeout(POLL, leader.member.hand_over()).await;
            world.read_beside_deposed(&leader, reader).await;
        },
    );
}

#[test]
fn a_cluster_survives_reads_during_a_change() {
    check(
        "reads_during",
        &[3, 5],
        Timeouts::Equal,
        async |world: &mut World| {
            let reader = world.add_learner().await;
            let (leader, own, others) = world.prepare_reads().await;
            let voters =
                BTreeSet::from([own, reader, others[0]].map(|at| world.nodes[at].id.get()));
            // These two are a majority only of the new voters, and nobody else learns of the change.
            world.cut_off(own, &[reader]);
            _ = timeout(
                READ_TIME,
                leader
                    .member
                    .raft
                    .change_membership(ChangeMembers::ReplaceAllVoters(voters), true),
            )
            .await;
            world.read_beside_deposed(&leader, reader).await;
        },
    );
}

#[test]
fn a_cluster_survives_reads_with_an_old_membership() {
    check(
        "reads_with",
        &[3],
        Timeouts::Equal,
        async |world: &mut World| {
            let new = [world.add_learner().await, world.add_learner().await];
            let (leader, own, others) = world.prepare_reads().await;
            let mut appends = world.links.wires();
            appends.retain(|wire| {
                !wire.carries_answers
                    && wire.ends == [own, others[0]].map(|at| world.nodes[at].address())
            });
            for wire in appends {
                wire.set(Flow::Held);
            }
            let voters = BTreeSet::from(new.map(|at| world.nodes[at].id.get()));
            leader
                .member
                .raft
                .change_membership(ChangeMembers::AddVoterIds(voters), true)
                .await
                .unwrap();
            world.commit(&leader).await;
            world.read_beside_deposed(&leader, others[0]).await;
        },
    );
}

impl World {
    /// Returns the place of a new member without a vote.
    async fn add_learner(&mut self) -> usize {
        self.start().await;
        let (leader, node) = (self.leader().await, self.nodes.last().unwrap());
        leader.member.add(node.id, node.address()).await.unwrap();
        self.nodes.len() - 1
    }

    /// Opens the connections for probes. Returns the leader, its place, and the other places.
    async fn prepare_reads(&mut self) -> (Process, usize, Vec<usize>) {
        self.links.end_spikes();
        let leader = self.settle().await;
        join_all(self.processes().map(|it| self.shared.read(it))).await;
        sleep(READ_TIME).await;
        let (own, others) = self.places(&leader);
        (leader, own, others)
    }

    async fn try_read(&self, at: usize) {
        _ = timeout(
            READ_TIME,
            self.shared.read(self.nodes[at].process.as_ref().unwrap()),
        )
        .await;
    }

    /// Begins overlapping reads, and returns the time of the slowest in round trips, rounded.
    async fn round_trips(&self, at: usize, reads: u32) -> u128 {
        let store = &self.nodes[at].process.as_ref().unwrap().store;
        let read = async |number| {
            sleep(ROUND_TRIP * number / reads).await;
            let began = Instant::now();
            store.view_latest().await.unwrap();
            (began.elapsed() + ROUND_TRIP / 2).as_millis() / ROUND_TRIP.as_millis()
        };
        join_all((0..reads).map(read))
            .await
            .into_iter()
            .max()
            .unwrap()
    }

    async fn break_connections(&self) {
        for wire in self.links.wires() {
            wire.set(Flow::Broken);
        }
        sleep(self.options.election_timeout / 2).await;
    }

    /// Lets the requests of a member and their answers pass all cuts.
    fn open_connections_of(&self, at: usize) {
        for wire in self.links.wires() {
            if wire.ends[usize::from(wire.carries_answers)] == self.nodes[at].address() {
                wire.set(Flow::Open);
            }
        }
    }

    /// The first follower misses a write, and no follower learns of its commit. Returns the places of the followers.
    async fn lose_leader_after_commit(&mut self) -> Vec<usize> {
        let (leader, own, others) = self.prepare_reads().await;
        self.cut_off(own, &others[1..]);
        self.shared.write(&leader).await;
        self.cut_off(own, &[]);
        self.nodes[own].lose_power(&self.network);
        others
    }

    /// Replaces a leader without its knowledge, and reads on a member that still follows it. Entries that were held back arrive meanwhile.
    async fn read_beside_deposed(&self, old: &Process, reader: usize) {
        let minority = [self.places(old).0, reader];
        for at in minority {
            self.cut_off(at, &minority);
        }
        within("the leader is replaced", self.write_without(old)).await;
        self.open_connections_of(reader);
        let deliver = async {
            sleep(POLL).await;
            for wire in self.links.wires() {
                if wire.ends == minority.map(|at| self.nodes[at].address()) {
                    wire.set(Flow::Normal);
                }
            }
        };
        tokio::join!(biased; self.try_read(reader), deliver);
    }
}
