//! The rules of `docs/server/services.md` in full, for nodes that stay healthy. They use only what a client sees, and no code of the
//! orchestrator.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::replace;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use store_objects::wire::TaskState::{Failed, Rejected, Remove, Running, Shutdown};
use store_objects::wire::restart_policy::RestartCondition;
use store_objects::wire::update_config::FailureAction;
use store_objects::wire::update_status::UpdateState::{
    Completed, Paused, RollbackCompleted, RollbackPaused, RollbackStarted, Updating,
};
use store_objects::wire::{Service, ServiceSpec, Task, UpdateConfig, UpdateStatus};

use super::story::{FORMER_NODE, Release, number};
use crate::support::*;

/// The rule that is broken, and how.
pub(super) type Verdict = Result<(), (&'static str, String)>;

const ARRIVES: &str = "it arrives";
const IS_WATCHED: &str = "it is watched";
const CAN_BE_ROLLED_BACK: &str = "it can be rolled back";
const ENDS: &str = "it ends";

/// The number of a replica, or the node of a global service.
type Slot = (u64, String);

/// One look at the service.
struct Seen {
    now: SystemTime,
    service: Arc<Service>,
    status: UpdateStatus,
    release: usize,
    /// Oldest first.
    slots: BTreeMap<Slot, Vec<Arc<Task>>>,
}

/// A client that watches the service `web`.
pub(super) struct Client {
    seen: Seen,
    /// When each task began to run, and when it failed.
    lives: BTreeMap<String, [Option<SystemTime>; 2]>,
    /// The tasks that the update under way has created in place of running tasks.
    turns: BTreeMap<Slot, String>,
    /// The failures of each slot since it has got its release, or since an update has tried that release again.
    failures: BTreeMap<Slot, u64>,
    /// Whether every slot has run the current release for the monitor period.
    is_proven: bool,
    /// Whether the previous spec is the release that a rollback has left.
    is_rolled_back: bool,
    /// The release that must arrive, and the slots that need not get it.
    expected: Option<(usize, BTreeSet<Slot>)>,
}

pub(super) fn is_under_way(status: &UpdateStatus) -> bool {
    [Updating, RollbackStarted].contains(&status.state())
}

pub(super) fn release(spec: &ServiceSpec) -> usize {
    number(&container(&mut spec.task.clone().unwrap()).image)
}

pub(super) fn of(task: &Task) -> usize {
    number(&image(task))
}

fn runs(task: &Task) -> bool {
    (state(task), desired(task)) == (Running, Running)
}

fn has_failed(task: &Task) -> bool {
    [Failed, Rejected].contains(&state(task))
}

fn is_empty(tasks: &[Arc<Task>]) -> bool {
    tasks
        .iter()
        .all(|it| desired(it) > Running || has_failed(it))
}

fn seconds(given: Option<prost_types::Duration>) -> Duration {
    given.unwrap().try_into().unwrap()
}

impl Seen {
    fn new(cluster: &Cluster) -> Self {
        let service = cluster.service("web");
        let mut slots = BTreeMap::<_, Vec<_>>::new();
        for task in cluster.tasks("web") {
            let node = if task.slot == 0 { &task.node_id } else { "" };
            if desired(&task) < Remove && node != FORMER_NODE {
                slots
                    .entry((task.slot, node.to_owned()))
                    .or_default()
                    .push(task);
            }
        }
        Self {
            now: cluster.now(),
            status: service.update_status.clone().unwrap_or_default(),
            release: release(service.spec.as_ref().unwrap()),
            service,
            slots,
        }
    }

    fn spec(&self) -> &ServiceSpec {
        self.service.spec.as_ref().unwrap()
    }

    fn previous(&self) -> Option<usize> {
        self.service.previous_spec.as_deref().map(release)
    }

    fn policy(&self) -> UpdateConfig {
        let is_rollback = self.status.state() == RollbackStarted;
        [self.spec().update, self.spec().rollback][usize::from(is_rollback)].unwrap()
    }

    /// Whether the same update is under way as before.
    fn continues(&self, before: &Self) -> bool {
        let [status, earlier] = [self, before].map(|it| (it.status.state(), it.status.started_at));
        is_under_way(&self.status) && status == earlier
    }

    fn is_of_update(&self, task: &Task) -> bool {
        let times = [task.meta.unwrap().created_at, self.status.started_at];
        let [created, started] = times.map(|it| it.map(|it| (it.seconds, it.nanos)));
        created >= started
    }

    /// Returns the task that serves a slot: the oldest that runs.
    fn serving(&self, slot: &Slot) -> Option<&Arc<Task>> {
        self.slots.get(slot)?.iter().find(|task| runs(task))
    }

    fn require(&self, holds: bool, rule: &'static str, fault: &str) -> Verdict {
        if holds {
            return Ok(());
        }
        let task = |it: &Arc<Task>| (image(it), state(it), desired(it));
        let slots = self.slots.values().map(|it| it.iter().map(task).collect());
        let (slots, status): (Vec<Vec<_>>, _) = (slots.collect(), &self.status);
        let specs = format!("spec v{}, previous {:?}", self.release, self.previous());
        let seen = format!("{specs}, {:?} {:?}", status.state(), status.message);
        Err((rule, format!("{fault}\n{seen}\n{slots:?}")))
    }
}

impl Client {
    pub(super) fn new(cluster: &Cluster) -> Self {
        let seen = Seen::new(cluster);
        let tasks = seen.slots.values().flatten();
        let life = [Some(SystemTime::UNIX_EPOCH), None];
        Self {
            lives: tasks.map(|task| (task.id.clone(), life)).collect(),
            seen,
            turns: BTreeMap::new(),
            failures: BTreeMap::new(),
            is_proven: true,
            is_rolled_back: false,
            expected: None,
        }
    }

    /// Checks the previous spec after a request.
    pub(super) fn requested(&mut self, cluster: &Cluster) -> Verdict {
        let before = replace(&mut self.seen, Seen::new(cluster));
        // The operator has chosen to tolerate the failures of an update that has completed.
        let is_tolerated = [Completed, RollbackCompleted].contains(&before.status.state())
            && self.slots_that_ran(&before) > 0;
        let is_on_trial = before.status.state() == Updating
            && before.release == self.seen.release
            && !self.is_rolled_back;
        let is_good = !is_on_trial && (self.is_proven || is_tolerated || before.slots.is_empty());
        let previous = before.previous().filter(|_| !is_good);
        let expected = Some(previous.unwrap_or(before.release));
        self.is_proven = expected == Some(self.seen.release);
        self.is_rolled_back &= previous.is_some() && before.release == self.seen.release;
        self.expected = None;
        self.note(&before);
        let fault = format!("the previous spec should be {expected:?}");
        self.seen
            .require(self.seen.previous() == expected, CAN_BE_ROLLED_BACK, &fault)
    }

    pub(super) fn rolled_back(&mut self, cluster: &Cluster, releases: &[Release]) {
        let before = replace(&mut self.seen, Seen::new(cluster));
        self.is_rolled_back = !self.is_rolled_back;
        self.is_proven = self.is_rolled_back || before.release == self.seen.release;
        self.note(&before);
        self.expect(releases);
    }

    /// Notes what must arrive after a request.
    pub(super) fn expect(&mut self, releases: &[Release]) {
        let Seen { release, slots, .. } = &self.seen;
        let is_given_up = |(slot, tasks): &(&Slot, &Vec<Arc<Task>>)| {
            is_empty(tasks) && of(tasks.last().unwrap()) == *release && !self.has_attempts(slot)
        };
        let given_up = slots
            .iter()
            .filter(is_given_up)
            .map(|(slot, _)| slot.clone());
        self.expected =
            (releases[*release] == Release::GOOD).then(|| (*release, given_up.collect()));
    }

    /// Checks the tasks after an update has ended.
    pub(super) fn check_arrival(&self) -> Verdict {
        let seen = &self.seen;
        for (slot, tasks) in &seen.slots {
            // Besides the history, a slot has an old task, a task that waits, and the task that has failed the update.
            seen.require(tasks.len() <= 8, ENDS, "the history grows")?;
            let is_stopped = tasks.iter().all(|task| desired(task) > Running);
            let is_early =
                is_stopped && of(tasks.last().unwrap()) == seen.release && self.has_attempts(slot);
            seen.require(
                !is_early,
                ARRIVES,
                "a slot is given up before its last attempt",
            )?;
        }
        let Some((release, given_up)) = &self.expected else {
            return Ok(());
        };
        let is_paused = [Paused, RollbackPaused].contains(&seen.status.state());
        let has_failed = seen.release != *release || is_paused;
        seen.require(
            !has_failed || !given_up.is_empty(),
            ARRIVES,
            "an earlier failure counts",
        )?;
        for (_, tasks) in seen.slots.iter().filter(|(it, _)| !given_up.contains(it)) {
            let running: Vec<_> = tasks
                .iter()
                .filter(|it| runs(it))
                .map(|it| of(it))
                .collect();
            seen.require(
                running == [seen.release],
                ARRIVES,
                "a slot lacks the release",
            )?;
        }
        Ok(())
    }

    /// Checks the status after the time that an update may take.
    pub(super) fn check_end(&self) -> Verdict {
        self.seen.require(
            !is_under_way(&self.seen.status),
            ENDS,
            "the status is not final",
        )
    }

    /// Checks what the loops or the nodes have done since the last look.
    pub(super) fn look(&mut self, cluster: &Cluster) -> Verdict {
        let before = replace(&mut self.seen, Seen::new(cluster));
        self.turns
            .retain(|slot, _| self.seen.slots.contains_key(slot));
        self.check_completion(&before)?;
        if before.release != self.seen.release {
            (self.is_proven, self.is_rolled_back) = (true, true);
        }
        let has_failed = self.has_failed(&before);
        self.note(&before);
        let seen = &self.seen;
        let is_updating = is_under_way(&before.status) && before.status.started_at.is_some();
        for (slot, tasks) in &seen.slots {
            let Some(old) = before.serving(slot).filter(|it| of(it) != before.release) else {
                continue;
            };
            if tasks
                .iter()
                .any(|it| it.id == old.id && desired(it) == Shutdown)
            {
                // The update has tolerated the failure of this slot, and a restart has now succeeded.
                let is_relieved = [Completed, RollbackCompleted].contains(&before.status.state())
                    && tasks.iter().any(|it| runs(it) && of(it) == seen.release);
                seen.require(
                    is_updating || is_relieved,
                    IS_WATCHED,
                    "a task is replaced without an update",
                )?;
                seen.require(
                    !has_failed,
                    IS_WATCHED,
                    "a task is replaced after a failure",
                )?;
            }
            let is_attempt =
                |task: &&Arc<Task>| of(task) == seen.release && seen.is_of_update(task);
            if let Some(first) = tasks.iter().find(is_attempt)
                && seen.continues(&before)
                && !before.slots[slot].iter().any(|task| is_attempt(&task))
            {
                self.turns.insert(slot.clone(), first.id.clone());
                self.failures.remove(slot);
            }
        }
        self.check_attempts(&before)?;
        let policy = seen.policy();
        let is_busy = |task: &&String| {
            let since = self.lives[*task].into_iter().flatten().next();
            since.is_none_or(|since| seen.now < since + seconds(policy.delay))
        };
        let busy = self.turns.values().filter(is_busy).count() as u64;
        let is_too_fast = (1..busy).contains(&policy.parallelism);
        seen.require(
            !is_too_fast,
            IS_WATCHED,
            "too many slots are updated at once",
        )
    }

    /// Checks that the restart policy allows each new task that follows a failure of the same release.
    fn check_attempts(&self, before: &Seen) -> Verdict {
        let is_surplus = |(slot, tasks): (&Slot, &Vec<Arc<Task>>)| {
            let earlier = before.slots.get(slot).and_then(|it| it.last());
            let is_restart = earlier.zip(tasks.last()).is_some_and(|(earlier, last)| {
                last.id > earlier.id && has_failed(earlier) && of(last) == of(earlier)
            });
            is_restart && !self.has_attempts(slot)
        };
        self.seen.require(
            !self.seen.slots.iter().any(is_surplus),
            ENDS,
            "a slot gets more attempts than its policy allows",
        )
    }

    /// Checks an update at the moment in which it completes.
    fn check_completion(&self, before: &Seen) -> Verdict {
        let seen = &self.seen;
        if !is_under_way(&before.status)
            || ![Completed, RollbackCompleted].contains(&seen.status.state())
        {
            return Ok(());
        }
        seen.require(
            !self.has_failed(before),
            IS_WATCHED,
            "the failure action is missing",
        )?;
        let monitor = seconds(before.policy().monitor);
        let is_judged =
            |task: &String| self.lives[task][1].is_some() || self.has_run(task, monitor, seen.now);
        seen.require(
            self.turns.values().all(is_judged),
            IS_WATCHED,
            "the monitor period is cut short",
        )?;
        let lacks =
            |tasks: &&Vec<Arc<Task>>| !tasks.iter().any(|it| runs(it) && of(it) == seen.release);
        let words = match seen.slots.values().filter(lacks).count() {
            0 => return Ok(()),
            count => format!("{count} of {} slots", seen.slots.len()),
        };
        seen.require(
            seen.status.message.contains(&words),
            ENDS,
            &format!("the message lacks {words:?}"),
        )
    }

    /// Records the new state.
    fn note(&mut self, before: &Seen) {
        let seen = &self.seen;
        self.failures
            .retain(|slot, _| seen.slots.contains_key(slot));
        for (slot, tasks) in &seen.slots {
            for (index, task) in tasks.iter().enumerate() {
                if !self.lives.contains_key(&task.id)
                    && index > 0
                    && of(&tasks[index - 1]) != of(task)
                {
                    self.failures.remove(slot);
                }
                let [began, failed] = self.lives.entry(task.id.clone()).or_default();
                *began = began.or(runs(task).then_some(seen.now));
                if has_failed(task) && failed.is_none() {
                    *failed = Some(seen.now);
                    // An old task may fail beside its successor.
                    let counts = of(task) == of(tasks.last().unwrap());
                    *self.failures.entry(slot.clone()).or_default() += u64::from(counts);
                }
            }
        }
        if !seen.continues(before) {
            self.turns.clear();
        }
        // Slots that are added during the update must run its release, too.
        self.is_proven &= seen.slots.len() <= before.slots.len()
            || self.is_rolled_back
            || seen.previous() == Some(seen.release);
        self.is_proven |= self.slots_that_ran(seen) == seen.slots.len().max(1);
    }

    /// Whether the update under way has more failures than its policy allows.
    fn has_failed(&self, seen: &Seen) -> bool {
        let policy = seen.policy();
        let failed = self
            .turns
            .values()
            .filter(|it| self.lives[*it][1].is_some());
        let [failed, slots] =
            [failed.count(), seen.slots.len()].map(|it| f32::from(u8::try_from(it).unwrap()));
        policy.failure_action() != FailureAction::Continue
            && failed > policy.max_failure_ratio * slots
    }

    fn has_run(&self, task: &str, period: Duration, now: SystemTime) -> bool {
        let [began, failed] = self.lives[task];
        began.is_some_and(|began| began + period <= failed.unwrap_or(now))
    }

    /// Returns the number of slots that have run the current release for the monitor period.
    fn slots_that_ran(&self, seen: &Seen) -> usize {
        let monitor = seconds(seen.spec().update.unwrap().monitor);
        let ran = |it: &Arc<Task>| {
            runs(it) && of(it) == seen.release && self.has_run(&it.id, monitor, seen.now)
        };
        seen.slots.values().filter(|it| it.iter().any(ran)).count()
    }

    fn has_attempts(&self, slot: &Slot) -> bool {
        let policy = self.seen.spec().task.as_ref().unwrap().restart.unwrap();
        let failures = self.failures.get(slot).copied().unwrap_or(0);
        failures == 0
            || policy.condition() != RestartCondition::None
                && !(1..failures).contains(&policy.max_attempts)
    }
}
