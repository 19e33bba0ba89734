//! An operator forces random members of three or five: one after the other, at once, and from old copies of their disks.
//!
//! All machines that run can reach each other. The rules are:
//!
//! - they never end in two clusters that both acknowledge writes;
//! - no force discards a write that a running member has committed;
//! - the operator can go on: the remaining members have a quorum, or one of them may force.
//!
//! No rule can see a stopped member. So after a force, the operator starts no other member of the old cluster as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};

use super::{World, within};
use crate::simulation::clients::REGISTERS;
use crate::simulation::node::{Node, Process};
use crate::simulation::watcher::content;
use crate::{ClusterId, MemberId};

const FAILURES: usize = 6;
const ROUNDS: usize = 4;
/// Enough for an election, and for a write to time out.
const SETTLING: Duration = Duration::from_secs(6);

struct Operator {
    world: World,
    old: ClusterId,
    /// Machines as they were at some earlier time.
    copies: BTreeMap<MemberId, Node>,
    /// The machines that a copy has replaced.
    replaced: BTreeMap<MemberId, Node>,
    /// The number that the next write appends.
    number: u64,
    has_forced: bool,
}

fn cluster_of(process: &Process) -> u64 {
    process.member.dialer.log.cluster().unwrap()
}

fn numbers_of(process: &Process) -> BTreeSet<u64> {
    let content = content(&process.store.partial_view());
    content.into_values().flatten().collect()
}

impl World {
    pub(in crate::simulation) async fn force_by_mistake(seed: u64) {
        let mut world = Self::new(seed);
        world.begin().await;
        let first = world.nodes[0].process.clone().unwrap();
        for _ in 0..seed % 2 * 2 {
            world.join(&first).await.unwrap();
        }
        let mut operator = Operator {
            world,
            old: ClusterId(cluster_of(&first)),
            copies: BTreeMap::new(),
            replaced: BTreeMap::new(),
            number: 0,
            has_forced: false,
        };
        drop(first);
        operator.lose_members().await;
        for _ in 0..ROUNDS {
            operator.make_mistakes().await;
        }
        operator.go_on().await;
    }
}

impl Operator {
    /// Gives the members logs of different ages, stops them, and loses some for good.
    async fn lose_members(&mut self) {
        for _ in 0..FAILURES {
            self.write().await;
            let World {
                random,
                nodes,
                network,
                ..
            } = &mut self.world;
            let place = random.below(nodes.len());
            nodes[place].lose_power(network);
            let id = nodes[place].id;
            self.copies.entry(id).or_insert_with(|| nodes[place].copy());
            if random.one_in(3) {
                self.world.repair().await;
            }
        }
        let World {
            random,
            nodes,
            network,
            ..
        } = &mut self.world;
        for node in &mut *nodes {
            node.lose_power(network);
        }
        let lost = random.below(nodes.len());
        for _ in 0..lost {
            nodes.remove(random.below(nodes.len()));
        }
    }

    async fn make_mistakes(&mut self) {
        let mut forcing = Vec::new();
        for place in 0..self.world.nodes.len() {
            let World {
                random,
                nodes,
                network,
                ..
            } = &mut self.world;
            let node = &mut nodes[place];
            match random.below(5) {
                0 | 1 if !self.has_forced => self.start_as_usual(place).await,
                2 if let Some(copy) = self.copies.get(&node.id) => {
                    node.lose_power(network);
                    let own = std::mem::replace(node, copy.copy());
                    self.replaced.entry(own.id).or_insert(own);
                    forcing.push(place);
                }
                3 if node.process.is_none() || !self.has_forced => forcing.push(place),
                _ => {}
            }
        }
        self.write().await;
        if let Some(survivor) = self.force(&forcing).await
            && self.world.random.one_in(2)
        {
            for _ in 0..2 {
                self.world.join(&survivor).await.unwrap();
            }
        }
        self.write().await;
    }

    /// Follows the guide: leaves the remaining members running, and forces one after the other until one is accepted.
    async fn go_on(&mut self) {
        if self.has_forced {
            return;
        }
        for place in 0..self.world.nodes.len() {
            self.start_as_usual(place).await;
        }
        for place in 0..self.world.nodes.len() {
            if self.write().await || self.force(&[place]).await.is_some() {
                return;
            }
            self.start_as_usual(place).await;
        }
        assert!(self.write().await, "each force is refused without a quorum");
    }

    /// Only a force may use an old copy, because it has forgotten its votes.
    async fn start_as_usual(&mut self, place: usize) {
        let world = &mut self.world;
        let node = &mut world.nodes[place];
        if let Some(own) = self.replaced.remove(&node.id) {
            *node = own;
        }
        if node.process.is_none() {
            node.force = None;
            node.start(&world.network, &world.links, world.options.clone())
                .await;
        }
    }

    /// Lets the machines at these places force at about the same time, each naming itself. Returns a survivor.
    async fn force(&mut self, places: &[usize]) -> Option<Process> {
        let world = &mut self.world;
        let listed: Vec<_> = world.nodes.iter().map(|node| node.id).collect();
        for place in places {
            world.nodes[*place].lose_power(&world.network);
        }
        let running = world.nodes.iter().filter_map(|node| node.process.as_ref());
        let committed: BTreeSet<_> = running.flat_map(numbers_of).collect();
        let mut starts = Vec::new();
        for (place, node) in world.nodes.iter_mut().enumerate() {
            if places.contains(&place) {
                (node.force, node.listed) = (Some((node.id, self.old)), listed.clone());
                let delay = world.random.below(2) * world.random.below(60);
                let (network, links, options) = (&world.network, &world.links, &world.options);
                starts.push(async move {
                    sleep(Duration::from_millis(delay as u64)).await;
                    let started = node.try_start(network, links, options.clone()).await;
                    started.ok().and(node.process.clone())
                });
            }
        }
        let survivors: Vec<_> = join_all(starts).await.into_iter().flatten().collect();
        for survivor in &survivors {
            self.has_forced = true;
            let latest = within("the survivor leads", survivor.store.view_latest()).await;
            latest.unwrap();
            assert!(
                committed.is_subset(&numbers_of(survivor)),
                "a force has discarded a write that a running member has committed"
            );
        }
        survivors.into_iter().next()
    }

    /// Lets each member write, and returns whether any has acknowledged that.
    async fn write(&mut self) -> bool {
        sleep(SETTLING).await;
        let mut writes = Vec::new();
        for node in &mut self.world.nodes {
            // The program of a member that has stopped exits.
            if (node.process.as_ref()).is_some_and(|it| it.store.failure().is_some()) {
                node.lose_power(&self.world.network);
            }
            if let Some(process) = &node.process {
                self.number += 1;
                let written = timeout(SETTLING, process.append(REGISTERS[0], self.number));
                writes.push(async {
                    matches!(written.await, Ok(Ok(_))).then(|| cluster_of(process))
                });
            }
        }
        let clusters: BTreeSet<_> = join_all(writes).await.into_iter().flatten().collect();
        assert!(clusters.len() < 2, "two clusters acknowledge writes");
        !clusters.is_empty()
    }
}
