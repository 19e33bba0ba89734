//! Rolling updates as pipelines use them: sequences of releases, failures, retries and rollbacks.
//!
//! A [`Story`] is played in steps of a second, and a [`Client`] checks the four rules of the manual. A story that breaks a rule is shrunk,
//! and printed as `docker` commands.

mod rules;
mod story;

use std::time::Duration;

use proposer::testing::{Random, for_each_seed};
use store_objects::notes::Note;
use store_objects::wire::Task;
use store_objects::wire::TaskState::{Assigned, Failed, Ready, Rejected, Running, Shutdown};

use self::rules::{Client, Verdict, is_under_way};
use self::story::{Action, DAY, FORMER_NODE, Release, Step, Story, Wait};
use crate::support::*;

const STORIES_PER_SEED: usize = 10;

/// Seconds in which every update of these stories and its rollback end.
const UPDATE_MAX: u32 = 300;

#[test]
fn a_deployment_arrives_is_watched_can_be_rolled_back_and_ends() {
    simulate(4);
}

#[test]
#[ignore = "takes long: cargo xtask ci ignored"]
fn further_deployments_arrive_are_watched_can_be_rolled_back_and_end() {
    simulate(40);
}

fn simulate(seeds: u64) {
    let command = "cargo test --workspace --test loops simulation::stories";
    for_each_seed(command, seeds, |seed| {
        let random = &mut Random::new(seed);
        for _ in 0..STORIES_PER_SEED {
            let mut story = Story::new(random);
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

fn play(story: &Story) -> Verdict {
    let mut cluster = Cluster::alone(&["n1", "n2"]);
    cluster.create(story.service());
    cluster.obey();
    cluster.create(ready(FORMER_NODE));
    cluster.obey();
    cluster.node(FORMER_NODE, set_label("tier", "db"));
    cluster.advance(20 * SECOND);
    let mut run = Run {
        client: Client::new(&cluster),
        cluster,
        releases: story.releases.clone(),
        deployed: 0,
        restart_delay: story.restart_delay * SECOND,
    };
    story.steps.iter().try_for_each(|step| run.take(*step))?;
    run.finish()
}

struct Run {
    cluster: Cluster,
    client: Client,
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
            Action::Deploy(release) => self.deploy(release)?,
            Action::Retry => {
                self.releases[self.deployed].is_pushed = true;
                self.deploy(self.deployed)?;
            }
            Action::Same => self.request(|cluster| cluster.update("web", |_| {}))?,
            Action::Rollback if self.cluster.service("web").previous_spec.is_none() => {}
            Action::Rollback => {
                self.cluster.roll_back("web");
                self.client.rolled_back(&self.cluster, &self.releases);
            }
            Action::Scale(replicas) => {
                self.cluster.update("web", set_replicas(replicas));
                self.client.requested(&self.cluster)?;
            }
        }
        match step.wait {
            Wait::Seconds(seconds) => (0..seconds).try_for_each(|_| self.tick()),
            Wait::End => self.finish(),
        }
    }

    fn deploy(&mut self, release: usize) -> Verdict {
        self.deployed = release;
        self.request(|cluster| cluster.update("web", set_image(&format!("v{release}"))))
    }

    fn request(&mut self, send: impl FnOnce(&Cluster)) -> Verdict {
        send(&self.cluster);
        self.client.requested(&self.cluster)?;
        self.client.expect(&self.releases);
        Ok(())
    }

    /// Waits for the end of the update, and then for the restarts that are due.
    fn finish(&mut self) -> Verdict {
        for round in 0..3 {
            let mut quiet = 0;
            for _ in 0..UPDATE_MAX {
                self.tick()?;
                quiet = (quiet + 1) * u32::from(!is_under_way(&self.cluster.update_status("web")));
                if quiet == 15 {
                    break;
                }
            }
            self.client.check_end()?;
            // A task that was rejected while it waited for its start is followed by a second wait.
            if self.restart_delay < DAY * SECOND || self.client.check_arrival().is_ok() {
                break;
            } else if round < 2 {
                *self.cluster.clock.lock().unwrap() += self.restart_delay;
                self.client.look(&self.cluster)?;
            }
        }
        self.client.check_arrival()
    }

    /// Lets the loops work, then a second pass, and then each task take one step.
    fn tick(&mut self) -> Verdict {
        self.settle()?;
        *self.cluster.clock.lock().unwrap() += SECOND;
        for task in self.cluster.tasks("web") {
            self.work(&task);
        }
        self.client.look(&self.cluster)?;
        self.settle()
    }

    fn settle(&mut self) -> Verdict {
        for steps in 0..100 {
            if !self.cluster.step() {
                if steps > 0 {
                    self.cluster.check_invariants();
                }
                return Ok(());
            }
            self.client.look(&self.cluster)?;
        }
        panic!("the loops do not come to rest");
    }

    /// Does what an engine and the dispatcher would do with a task.
    fn work(&mut self, task: &Task) {
        let release = &mut self.releases[story::number(&image(task))];
        let next = match (state(task), desired(task)) {
            (Assigned | Ready | Running, desired) if desired > Running => Shutdown,
            (Assigned, _) if !release.is_pushed => Rejected,
            (Assigned, Ready) => Ready,
            (Assigned | Ready, Running) => Running,
            (Running, _) if release.crashes > 0 => {
                release.crashes -= 1;
                if self.cluster.service("web").update_status.is_some() {
                    self.cluster.note(&task.id, Note::Ran, SECOND);
                }
                Failed
            }
            _ => return,
        };
        self.cluster.report(&task.id, next);
    }
}
