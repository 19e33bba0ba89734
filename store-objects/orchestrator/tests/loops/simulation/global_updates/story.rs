//! A random story of one update, and the cluster that plays it.

use std::collections::BTreeSet;

use proposer::testing::Random;
use store_objects::defaults;
use store_objects::phrases::WAITS_FOR_NODE;
use store_objects::wire::TaskState::{self, Assigned, Failed, Pending, Rejected, Running};
use store_objects::wire::node_spec::Availability::{Active, Drain, Pause};
use store_objects::wire::node_status::State;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::update_status::UpdateState;
use store_objects::wire::{self, Node, Task, UpdateConfig};

use crate::support::*;

/// The first three are judged.
const NODES: [&str; 5] = ["n2", "n4", "n6", "n1", "n5"];
pub(super) const JUDGED: usize = 3;
/// Seconds between two reports of the nodes.
const TICK: u32 = 10;
/// Enough for three slots that each wait for a minute, and then for the delay.
const TICKS_MAX: usize = 36;

#[derive(Debug)]
pub(super) struct Story {
    /// `None` for a global service. A replicated one has only the manager as an unjudged node.
    replicas: Option<u64>,
    pub(super) update: UpdateConfig,
    /// Whether the release asks for a port that another service has on every node.
    takes_port: bool,
    /// What the release does on each node. `None` if the node is not part of the story.
    fates: [Option<Fate>; NODES.len()],
    /// Where the unjudged nodes are at the request. `None` if they have not joined.
    away: [Option<Event>; NODES.len() - JUDGED],
    /// Each with its tick and its node.
    events: Vec<(usize, usize, Event)>,
    /// It chooses the changes of the leader.
    seed: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Runs,
    Crashes,
    LacksImage,
    LacksRoom,
    /// The old task has no room either.
    NeverHadRoom,
    Hangs,
}

#[derive(Clone, Copy, Debug)]
enum Event {
    Drained,
    Paused,
    Down,
    Removed,
    /// The node joins, if it is not there.
    Returned,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Leaders {
    One,
    /// A leader may fail after any write.
    Changing,
    /// At some time, the leader takes over from one that has recorded nothing.
    Upgraded,
}

/// What a tick shows. Nodes are indexes of [`NODES`].
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Sight {
    pub(super) state: UpdateState,
    pub(super) is_rolled_back: bool,
    pub(super) waits_for_node: bool,
    /// Whether, at some time, no judged node was left to judge the release: each was away, had failed, or never had room.
    pub(super) has_lacked_judge: bool,
    pub(super) tasks: Vec<WantedTask>,
    /// The nodes that take tasks.
    pub(super) active: BTreeSet<usize>,
    pub(super) removed: BTreeSet<usize>,
    /// The nodes that have had a task of the release, those that have run one, and those on which one has failed while it was monitored.
    pub(super) offered: BTreeSet<usize>,
    pub(super) started: BTreeSet<usize>,
    pub(super) failed: BTreeSet<usize>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct WantedTask {
    pub(super) node: Option<usize>,
    image: String,
    state: TaskState,
    desired: TaskState,
}

impl Sight {
    pub(super) fn has_run_outside(&self) -> bool {
        self.started
            .range(JUDGED..)
            .any(|it| !self.failed.contains(it))
    }
}

impl WantedTask {
    pub(super) fn is_release_on(&self, node: usize) -> bool {
        self.node == Some(node) && self.image == "v2"
    }
}

impl Story {
    pub(super) fn new(random: &mut Random) -> Self {
        use Fate::{Crashes, Hangs, LacksImage, LacksRoom, NeverHadRoom, Runs};
        let absences = [Event::Drained, Event::Paused, Event::Down];
        let replicas = random.one_in(6).then_some(1);
        let judged = if replicas.is_none() && random.one_in(4) {
            0
        } else {
            1 + random.below(JUDGED)
        };
        let fates = std::array::from_fn(|node| match node {
            1.. if node < judged && random.one_in(8) => Some(NeverHadRoom),
            _ if node < judged => random.pick(&[Runs, Runs, Runs, Crashes, LacksImage, LacksRoom]),
            JUDGED.. if replicas.is_none() => {
                random.pick(&[Runs, Crashes, LacksImage, LacksRoom, Hangs])
            }
            _ => None,
        });
        let event = |_| {
            let node = if random.one_in(2) {
                random.below(JUDGED)
            } else {
                JUDGED + random.below(2)
            };
            let absence = random
                .pick(&absences)
                .filter(|_| random.one_in(if node < JUDGED { 2 } else { 4 }));
            let removal = random.one_in(12).then_some(Event::Removed);
            let event = removal.or(absence).unwrap_or(Event::Returned);
            (random.below(8), node, event)
        };
        let events = (0..6).map(event).collect();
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
            // A service that has never had a task has nothing to update.
            away: [judged == 0, false].map(|is_needed| {
                random
                    .pick(&absences)
                    .filter(|_| is_needed || !random.one_in(4))
            }),
            events,
            seed: random.number(),
        }
    }

    pub(super) const fn is_global(&self) -> bool {
        self.replicas.is_none()
    }

    pub(super) fn judged(&self) -> impl Iterator<Item = usize> {
        (0..JUDGED).filter(|node| self.fates[*node].is_some())
    }

    pub(super) fn is_healthy(&self) -> bool {
        self.is_global() && self.judged().next().is_some() && self.may_fail() == 0
    }

    pub(super) fn works_on(&self, node: usize) -> bool {
        self.fates[node] == Some(Fate::Runs) && !self.takes_port
    }

    pub(super) fn has_hanging_node(&self) -> bool {
        self.fates.contains(&Some(Fate::Hangs))
    }

    /// Returns the number of judged nodes on which the release can fail.
    pub(super) fn may_fail(&self) -> usize {
        let works =
            |node: &usize| matches!(self.fates[*node], Some(Fate::Runs | Fate::NeverHadRoom));
        self.judged()
            .filter(|it| self.takes_port || !works(it))
            .count()
    }

    /// Whether the policy tolerates fewer failures than these.
    pub(super) fn exceeds(&self, failures: usize) -> bool {
        let slots = self.replicas.map_or_else(|| self.judged().count(), |_| 1);
        let [failures, slots] = [failures, slots].map(|it| f32::from(u8::try_from(it).unwrap()));
        failures > self.update.max_failure_ratio * slots
    }

    /// Returns what each tick shows, until the update or its rollback has ended.
    pub(super) fn play(&self, has_unjudged: bool, leaders: Leaders) -> Vec<Sight> {
        let mut world = World::new(self, has_unjudged);
        let mut random = Random::new(self.seed);
        let upgrade = (leaders == Leaders::Upgraded).then(|| random.below(8));
        world.cluster.crashes =
            (leaders == Leaders::Changing).then(|| Random::new(random.number()));
        world.cluster.update("web", |spec| {
            set_image("v2")(spec);
            reserve_memory(4)(spec);
            if self.takes_port {
                large::publish(80)(spec);
            }
        });
        world.cluster.settle();
        let mut course = Vec::new();
        for tick in 0..TICKS_MAX {
            world.cluster.advance(MILLISECOND);
            if upgrade == Some(tick) {
                world.cluster.take_over_without_record("web");
            }
            for &(_, node, event) in self.events.iter().filter(|(at, ..)| *at == tick) {
                world.apply(node, event);
            }
            world.work();
            world.note_judges();
            course.push(world.look());
            // A new leader gives a task that lacks a node more time, as documented. So the leader stays while such a task waits.
            let waits = |it: &WantedTask| it.state == Pending;
            let is_calm = !world.sight.tasks.iter().any(waits);
            world.cluster.crashes =
                (leaders == Leaders::Changing && is_calm).then(|| Random::new(random.number()));
            if ![UpdateState::Updating, UpdateState::RollbackStarted].contains(&world.sight.state) {
                break;
            }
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
    sight: Sight,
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
            sight: Sight::default(),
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
            reserve_memory(2)(spec);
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
        if self.sight.removed.contains(&node) {
            return;
        }
        match event {
            Event::Returned => self.sight.active.insert(node),
            _ => self.sight.active.remove(&node),
        };
        if self.joined.insert(node) {
            self.cluster.create(ready(NODES[node]));
        }
        if matches!(event, Event::Removed) {
            self.sight.removed.insert(node);
            return self.cluster.delete::<Node>(NODES[node]);
        }
        let memory = match fate {
            Fate::NeverHadRoom => 1,
            Fate::LacksRoom => 3,
            _ => 16,
        };
        self.cluster.node(NODES[node], |it: &mut Node| {
            set_memory(memory)(it);
            match event {
                Event::Drained => set_availability(Drain)(it),
                Event::Paused => set_availability(Pause)(it),
                Event::Down | Event::Removed => set_state(State::Down)(it),
                Event::Returned => {
                    set_state(State::Ready)(it);
                    set_availability(Active)(it);
                }
            }
        });
    }

    /// Lets the nodes do what the manager wants. A release crashes in the tick after its start.
    fn work(&mut self) {
        let Story { fates, update, .. } = self.story;
        let fate = |task: &Task| {
            fates[node_of(task)?].filter(|_| {
                task.service_id == "web" && image(task) == "v2" && desired(task) <= Running
            })
        };
        let is_monitored = [update.monitor, update.delay]
            .iter()
            .flatten()
            .any(|it| it.seconds > TICK.into());
        self.cluster.settle();
        let is_updating = self.cluster.update_status("web").state() == UpdateState::Updating;
        for task in self.cluster.wanted("web") {
            let end = match (fate(&task), state(&task)) {
                (Some(Fate::Crashes), Running) => Failed,
                (Some(Fate::LacksImage), Assigned) => Rejected,
                _ => continue,
            };
            self.cluster.report(&task.id, end);
            if is_updating && (end == Rejected || is_monitored) {
                self.sight.failed.extend(node_of(&task));
            }
        }
        self.cluster
            .obey_except(|task| matches!(fate(task), Some(Fate::LacksImage | Fate::Hangs)));
    }

    fn note_judges(&mut self) {
        let (story, sight) = (self.story, &mut self.sight);
        let can_judge = |node: usize| {
            let has_room = story.fates[node] != Some(Fate::NeverHadRoom);
            let is_overdue = story.fates[node] == Some(Fate::LacksRoom) || story.takes_port;
            sight.active.contains(&node) && has_room && !is_overdue && !sight.failed.contains(&node)
        };
        let has_judge = story.judged().any(can_judge);
        sight.has_lacked_judge |= story.is_global() && !has_judge;
    }

    fn look(&mut self) -> Sight {
        let status = self.cluster.update_status("web");
        let sight = &mut self.sight;
        sight.state = status.state();
        sight.is_rolled_back = sight.state >= UpdateState::RollbackStarted;
        sight.waits_for_node = status.message.ends_with(WAITS_FOR_NODE);
        let show = |task: &Task| WantedTask {
            node: node_of(task),
            image: image(task),
            state: state(task),
            desired: desired(task),
        };
        sight.tasks = self
            .cluster
            .wanted("web")
            .iter()
            .map(|it| show(it))
            .collect();
        sight.tasks.sort();
        for task in sight.tasks.iter().filter(|it| it.image == "v2") {
            sight.offered.extend(task.node);
            sight
                .started
                .extend(task.node.filter(|_| task.state == Running));
        }
        sight.clone()
    }
}

fn node_of(task: &Task) -> Option<usize> {
    NODES.iter().position(|node| *node == task.node_id)
}
