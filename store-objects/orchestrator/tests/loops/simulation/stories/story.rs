//! A story: the settings of a service, its releases, and what a pipeline does with them.

use std::fmt;

use proposer::testing::Random;
use store_objects::wire::node_spec::Availability;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::{Service, UpdateConfig};

use super::direct_write::DirectWrite;
use super::nodes::{CONSTRAINTS, Exclusion, JOINER, NODES, NodeEvent};
use crate::support::*;

/// In seconds.
pub(super) const DAY: u32 = 24 * 60 * 60;

/// This node stops meeting the constraint before the first step. A global service keeps a rejected task there, which must decide nothing.
pub(super) const FORMER_NODE: &str = "n3";
pub(super) const CONSTRAINT: &str = "node.labels.tier!=db";

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Story {
    /// `None` for a global service.
    replicas: Option<u64>,
    /// The number of nodes, if they have events. Otherwise there are two.
    pub(super) nodes: Option<usize>,
    pub(super) exclusion: Option<Exclusion>,
    /// After how many seconds a task crashes.
    pub(super) lifetime: u32,
    /// For updates and for rollbacks.
    policies: [Policy; 2],
    condition: RestartCondition,
    /// In seconds.
    pub(super) restart_delay: u32,
    max_attempts: u64,
    /// Release N has the image `vN`. The service begins with release 0.
    pub(super) releases: Vec<Release>,
    pub(super) steps: Vec<Step>,
    pub(super) write: Option<DirectWrite>,
}

/// The times are in seconds.
#[derive(Clone, Copy, Debug, PartialEq)]
struct Policy {
    order: UpdateOrder,
    action: FailureAction,
    parallelism: u64,
    delay: u32,
    monitor: u32,
    ratio: f32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Release {
    /// Nodes reject its tasks until its image is pushed.
    pub(super) is_pushed: bool,
    /// How many of its tasks crash.
    pub(super) crashes: u32,
    pub(super) obstacle: Option<Obstacle>,
}

/// Why the tasks of a release never start, although no node rejects them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    Hangs,
    NoNetwork,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Step {
    pub(super) action: Action,
    pub(super) wait: Wait,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Deploy(usize),
    /// Pushes the image of the last deployment.
    Push,
    /// Pushes that image, and deploys it again.
    Retry,
    Same,
    Rollback,
    Scale(u64),
    Election,
    /// Sets or removes a second constraint.
    Constrain(Option<&'static str>),
    /// An event of one node, or of all.
    Node(Option<usize>, NodeEvent),
    Join,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wait {
    Seconds(u32),
    /// Until the update has ended.
    End,
}

/// Returns the number of the release with this image.
pub(super) fn number(image: &str) -> usize {
    image[1..].parse().unwrap()
}

impl Release {
    pub(super) const GOOD: Self = Self {
        is_pushed: true,
        crashes: 0,
        obstacle: None,
    };
}

impl Policy {
    const DEFAULT: Self = Self {
        order: UpdateOrder::StopFirst,
        action: FailureAction::Pause,
        parallelism: 1,
        delay: 0,
        monitor: 5,
        ratio: 0.0,
    };

    fn new(actions: &[FailureAction], random: &mut Random) -> Self {
        let orders = [UpdateOrder::StopFirst, UpdateOrder::StartFirst];
        Self {
            order: random.pick(&orders).unwrap(),
            action: random.pick(actions).unwrap(),
            parallelism: random.pick(&[1, 1, 2, 0]).unwrap(),
            delay: random.pick(&[0, 0, 3, 14]).unwrap(),
            monitor: random.pick(&[2, 5]).unwrap(),
            ratio: random.pick(&[0.0, 0.0, 0.5]).unwrap(),
        }
    }

    fn config(self) -> UpdateConfig {
        UpdateConfig {
            parallelism: self.parallelism,
            delay: (self.delay * SECOND).try_into().ok(),
            monitor: (self.monitor * SECOND).try_into().ok(),
            failure_action: self.action.into(),
            max_failure_ratio: self.ratio,
            order: self.order.into(),
        }
    }
}

impl Story {
    pub(super) fn new(random: &mut Random) -> Self {
        use FailureAction::{Continue, Pause, Rollback};
        use RestartCondition::{Any, None as Never, OnFailure};
        let mut story = Self {
            replicas: random.pick(&[1, 1, 2, 3, 4]).filter(|_| !random.one_in(5)),
            policies: [&[Pause, Pause, Rollback, Continue][..], &[Pause, Continue]]
                .map(|actions| Policy::new(actions, random)),
            condition: random.pick(&[Any, Any, OnFailure, Never]).unwrap(),
            restart_delay: random.pick(&[1, 5, 5, DAY]).unwrap(),
            max_attempts: random.pick(&[0, 0, 1, 2]).unwrap(),
            releases: vec![Release::GOOD],
            steps: Vec::new(),
            write: None,
            nodes: None,
            exclusion: None,
            lifetime: 1,
        };
        for _ in 0..2 + random.below(9) {
            let action = match random.below(16) {
                0..5 => {
                    story.releases.push(Release {
                        is_pushed: random.one_in(2),
                        crashes: random.pick(&[0, 0, 1, u32::MAX]).unwrap(),
                        obstacle: None,
                    });
                    Action::Deploy(story.releases.len() - 1)
                }
                5 => Action::Deploy(random.below(story.releases.len())),
                6 => Action::Push,
                7..10 => Action::Retry,
                10..12 => Action::Rollback,
                12 if story.replicas.is_some() => Action::Scale(random.below(5) as u64),
                13 => Action::Election,
                _ => Action::Same,
            };
            let seconds = random.pick(&[0, 1, 2, 4, 9]).filter(|_| random.one_in(2));
            let wait = seconds.map_or(Wait::End, Wait::Seconds);
            story.steps.push(Step { action, wait });
        }
        story
    }

    /// Like [`Story::new`], and the pipeline repeats its last request while a release uses up its restart attempts.
    pub(super) fn with_few_attempts(random: &mut Random) -> Self {
        let mut story = Self {
            max_attempts: random.pick(&[1, 2]).unwrap(),
            ..Self::new(random)
        };
        story.steps.truncate(random.below(3));
        story.releases.push(Release {
            crashes: u32::MAX,
            ..Release::GOOD
        });
        let actions = [Action::Deploy(story.releases.len() - 1), Action::Same];
        story.steps.extend(actions.map(|action| Step {
            action,
            wait: Wait::Seconds(random.pick(&[1, 2, 4]).unwrap()),
        }));
        story
    }

    /// Like [`Story::new`], with events of nodes between the steps. All nodes return in the end.
    pub(super) fn with_nodes(random: &mut Random) -> Self {
        let nodes = 2 + random.below(3);
        let mut story = Self {
            nodes: Some(nodes),
            exclusion: random
                .pick(&[Exclusion::HostPort, Exclusion::Limit])
                .filter(|_| random.one_in(2)),
            lifetime: random.pick(&[1, 9]).unwrap(),
            ..Self::new(random)
        };
        story.steps.truncate(1 + random.below(5));
        for release in &mut story.releases[1..] {
            if random.one_in(2) {
                let obstacle = random
                    .pick(&[Obstacle::Hangs, Obstacle::NoNetwork])
                    .filter(|_| random.one_in(3));
                *release = Release {
                    obstacle,
                    ..Release::GOOD
                };
            }
        }
        if story.lifetime > 1 && random.one_in(2) {
            // A pipeline deploys again while the update delay still judges the release.
            (story.policies[0].delay, story.policies[0].action) = (14, FailureAction::Rollback);
            story.releases.push(Release {
                crashes: 1,
                ..Release::GOOD
            });
            let actions = [Action::Deploy(story.releases.len() - 1), Action::Same];
            story.steps.extend(actions.map(|action| Step {
                action,
                wait: Wait::Seconds(8),
            }));
        }
        for _ in 0..=random.below(6) {
            let action = if random.one_in(4) {
                Action::Constrain(random.pick(&CONSTRAINTS).filter(|_| !random.one_in(5)))
            } else {
                let node = random.below(nodes);
                Action::Node((!random.one_in(4)).then_some(node), NodeEvent::new(random))
            };
            let wait = random
                .pick(&[0, 1, 3])
                .filter(|_| random.one_in(2))
                .map_or(Wait::End, Wait::Seconds);
            story
                .steps
                .insert(random.below(story.steps.len() + 1), Step { action, wait });
        }
        let repairs = NodeEvent::REPAIRS.map(|event| Step {
            action: Action::Node(None, event),
            wait: Wait::Seconds(0),
        });
        story.steps.extend(repairs);
        story
    }

    /// Like [`Story::with_nodes`], and a node joins, mostly a global service and during an update.
    pub(super) fn with_join(random: &mut Random) -> Self {
        let mut story = Self::with_nodes(random);
        story.replicas = story.replicas.filter(|_| random.one_in(4));
        story
            .steps
            .retain(|step| story.replicas.is_some() || !matches!(step.action, Action::Scale(_)));
        let release = random.pick(&[
            Release::GOOD,
            Release {
                is_pushed: false,
                ..Release::GOOD
            },
        ]);
        story.releases.extend(release);
        let steps = [
            Step {
                action: Action::Deploy(story.releases.len() - 1),
                wait: Wait::Seconds(random.pick(&[0, 1, 2, 4]).unwrap()),
            },
            Step {
                action: Action::Join,
                wait: random.pick(&[Wait::End, Wait::Seconds(3)]).unwrap(),
            },
        ];
        let at = random.below(story.steps.len() - NodeEvent::REPAIRS.len() + 1);
        story.steps.splice(at..at, steps);
        story
    }

    /// Like [`Story::with_join`], but new tasks start first, and nodes are paused or drained from the deployment until after the join.
    pub(super) fn with_absence(random: &mut Random) -> Self {
        let mut story = Self::with_join(random);
        story.policies[0].order = UpdateOrder::StartFirst;
        if story.replicas.is_some() {
            // The nodes return while the only successor still starts.
            story.replicas = Some(1);
            *story.releases.last_mut().unwrap() = Release {
                obstacle: Some(Obstacle::Hangs),
                ..Release::GOOD
            };
        }
        let away = random
            .pick(&[Availability::Pause, Availability::Drain])
            .unwrap();
        let nodes = random.one_in(2).then_some(0);
        let [leave, back] = [away, Availability::Active].map(|it| Step {
            action: Action::Node(nodes, NodeEvent::Set(it)),
            wait: Wait::Seconds(0),
        });
        let join = story.steps.iter().position(|it| it.action == Action::Join);
        let join = join.unwrap();
        story.steps.insert(join + 1, back);
        story.steps.insert(join - 1, leave);
        story
    }

    /// Like [`Story::with_nodes`], but the nodes stay as they are, and a program then writes an earlier spec.
    pub(super) fn with_direct_write(random: &mut Random) -> Self {
        let mut story = Self::with_nodes(random);
        story
            .steps
            .truncate(story.steps.len() - NodeEvent::REPAIRS.len());
        story.write = Some(DirectWrite::new(random));
        story
    }

    pub(super) fn node_names(&self) -> &'static [&'static str] {
        &NODES[..self.nodes.unwrap_or(2)]
    }

    pub(super) fn service(&self) -> Service {
        let service = self
            .replicas
            .map_or_else(|| global("web"), |replicas| replicated("web", replicas));
        let delay = self.restart_delay * SECOND;
        let policy = restart(self.condition.into(), delay, self.max_attempts);
        with_spec(with_restart(service, policy), |spec| {
            [spec.update, spec.rollback] = self.policies.map(|it| Some(it.config()));
            placement(spec).constraints = vec![CONSTRAINT.into()];
            set_image("v0")(spec);
            self.exclusion.inspect(|it| it.apply(spec));
        })
    }

    /// Returns the stories that have one step less, or one more default setting.
    pub(super) fn simpler(&self) -> impl Iterator<Item = Self> + use<> {
        let mut all = Vec::new();
        let mut add = |change: &dyn Fn(&mut Self)| {
            let mut story = self.clone();
            change(&mut story);
            all.extend((story != *self).then_some(story));
        };
        for index in 0..self.steps.len() {
            add(&|it| _ = it.steps.remove(index));
            add(&|it| it.steps[index].wait = Wait::End);
        }
        for index in 0..self.releases.len() {
            add(&|it| it.releases[index].is_pushed = true);
            add(&|it| it.releases[index].crashes = 0);
            add(&|it| it.releases[index].obstacle = None);
        }
        for index in 0..2 {
            add(&|it| it.policies[index] = Policy::DEFAULT);
            add(&|it| it.policies[index].parallelism = 1);
            add(&|it| it.policies[index].delay = 0);
            add(&|it| it.policies[index].ratio = 0.0);
            add(&|it| it.policies[index].action = FailureAction::Pause);
        }
        add(&|it| it.replicas = Some(it.replicas.map_or(2, |replicas| 1.max(replicas - 1))));
        add(&|it| it.condition = RestartCondition::Any);
        add(&|it| it.restart_delay = 5);
        add(&|it| it.max_attempts = 0);
        add(&|it| it.exclusion = None);
        add(&|it| it.lifetime = 1);
        all.into_iter()
    }
}

impl fmt::Display for Story {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            out,
            "# nodes {:?} with the label a=yes; a crash takes {} s",
            self.node_names(),
            self.lifetime
        )?;
        let word = |name: &str| name.to_lowercase().replace('_', "-");
        write!(
            out,
            "docker service create -d --name web --constraint '{CONSTRAINT}'"
        )?;
        out.write_str(self.exclusion.map_or("", Exclusion::option))?;
        match self.replicas {
            Some(replicas) => write!(out, " --replicas {replicas}")?,
            None => write!(out, " --mode global")?,
        }
        for (kind, it) in ["update", "rollback"].into_iter().zip(self.policies) {
            let [order, action] = [it.order.as_str_name(), it.action.as_str_name()].map(word);
            write!(
                out,
                " \\\n  --{kind}-order {order} --{kind}-failure-action {action} --{kind}-parallelism {} --{kind}-delay {}s \
                 --{kind}-monitor {}s --{kind}-max-failure-ratio {}",
                it.parallelism, it.delay, it.monitor, it.ratio
            )?;
        }
        let condition = word(self.condition.as_str_name());
        writeln!(
            out,
            " \\\n  --restart-condition {condition} --restart-delay {}s --restart-max-attempts {} v0",
            self.restart_delay, self.max_attempts
        )?;
        writeln!(out, "docker node update --label-add tier=db {FORMER_NODE}")?;
        let mut last = 0;
        for step in &self.steps {
            let update = "docker service update -d";
            match step.action {
                Action::Deploy(release) => {
                    last = release;
                    writeln!(
                        out,
                        "{update} --image v{last} web # {:?}",
                        self.releases[last]
                    )
                }
                Action::Push => writeln!(out, "docker push v{last}"),
                Action::Retry => writeln!(out, "docker push v{last}; {update} --image v{last} web"),
                Action::Same => writeln!(out, "{update} web"),
                Action::Rollback => writeln!(out, "docker service rollback -d web"),
                Action::Scale(replicas) => writeln!(out, "docker service scale -d web={replicas}"),
                Action::Constrain(second) => {
                    writeln!(out, "{update} web # with the second constraint {second:?}")
                }
                Action::Node(node, event) => writeln!(
                    out,
                    "{}",
                    event.command(node.map_or("$EACH", |at| NODES[at]))
                ),
                Action::Join => writeln!(out, "# {JOINER} joins, and pulls no image at first"),
                Action::Election => writeln!(out, "# another manager becomes the leader"),
            }?;
            match step.wait {
                Wait::Seconds(seconds) => writeln!(out, "sleep {seconds}"),
                Wait::End => writeln!(out, "# wait for the end of the update"),
            }?;
        }
        self.write.map_or(Ok(()), |it| writeln!(out, "# {it:?}"))
    }
}
