//! Forces a new cluster, and then restarts its members with each one-time setting left in place.

use std::time::Duration;

use proposer::Loopback;
use store_core::Store;
use tokio::time::timeout;

use super::{World, within};
use crate::ClusterId;
use crate::simulation::clients::REGISTERS;
use crate::simulation::node::{Node, Process, Register, Registers};
use crate::simulation::power::Power;
use crate::simulation::watcher::content;

const RESTARTS: usize = 6;
/// Longer than a force waits for an answer.
const WRITING: Duration = Duration::from_secs(7);

fn cluster_of(process: &Process) -> Option<ClusterId> {
    process.member.dialer.log.cluster().map(ClusterId)
}

impl World {
    /// Checks that no restart forces or founds again, and that the cluster keeps each acknowledged write.
    pub(in crate::simulation) async fn keep_one_time_settings(seed: u64) {
        let (mut world, backup) = (Self::new(seed), tempfile::NamedTempFile::new().unwrap());
        if seed.is_multiple_of(2) {
            world.begin().await;
        } else {
            let source = Store::<Registers>::new(Loopback::new()).unwrap();
            for name in REGISTERS {
                source.update(|tx| tx.create(Register::new(name))).unwrap();
            }
            source.save(backup.as_file()).unwrap();
            for id in 1..=3 {
                let mut node = Node::new(id, &world.leaders, &mut world.random);
                node.backup = Some(backup.path().to_owned());
                world.nodes.push(node);
            }
            world.next_id = 4;
            world.repair().await;
        }
        world.nodes.iter_mut().for_each(|it| it.takes_over = true);
        world.restart_again_and_again().await;

        let mut lost = world.force().await;
        let survivor = world.nodes[0].process.clone().unwrap();
        for _ in 0..2 {
            world.join(&survivor).await.unwrap();
            world.nodes.last_mut().unwrap().force = world.nodes[0].force;
        }
        world.note_processes();
        world.restart_again_and_again().await;
        for node in &mut lost {
            let opened = node.open(
                &world.network,
                &world.links,
                world.options.clone(),
                &Power::on(),
            );
            assert!(opened.is_err(), "a lost member continues the old cluster");
        }
        world.leaders.check();
    }

    /// Loses all members but one, and forces that one. Returns the machines of the others.
    async fn force(&mut self) -> Vec<Node> {
        // A member may apply a write that only the others have flushed, and a force would lose that one.
        let ended = cluster_of(&self.settle().await).unwrap();
        let mut lost = std::mem::take(&mut self.nodes);
        let survivor = lost[self.random.below(3)].id;
        for node in &mut lost {
            node.lose_power(&self.network);
            node.force = Some((survivor, ended));
        }
        self.nodes
            .extend(lost.extract_if(.., |node| node.id == survivor));
        // This one is back with an empty disk.
        let mut empty = Node::new(lost[1].id.get(), &self.leaders, &mut self.random);
        empty
            .start(&self.network, &self.links, self.options.clone())
            .await;
        self.repair().await;
        assert_eq!(cluster_of(empty.process.as_ref().unwrap()), None);
        empty.lose_power(&self.network);
        assert_ne!(cluster_of(&self.leader().await), Some(ended));
        lost
    }

    /// Restarts all members while one is cut off, and lets each of them write.
    async fn restart_again_and_again(&mut self) {
        let first = self.agree().await;
        let history = |member: &Process| (cluster_of(member), member.store.view().epoch());
        for round in 0..RESTARTS {
            for node in &mut self.nodes {
                node.lose_power(&self.network);
            }
            self.cut_off(round % self.nodes.len(), &[]);
            for node in &mut self.nodes {
                node.start(&self.network, &self.links, self.options.clone())
                    .await;
            }
            self.note_processes();
            for member in self.nodes.iter().filter_map(|node| node.process.clone()) {
                let ms = self.random.below(3_000) as u64;
                tokio::time::sleep(Duration::from_millis(ms)).await;
                _ = timeout(WRITING, self.shared.write(&member)).await;
            }
            self.repair().await;
            for member in self.agree().await {
                assert_eq!(
                    history(&member),
                    history(&first[0]),
                    "a restart has begun another history"
                );
                self.shared
                    .check_writes(content(&member.store.view()).values().flatten());
            }
        }
    }

    /// Returns all machines' members, once they have a new write.
    async fn agree(&self) -> Vec<Process> {
        let version = within("the cluster makes progress", self.write()).await;
        let members = within("all members get the log", self.members_with(version)).await;
        assert_eq!(
            members.len(),
            self.nodes.len(),
            "a restart has removed members"
        );
        members
    }
}
