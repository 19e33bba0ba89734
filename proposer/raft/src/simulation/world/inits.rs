//! Runs several `init`s at once, on any members and with different states, while machines lose their power at any step.

use std::io::{self, Read};
use std::time::Duration;

use futures_util::future::join_all;
use proposer::{Loopback, Version};
use store_core::Store;
use tokio::time::{sleep, timeout};

use super::{World, within};
use crate::member::Member;
use crate::member::init::Init;
use crate::simulation::node::{Node, Register, Registers};

const ROUNDS: usize = 12;

async fn init(member: &Member, mut backup: Option<&[u8]>) -> io::Result<()> {
    let mut init = Init::read(member, backup.as_mut().map(|it| it as &mut dyn Read))?;
    while init.find_missing(member).await?.is_some() {}
    init.found(member).await
}

impl World {
    /// The rules: no start founds a cluster, at most one request succeeds, and no member ever shows another state than that request's. After
    /// any interruption, either the cluster exists, or the next request succeeds.
    pub(in crate::simulation) async fn init_repeatedly(seed: u64) {
        let source = Store::<Registers>::new(Loopback::new()).unwrap();
        let mut states = vec![(None, source.view().digest())];
        for name in ["a", "b"] {
            let mut backup = Vec::new();
            source.update(|tx| tx.create(Register::new(name))).unwrap();
            source.save(&mut backup).unwrap();
            states.push((Some(backup), source.view().digest()));
        }
        let (mut world, count) = (Self::new(seed), if seed % 4 == 3 { 1 } else { 3 });
        for id in 1..=count as u64 {
            let mut node = Node::new(id, &world.leaders, &mut world.random);
            node.awaits_init = Some(count);
            world.nodes.push(node);
        }
        world.repair().await;
        sleep(world.options.election_timeout * 8).await;
        let (mut founded, mut shown) = (Vec::new(), Vec::new());
        for round in 0..=ROUNDS {
            world.repair().await;
            let all: Vec<_> = world
                .nodes
                .iter()
                .filter_map(|it| it.process.clone())
                .collect();
            assert!(
                round > 0 || !all[0].member.storage.has_data(),
                "a start founds"
            );
            let requests = [0, 0, world.random.below(count)].map(|at| {
                let ((backup, digest), member) =
                    (&states[world.random.below(states.len())], &all[at].member);
                async move { init(member, backup.as_deref()).await.map(|()| *digest) }
            });
            // The time grows, so that the rounds interrupt ever later steps.
            let ms = if round == ROUNDS {
                60_000
            } else {
                world.random.below(2 << round) as u64
            };
            let results = timeout(Duration::from_millis(ms), join_all(requests)).await;
            let views = all
                .iter()
                .map(|it| it.store.view())
                .filter(|it| it.version() > Version::ZERO);
            shown.extend(views.map(|view| (view.epoch(), view.digest())));
            for node in &mut world.nodes {
                // Only the end of its process interrupts a request.
                if results.is_err() && node.id.get() == 1 || world.random.one_in(2) {
                    node.lose_power(&world.network);
                }
            }
            founded.extend(results.into_iter().flatten().flatten());
        }
        world.repair().await;
        let first = within("the cluster is founded", world.leader())
            .await
            .store
            .view();
        let members = within(
            "all members get the state",
            world.members_with(first.version()),
        )
        .await;
        let views = members.iter().map(|it| it.store.view());
        shown.extend(views.map(|view| (view.epoch(), view.digest())));
        shown.dedup();
        assert_eq!(shown, [(first.epoch(), first.digest())]);
        assert!(
            founded.is_empty() || founded == [first.digest()],
            "{founded:?}"
        );
        assert!(states.iter().any(|(_, digest)| *digest == first.digest()));
        world.leaders.check();
    }
}
