//! Founds a cluster from a backup, while machines lose their power at any step.

use proposer::{Loopback, Version};
use store_core::Store;

use super::{World, within};
use crate::simulation::clients::REGISTERS;
use crate::simulation::node::{Node, Register, Registers};

const POWER_FAILURES: usize = 12;

impl World {
    /// Checks that each member has either nothing or the whole backup, and that all end with the same history.
    pub(in crate::simulation) async fn found_from_backup(seed: u64) {
        let source = Store::<Registers>::new(Loopback::new()).unwrap();
        for name in REGISTERS {
            source.update(|tx| tx.create(Register::new(name))).unwrap();
        }
        let (backup, digest) = (
            tempfile::NamedTempFile::new().unwrap(),
            source.view().digest(),
        );
        source.save(backup.as_file()).unwrap();

        let mut world = Self::new(seed);
        if seed % 2 == 1 {
            // The transfer takes longer than the founder's lease.
            world.options.state_bytes_per_second = 100;
        }
        for id in 1..=3 {
            let mut node = Node::new(id, &world.leaders, &mut world.random);
            node.backup = (id == 1 || world.random.one_in(2)).then(|| backup.path().to_owned());
            world.nodes.push(node);
        }
        for _ in 0..POWER_FAILURES {
            world.repair().await;
            // Most pauses are short, because most steps of the founding are.
            let ms_max = 8 << world.random.below(8);
            world.pause(ms_max).await;
            for node in &mut world.nodes {
                let view = node.process.as_ref().unwrap().store.view();
                assert!(
                    view.version() == Version::ZERO || view.digest() == digest,
                    "half a state"
                );
                if world.random.one_in(2) {
                    node.lose_power(&world.network);
                }
            }
        }
        world.repair().await;
        let leader = within("the cluster is founded", world.leader()).await;
        let first = leader.store.view();
        assert_eq!(first.digest(), digest);
        let term = leader.member.metrics().current_term;
        assert!(term > first.version().get(), "the term leaps");
        let version = within("the cluster makes progress", world.write()).await;
        let members = within("all members get the state", world.members_with(version)).await;
        let states = members.iter().map(|member| member.store.view());
        let states: Vec<_> = states.map(|view| (view.epoch(), view.digest())).collect();
        assert_eq!(states, [(first.epoch(), states[0].1); 3]);
        world.leaders.check();
    }
}
