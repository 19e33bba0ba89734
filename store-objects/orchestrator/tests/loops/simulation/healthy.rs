//! A node event never fails a healthy release.
//!
//! Each story is played twice. If its update completes without any node event, then it never pauses or rolls back with joins, drains, pauses,
//! outages and returns, and it completes once all nodes are back. In a global service, a node that was absent at the start also lacks the
//! image for a while, provided that another node stays to judge the release.
//!
//! There is one exception, as with Docker. With `start-first`, an event can move old replicas to the nodes that their successors need. The
//! update then waits for a spare node.

use std::collections::{BTreeMap, BTreeSet};

use proposer::testing::{Random, for_each_seed};
use store_objects::defaults;
use store_objects::phrases::WAITS_FOR_NODE;
use store_objects::wire::TaskState::{Assigned, Failed, Rejected, Running};
use store_objects::wire::node_spec::Availability::{Active, Drain, Pause};
use store_objects::wire::node_status::State;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState::{Completed, Unknown, Updating};
use store_objects::wire::{self, Node, ServiceSpec, Task, UpdateConfig, UpdateStatus};

use crate::support::*;

const STORIES_PER_SEED: usize = 10;
const NODES: [&str; 5] = ["n1", "n2", "n3", "n4", "n5"];
/// Seconds in which each update of these stories ends if no node is missing.
const UPDATE_MAX: u32 = 400;
/// Seconds between two reports of the nodes.
const TICK: u32 = 10;

#[derive(Debug)]
struct Story {
    /// The memory of each node. The last one is not there unless it joins.
    memory: Vec<i64>,
    history: i64,
    /// `None` for a global service.
    replicas: Option<u64>,
    update: UpdateConfig,
    has_host_port: bool,
    /// The reservations of both releases.
    reserved: [i64; 2],
    /// The node that a new constraint excludes. It need not exist.
    excluded: Option<&'static str>,
    /// How often all tasks crash before anything else happens.
    crashes: usize,
    /// The events before and after the request, each with its node and the seconds that follow it.
    events: [Vec<(Event, usize, u32)>; 2],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Event {
    Drained,
    Paused,
    Down,
    /// The node joins, if it is not there.
    Returned,
}

impl Story {
    fn new(random: &mut Random) -> Self {
        let nodes = 2 + random.below(3);
        // A node that joins before the request would belong to the cluster, and could be too small for a global release.
        let events = [(3, nodes), (6, nodes + 1)].map(|(end, nodes)| {
            let kinds = [
                Event::Drained,
                Event::Paused,
                Event::Down,
                Event::Returned,
                Event::Returned,
            ];
            (0..random.below(end))
                .map(|_| {
                    (
                        random.pick(&kinds).unwrap(),
                        random.below(nodes),
                        random.pick(&[0, 10, 20, 100]).unwrap(),
                    )
                })
                .collect()
        });
        Self {
            memory: (0..=nodes)
                .map(|_| random.pick(&[2, 4, 4, 16]).unwrap())
                .collect(),
            history: random.pick(&[0, 1, 5]).unwrap(),
            replicas: random.one_in(2).then(|| 1 + random.below(nodes) as u64),
            update: UpdateConfig {
                parallelism: random.pick(&[1, 1, 2, 0]).unwrap(),
                delay: (random.pick(&[0, 30]).unwrap() * SECOND).try_into().ok(),
                order: random
                    .pick(&[UpdateOrder::StopFirst, UpdateOrder::StartFirst])
                    .unwrap()
                    .into(),
                failure_action: random
                    .pick(&[FailureAction::Pause, FailureAction::Rollback])
                    .unwrap()
                    .into(),
                ..defaults::update()
            },
            has_host_port: random.one_in(3),
            reserved: random
                .pick(&[[0, 0], [1, 1], [0, 2], [1, 2], [1, 4], [2, 3]])
                .unwrap(),
            excluded: random.pick(&NODES).filter(|_| random.one_in(3)),
            crashes: random.below(3),
            events,
        }
    }

    fn release(&self, spec: &mut ServiceSpec) {
        set_image("v2")(spec);
        reserve_memory(self.reserved[1])(spec);
        let constraint = self.excluded.map(|node| format!("node.id!={node}"));
        placement(spec).constraints.extend(constraint);
    }

    /// Returns the world at the end. A pause and a rollback both last, so its status shows them.
    fn play(&self, [before, after]: &[Vec<(Event, usize, u32)>; 2]) -> World<'_> {
        let mut world = World::new(self);
        world.meet(before);
        let stays = |(at, node): (usize, &&str)| {
            let leaves = |it: &(Event, usize, u32)| it.1 == at && it.0 != Event::Returned;
            world.nodes.get(node) == Some(&Event::Returned)
                && self.excluded != Some(node)
                && !after.iter().any(leaves)
        };
        if self.replicas.is_none() && NODES.iter().enumerate().any(stays) {
            let absent = NODES
                .into_iter()
                .filter(|node| world.nodes.get(node) != Some(&Event::Returned));
            world.lacking_image = absent.collect();
        }
        world.cluster.update("web", |spec| self.release(spec));
        world.pass(0);
        world.meet(after);
        let returns: Vec<_> = (0..world.nodes.len())
            .map(|node| (Event::Returned, node, 0))
            .collect();
        world.meet(&returns);
        world.pass(2 * TICK);
        world.lacking_image.clear();
        for _ in 0..UPDATE_MAX / TICK {
            if world.status().state() == Updating {
                world.pass(TICK);
            }
        }
        world
    }
}

struct World<'s> {
    story: &'s Story,
    cluster: Cluster,
    /// The last event of each node that exists.
    nodes: BTreeMap<&'static str, Event>,
    lacking_image: BTreeSet<&'static str>,
}

impl<'s> World<'s> {
    fn new(story: &'s Story) -> Self {
        let cluster = Cluster::alone(&[]);
        cluster.delete::<wire::Cluster>("cluster5");
        cluster.set_retention(story.history);
        let mut world = Self {
            story,
            cluster,
            nodes: BTreeMap::new(),
            lacking_image: BTreeSet::new(),
        };
        (0..story.memory.len() - 1).for_each(|node| world.apply(Event::Returned, node));
        let service = story
            .replicas
            .map_or_else(|| global("web"), |count| replicated("web", count));
        world.cluster.create(with_spec(service, |spec| {
            spec.update = Some(story.update);
            reserve_memory(story.reserved[0])(spec);
            if story.has_host_port {
                large::publish(80)(spec);
            }
        }));
        world.pass(TICK);
        for _ in 0..story.crashes {
            for task in world.cluster.wanted("web") {
                world.cluster.report(&task.id, Failed);
            }
            world.pass(2 * TICK);
        }
        world
    }

    fn status(&self) -> UpdateStatus {
        self.cluster.update_status("web")
    }

    /// Whether the exception applies: old replicas still run, and no node has room for a successor beside its tasks.
    fn lacks_spare_node(&self) -> bool {
        let (story, mut tasks) = (self.story, self.cluster.wanted("web"));
        tasks.retain(|task| state(task) == Running);
        let has_room = |(node, memory): (&&str, &i64)| {
            let own = || tasks.iter().filter(|task| task.node_id == *node);
            let reserved = own().map(|task| story.reserved[usize::from(image(task) == "v2")]);
            story.excluded != Some(node)
                && (!story.has_host_port || own().next().is_none())
                && reserved.sum::<i64>() + story.reserved[1] <= *memory
        };
        story.replicas == Some(tasks.len() as u64)
            && story.update.order() == UpdateOrder::StartFirst
            && tasks.iter().any(|task| image(task) != "v2")
            && !self.nodes.keys().zip(&story.memory).any(has_room)
            && self.status().message == format!("update in progress{WAITS_FOR_NODE}")
    }

    fn meet(&mut self, events: &[(Event, usize, u32)]) {
        for &(event, node, seconds) in events {
            self.apply(event, node);
            self.pass(seconds);
        }
    }

    fn apply(&mut self, event: Event, node: usize) {
        if self.nodes.insert(NODES[node], event).is_none() {
            self.cluster.create(ready(NODES[node]));
        }
        self.cluster.node(NODES[node], |it: &mut Node| {
            set_memory(self.story.memory[node])(it);
            match event {
                Event::Drained => set_availability(Drain)(it),
                Event::Paused => set_availability(Pause)(it),
                Event::Down => set_state(State::Down)(it),
                Event::Returned => {
                    set_state(State::Ready)(it);
                    set_availability(Active)(it);
                }
            }
        });
    }

    /// Lets the nodes work for some seconds. The clock always moves, as a real one does.
    fn pass(&mut self, seconds: u32) {
        let lacks_image =
            |task: &Task| self.lacking_image.contains(&*task.node_id) && image(task) == "v2";
        for tick in (0..=seconds / TICK).rev() {
            self.cluster
                .obey_except(|task| lacks_image(task) && desired(task) <= Running);
            for task in self.cluster.wanted("web") {
                if lacks_image(&task)
                    && state(&task) == Assigned
                    && self.nodes[&*task.node_id] == Event::Returned
                {
                    self.cluster.report(&task.id, Rejected);
                }
            }
            self.cluster
                .advance(if tick > 0 { TICK * SECOND } else { MILLISECOND });
        }
    }
}

#[test]
fn a_node_event_never_fails_a_healthy_release() {
    for_each_seed("cargo test --workspace --test loops healthy", 2, |seed| {
        let mut random = Random::new(seed);
        let stories = std::iter::repeat_with(|| Story::new(&mut random));
        let healthy = stories
            .take(20 * STORIES_PER_SEED)
            .filter(|story| story.play(&Default::default()).status().message == "update completed");
        let checked = healthy.take(STORIES_PER_SEED).inspect(|story| {
            let world = story.play(&story.events);
            let status = world.status();
            // Without any old task, a request needs no update.
            assert!(
                [Completed, Unknown].contains(&status.state()) || world.lacks_spare_node(),
                "{}\n{story:?}",
                status.message
            );
        });
        assert_eq!(checked.count(), STORIES_PER_SEED);
    });
}
