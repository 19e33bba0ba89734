//! A story: the settings of a service, its releases, and what a pipeline does with them.

use std::fmt;

use proposer::testing::Random;
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::{FailureAction, UpdateOrder};
use store_objects::wire::{Service, UpdateConfig};

use crate::support::*;

/// In seconds.
pub(super) const DAY: u32 = 24 * 60 * 60;

/// This node stops meeting the constraint before the first step. A global service keeps a rejected task there, which must decide nothing.
pub(super) const FORMER_NODE: &str = "n3";
const CONSTRAINT: &str = "node.labels.tier!=db";

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Story {
    /// `None` for a global service.
    replicas: Option<u64>,
    /// For updates and for rollbacks.
    policies: [Policy; 2],
    condition: RestartCondition,
    /// In seconds.
    pub(super) restart_delay: u32,
    max_attempts: u64,
    /// Release N has the image `vN`. The service begins with release 0.
    pub(super) releases: Vec<Release>,
    pub(super) steps: Vec<Step>,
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
    /// How many of its tasks crash after a second.
    pub(super) crashes: u32,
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
        };
        for _ in 0..2 + random.below(9) {
            let action = match random.below(16) {
                0..5 => {
                    story.releases.push(Release {
                        is_pushed: random.one_in(2),
                        crashes: random.pick(&[0, 0, 1, u32::MAX]).unwrap(),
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
        all.into_iter()
    }
}

impl fmt::Display for Story {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let word = |name: &str| name.to_lowercase().replace('_', "-");
        write!(
            out,
            "docker service create -d --name web --constraint '{CONSTRAINT}'"
        )?;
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
                Action::Election => writeln!(out, "# another manager becomes the leader"),
            }?;
            match step.wait {
                Wait::Seconds(seconds) => writeln!(out, "sleep {seconds}"),
                Wait::End => writeln!(out, "# wait for the end of the update"),
            }?;
        }
        Ok(())
    }
}
