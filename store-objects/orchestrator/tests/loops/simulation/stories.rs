//! Rolling updates as pipelines use them: sequences of releases, failures, retries and rollbacks, on nodes that come and go.
//!
//! A [`Story`] is played in steps of a second, and an [`Operator`] checks the rules of the manual. If no node has an event, a [`Client`]
//! checks stricter ones, too. A story that breaks a rule is shrunk, and printed as `docker` commands.

mod direct_write;
mod node_rules;
mod nodes;
mod rules;
mod story;

use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::testing::{Random, for_each_seed};
use store_core::Read as _;
use store_objects::Id;
use store_objects::internal::notes::Note;
use store_objects::wire::TaskState::{Assigned, Failed, Ready, Rejected, Running, Shutdown};
use store_objects::wire::node_status::State;
use store_objects::wire::{Node, Service, Task};
use store_specs::internal::task_times::reached;

use self::node_rules::Operator;
use self::nodes::{JOINER, NodeEvent};
use self::rules::{Client, Verdict, is_under_way};
use self::story::{Action, CONSTRAINT, DAY, FORMER_NODE, Obstacle, Release, Step, Story, Wait};
use crate::support::*;

const STORIES_PER_SEED: usize = 10;

/// Seconds in which every update of these stories and its rollback end.
const UPDATE_MAX: u32 = 800;

/// How long a node that has joined rejects all tasks.
const JOINER_FAILS_FOR: Duration = Duration::from_secs(8);

#[test]
fn a_deployment_arrives_is_watched_can_be_rolled_back_and_ends() {
    simulate(2, Story::new);
}

#[test]
fn a_request_gives_a_slot_no_further_restart_attempts() {
    simulate(2, Story::with_few_attempts);
}

#[test]
fn what_happens_to_a_node_never_changes_the_spec() {
    simulate(2, Story::with_nodes);
}

#[test]
fn a_node_that_joins_fails_no_global_update() {
    simulate(2, Story::with_join);
}

#[test]
fn a_release_reaches_the_nodes_that_were_away() {
    simulate(2, Story::with_absence);
}

#[test]
fn a_spec_that_a_program_writes_gets_an_update() {
    simulate(3, Story::with_direct_write);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn further_deployments_arrive_are_watched_can_be_rolled_back_and_end() {
    simulate(20, Story::new);
    simulate(20, Story::with_nodes);
}

fn simulate(seeds: u64, new: fn(&mut Random) -> Story) {
    let command = "cargo test --workspace --test loops simulation::stories";
    for_each_seed(command, seeds, |seed| {
        let random = &mut Random::new(seed);
        for _ in 0..STORIES_PER_SEED {
            let mut story = new(random);
            let Err(mut broken) = play(&story) else {
                continue;
            };
            while let Some(found) = story.simpler().find_map(|simpler| {
                let same = play(&simpler).err().filter(|it| it.0 == broken.0)?;
                Some((simpler, same))
            }) {
                (story, broken) = found;
            }
            panic!("broken rule: {}\n{}\n{story}", broken.0, broken.1);
        }
    });
}

/// Also returns a failed assertion as a broken rule, so that its story is shrunk.
fn play(story: &Story) -> Verdict {
    catch_unwind(|| play_or_panic(story)).unwrap_or(Err(("no assertion fails", String::new())))
}

fn play_or_panic(story: &Story) -> Verdict {
    let mut cluster = Cluster::alone(story.node_names());
    for node in story.node_names() {
        cluster.node(node, |node| NodeEvent::Label("a", true).apply(node));
    }
    cluster.create(story.service());
    cluster.obey();
    cluster.create(ready(FORMER_NODE));
    cluster.obey();
    cluster.node(FORMER_NODE, set_label("tier", "db"));
    cluster.advance(20 * SECOND);
    let mut run = Run {
        client: story.nodes.is_none().then(|| Client::new(&cluster)),
        operator: Operator::new(&cluster, story.exclusion.is_some()),
        nodes: story.node_names(),
        lifetime: story.lifetime * SECOND,
        history: vec![cluster.service("web")],
        cluster,
        releases: story.releases.clone(),
        deployed: 0,
        is_hanging: false,
        joined_at: None,
        restart_delay: story.restart_delay * SECOND,
    };
    story.steps.iter().try_for_each(|step| run.take(*step))?;
    run.finish()?;
    story.write.map_or(Ok(()), |it| {
        it.play(&mut run.cluster, &mut run.operator, &run.history)
    })
}

struct Run {
    cluster: Cluster,
    client: Option<Client>,
    operator: Operator,
    nodes: &'static [&'static str],
    lifetime: Duration,
    history: Vec<Arc<Service>>,
    /// Whether a task has made no progress in this second.
    is_hanging: bool,
    joined_at: Option<SystemTime>,
    /// What the tasks of each release do from now on.
    releases: Vec<Release>,
    /// The release that the pipeline has deployed last.
    deployed: usize,
    restart_delay: Duration,
}

impl Run {
    fn take(&mut self, step: Step) -> Verdict {
        // In reality, no two events have the same time.
        *self.cluster.clock.lock().unwrap() += MILLISECOND;
        match step.action {
            Action::Push => self.releases[self.deployed].is_pushed = true,
            Action::Election => self.cluster.change_leader(),
            Action::Join => {
                let mut node = ready(JOINER);
                NodeEvent::Label("a", true).apply(&mut node);
                self.cluster.create(node);
                self.joined_at = Some(self.cluster.now());
            }
            Action::Deploy(release) => self.deploy(release)?,
            Action::Retry => {
                self.releases[self.deployed].is_pushed = true;
                self.deploy(self.deployed)?;
            }
            Action::Same if self.client.is_none() => {
                let credentials = format!("{:?}", self.cluster.now());
                self.request(|cluster| cluster.update("web", set_credentials(&credentials)))?;
            }
            Action::Same => self.request(|cluster| cluster.update("web", |_| {}))?,
            Action::Rollback if self.cluster.service("web").previous_spec.is_none() => {}
            Action::Rollback => {
                self.cluster.roll_back("web");
                self.operator.requested(&self.cluster, true)?;
                if let Some(client) = &mut self.client {
                    client.rolled_back(&self.cluster, &self.releases);
                }
            }
            Action::Scale(replicas) => {
                self.cluster.update("web", set_replicas(replicas));
                self.requested()?;
            }
            Action::Constrain(second) => self.request(|cluster| {
                let all = || {
                    [CONSTRAINT.to_owned()]
                        .into_iter()
                        .chain(second.map(str::to_owned))
                };
                cluster.update("web", |spec| placement(spec).constraints = all().collect());
            })?,
            Action::Node(one, event) => {
                for node in one.map_or(self.nodes, |at| &self.nodes[at..=at]) {
                    self.cluster.node(node, |node| event.apply(node));
                }
            }
        }
        self.history.push(self.cluster.service("web"));
        match step.wait {
            Wait::Seconds(seconds) => (0..seconds).try_for_each(|_| self.tick()),
            Wait::End => self.finish(),
        }
    }

    fn deploy(&mut self, release: usize) -> Verdict {
        self.deployed = release;
        let obstacle = self.releases[release].obstacle;
        self.operator.failed.extend(obstacle.map(|_| release));
        let network = (obstacle == Some(Obstacle::NoNetwork)).then_some("missing");
        self.request(|cluster| {
            cluster.update("web", |spec| {
                set_image(&format!("v{release}"))(spec);
                set_networks(network.as_slice())(spec);
            });
        })
    }

    fn request(&mut self, send: impl FnOnce(&Cluster)) -> Verdict {
        send(&self.cluster);
        self.requested()?;
        if let Some(client) = &mut self.client {
            client.expect(&self.releases);
        }
        Ok(())
    }

    fn requested(&mut self) -> Verdict {
        self.operator.requested(&self.cluster, false)?;
        self.client
            .as_mut()
            .map_or(Ok(()), |it| it.requested(&self.cluster))
    }

    fn look(&mut self) -> Verdict {
        self.operator.look(&self.cluster)?;
        self.client
            .as_mut()
            .map_or(Ok(()), |it| it.look(&self.cluster))
    }

    fn check_arrival(&self) -> Verdict {
        self.client.as_ref().map_or(Ok(()), Client::check_arrival)
    }

    /// Waits for the end of the update, and then for the restarts that are due.
    fn finish(&mut self) -> Verdict {
        for round in 0..3 {
            let (mut quiet, mut stranded) = (0, 0);
            for _ in 0..UPDATE_MAX {
                self.tick()?;
                quiet = (quiet + 1) * u32::from(!is_under_way(&self.cluster.update_status("web")));
                stranded = (stranded + 1) * u32::from(self.operator.waits_for_node());
                // A slot without a node would fail after a minute.
                if quiet == 15 || stranded == 75 {
                    break;
                }
            }
            self.operator.check_end()?;
            self.client.as_ref().map_or(Ok(()), Client::check_end)?;
            // A task that was rejected while it waited for its start is followed by a second wait.
            if self.restart_delay < DAY * SECOND || self.check_arrival().is_ok() {
                break;
            } else if round < 2 {
                *self.cluster.clock.lock().unwrap() += self.restart_delay;
                self.look()?;
            }
        }
        self.check_arrival()
    }

    /// Lets the loops work, then a second pass, and then each task take one step.
    fn tick(&mut self) -> Verdict {
        self.settle()?;
        *self.cluster.clock.lock().unwrap() += SECOND;
        for task in self.cluster.tasks("web") {
            self.work(&task);
        }
        self.look()?;
        self.settle()?;
        // An update waits for an hour. The loops would take a jump of the clock for a pause, which does not count.
        if std::mem::take(&mut self.is_hanging) && is_under_way(&self.cluster.update_status("web"))
        {
            for _ in 0..300 {
                *self.cluster.clock.lock().unwrap() += SECOND;
                if self.cluster.step() {
                    self.look()?;
                    return self.settle();
                }
            }
        }
        Ok(())
    }

    fn settle(&mut self) -> Verdict {
        for steps in 0..100 {
            if !self.cluster.step() {
                if steps > 0 {
                    self.cluster.check_invariants();
                    return self.operator.at_rest();
                }
                return Ok(());
            }
            self.look()?;
        }
        panic!("the loops do not come to rest");
    }

    /// Does what an engine and the dispatcher would do with a task.
    fn work(&mut self, task: &Task) {
        let (view, number) = (self.cluster.view(), story::number(&image(task)));
        let node = view.get::<Node>(Id::new(&task.node_id));
        if node.is_none_or(|node| node.status.as_ref().unwrap().state() == State::Down) {
            return;
        }
        let joined_at = self.joined_at.filter(|_| task.node_id == JOINER);
        let is_fresh = joined_at.is_some_and(|at| self.cluster.now() < at + JOINER_FAILS_FOR);
        let release = &mut self.releases[number];
        let next = match (state(task), desired(task)) {
            (Assigned | Ready | Running, desired) if desired > Running => Shutdown,
            (Assigned, _) if !release.is_pushed || is_fresh => Rejected,
            (Assigned, Ready) => Ready,
            (Assigned | Ready, _) if release.obstacle == Some(Obstacle::Hangs) => {
                self.is_hanging = true;
                return;
            }
            (Assigned | Ready, Running) => Running,
            (Running, _)
                if release.crashes > 0 && reached(task) + self.lifetime <= self.cluster.now() =>
            {
                release.crashes -= 1;
                if self.cluster.service("web").update_status.is_some() {
                    self.cluster.note(&task.id, Note::Ran, self.lifetime);
                }
                Failed
            }
            _ => return,
        };
        if next >= Failed {
            self.operator.note_failure(task, joined_at);
        }
        self.cluster.report(&task.id, next);
    }
}
