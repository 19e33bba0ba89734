//! A node that an update does not judge has no effect on it.
//!
//! Each story is played with and without such nodes. They are away when a global update begins, and may then return, join or leave, lack
//! room or the image, or hang. On all other nodes, the update must take the same course, and come to the same verdict. A manager without an
//! engine is such a node for every update.
//!
//! There is one exception, as with Docker: while all judged nodes are away, the update goes on with the other nodes. A story ends there.

use std::collections::BTreeSet;

use proposer::testing::{Random, for_each_seed};
use store_objects::defaults;
use store_objects::wire::TaskState::{self, Assigned, Failed, Rejected, Running};
use store_objects::wire::node_spec::Availability::{Active, Drain, Pause};
use store_objects::wire::node_status::State;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{self, Node, Task, UpdateConfig};

use crate::support::*;

const STORIES_PER_SEED: usize = 10;
/// The first three are judged.
const NODES: [&str; 5] = ["n2", "n4", "n6", "n1", "n5"];
const JUDGED: usize = 3;
/// Seconds between two reports of the nodes.
const TICK: u32 = 10;
/// Enough for three slots that each wait for a minute, and then for the delay.
const TICKS_MAX: usize = 36;

#[derive(Debug)]
struct Story {
    /// `None` for a global service. A replicated one has only the manager as an unjudged node.
    replicas: Option<u64>,
    update: UpdateConfig,
    /// Whether the release asks for a port that another service has on every node.
    takes_port: bool,
    /// What the release does on each node. `None` if the node is not part of the story.
    fates: [Option<Fate>; NODES.len()],
    /// Where the unjudged nodes are at the request. `None` if they have not joined.
    away: [Option<Event>; NODES.len() - JUDGED],
    /// Each with its tick and its node.
    events: Vec<(usize, usize, Event)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Runs,
    Crashes,
    LacksImage,
    LacksRoom,
    Hangs,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Drained,
    Paused,
    Down,
    /// The node joins, if it is not there.
    Returned,
}

/// The state of the update, and the tasks of the judged nodes.
type Sight = (UpdateState, Vec<(String, String, TaskState, TaskState)>);

impl Story {
    fn new(random: &mut Random) -> Self {
        use Fate::{Crashes, Hangs, LacksImage, LacksRoom, Runs};
        let absences = [Event::Drained, Event::Paused, Event::Down];
        let (replicas, judged) = (random.one_in(6).then_some(1), 1 + random.below(JUDGED));
        let fates = std::array::from_fn(|node| match node {
            _ if node < judged => random.pick(&[Runs, Runs, Runs, Crashes, LacksImage, LacksRoom]),
            JUDGED.. if replicas.is_none() => {
                random.pick(&[Runs, Crashes, LacksImage, LacksRoom, Hangs])
            }
            _ => None,
        });
        let event = |_| {
            let node = if random.one_in(4) {
                random.below(JUDGED)
            } else {
                JUDGED + random.below(2)
            };
            let absence = random
                .pick(&absences)
                .filter(|_| random.one_in(if node < JUDGED { 2 } else { 4 }));
            (random.below(5), node, absence.unwrap_or(Event::Returned))
        };
        let events = (0..4).map(event).collect();
        let actions = [
            FailureAction::Pause,
            FailureAction::Rollback,
            FailureAction::Continue,
        ];
        let orders = [UpdateOrder::StopFirst, UpdateOrder::StartFirst];
        Self {
            replicas,
            update: UpdateConfig {
                parallelism: random.pick(&[1, 1, 2, 0]).unwrap(),
                delay: (random.pick(&[0, 25]).unwrap() * SECOND).try_into().ok(),
                monitor: (random.pick(&[5, 15]).unwrap() * SECOND).try_into().ok(),
                max_failure_ratio: random.pick(&[0.0, 0.4, 0.5]).unwrap(),
                order: random.pick(&orders).unwrap().into(),
                failure_action: random.pick(&actions).unwrap().into(),
            },
            takes_port: random.one_in(if replicas.is_some() { 2 } else { 10 }),
            fates,
            away: [(); 2].map(|()| random.pick(&absences).filter(|_| !random.one_in(4))),
            events,
        }
    }

    /// Returns what each tick shows, up to the verdict.
    fn play(&self, has_unjudged: bool) -> Vec<Sight> {
        let mut world = World::new(self, has_unjudged);
        world.cluster.update("web", |spec| {
            set_image("v2")(spec);
            reserve_memory(2)(spec);
            if self.takes_port {
                large::publish(80)(spec);
            }
        });
        world.cluster.settle();
        let mut course = Vec::new();
        for tick in 0..TICKS_MAX {
            world.cluster.advance(MILLISECOND);
            for &(_, node, event) in self.events.iter().filter(|(at, ..)| *at == tick) {
                world.apply(node, event);
            }
            if self.replicas.is_none() && world.active.first().is_none_or(|node| *node >= JUDGED) {
                break;
            }
            world.work();
            let state = world.cluster.update_status("web").state();
            if state != UpdateState::Updating {
                // A rollback is another update, which judges the nodes that have returned.
                let is_rollback = !matches!(state, UpdateState::Paused | UpdateState::Completed);
                course.push((
                    if is_rollback {
                        UpdateState::RollbackStarted
                    } else {
                        state
                    },
                    Vec::new(),
                ));
                break;
            }
            course.push((state, world.judged_tasks()));
            world.cluster.advance(TICK * SECOND);
        }
        course
    }
}

struct World<'s> {
    story: &'s Story,
    cluster: Cluster,
    has_unjudged: bool,
    joined: BTreeSet<usize>,
    /// The nodes that take tasks.
    active: BTreeSet<usize>,
}

impl<'s> World<'s> {
    fn new(story: &'s Story, has_unjudged: bool) -> Self {
        let (cluster, joined) = (Cluster::alone(&[]), BTreeSet::new());
        cluster.delete::<wire::Cluster>("cluster5");
        let mut world = Self {
            story,
            cluster,
            has_unjudged,
            joined,
            active: BTreeSet::new(),
        };
        if has_unjudged {
            world.cluster.create(manager_without_engine("n3"));
        }
        let away = (JUDGED..)
            .zip(story.away)
            .filter_map(|(node, it)| Some((node, it?)));
        for node in (0..JUDGED).chain(away.clone().map(|(node, _)| node)) {
            world.apply(node, Event::Returned);
        }
        let service = story
            .replicas
            .map_or_else(|| global("web"), |count| replicated("web", count));
        world.cluster.create(with_spec(service, |spec| {
            (spec.update, spec.rollback) = (Some(story.update), Some(defaults::update()));
        }));
        if story.takes_port {
            world
                .cluster
                .create(with_spec(global("proxy"), large::publish(80)));
        }
        world.cluster.obey();
        away.for_each(|(node, event)| world.apply(node, event));
        world.cluster.obey();
        world.cluster.advance(TICK * SECOND);
        world
    }

    fn apply(&mut self, node: usize, event: Event) {
        let Some(fate) = self.story.fates[node].filter(|_| node < JUDGED || self.has_unjudged)
        else {
            return;
        };
        match event {
            Event::Returned => self.active.insert(node),
            _ => self.active.remove(&node),
        };
        if self.joined.insert(node) {
            self.cluster.create(ready(NODES[node]));
        }
        self.cluster.node(NODES[node], |it: &mut Node| {
            set_memory(if fate == Fate::LacksRoom { 1 } else { 16 })(it);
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

    /// Lets the nodes do what the manager wants. A release crashes in the tick after its start.
    fn work(&mut self) {
        let fates = self.story.fates;
        let fate = |task: &Task| {
            let node = NODES.iter().position(|node| *node == task.node_id)?;
            fates[node].filter(|_| {
                task.service_id == "web" && image(task) == "v2" && desired(task) <= Running
            })
        };
        self.cluster.settle();
        for task in self.cluster.wanted("web") {
            match (fate(&task), state(&task)) {
                (Some(Fate::Crashes), Running) => self.cluster.report(&task.id, Failed),
                (Some(Fate::LacksImage), Assigned) => self.cluster.report(&task.id, Rejected),
                _ => {}
            }
        }
        self.cluster
            .obey_except(|task| matches!(fate(task), Some(Fate::LacksImage | Fate::Hangs)));
    }

    fn judged_tasks(&self) -> Vec<(String, String, TaskState, TaskState)> {
        let mut tasks = self.cluster.wanted("web");
        tasks.retain(|task| !NODES[JUDGED..].contains(&&*task.node_id));
        let show = |it: &Task| (it.node_id.clone(), image(it), state(it), desired(it));
        let mut shown: Vec<_> = tasks.iter().map(|task| show(task)).collect();
        shown.sort();
        shown
    }
}

#[test]
fn an_update_takes_the_same_course_without_the_nodes_that_it_does_not_judge() {
    for_each_seed("cargo test --workspace --test loops unjudged", 4, |seed| {
        let mut random = Random::new(seed);
        for _ in 0..STORIES_PER_SEED {
            let story = Story::new(&mut random);
            let [alone, beside] = [false, true].map(|has_unjudged| story.play(has_unjudged));
            let mut ticks = alone.iter().zip(&beside).enumerate();
            if let Some((tick, (alone, beside))) = ticks.find(|(_, (a, b))| a != b) {
                panic!("tick {tick} shows\n{beside:?}\ninstead of\n{alone:?}\nin {story:?}");
            }
        }
    });
}
