//! How many slots a service has.

use std::collections::{BTreeMap, BTreeSet};

use store_core::Read as _;
use store_objects::Id;
use store_objects::limits::TASKS_PER_SERVICE_MAX;
use store_objects::placement::spread_labels;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Node, ReplicatedJob, Task};

use super::slot::Content;
use super::slots::Slots;
use super::target::{Health, Target};
use crate::runs::Runs;
use crate::slot_key::SlotKey;
use crate::tasks::{has_ended, is_wanted};

/// Which numbered slots of a service are taken.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Occupancy {
    used: Runs,
    /// The slots of a job whose task runs, or will run.
    active: Runs,
    /// The empty slots whose last task may still run.
    vacating: BTreeSet<u64>,
}

/// Returns the largest number of tasks that the mode asks for, now or over time.
pub(super) fn tasks_wanted(mode: &Mode) -> u64 {
    match mode {
        Mode::Replicated(replicated) => replicated.replicas,
        Mode::ReplicatedJob(job) => job.max_concurrent.max(job.total_completions),
        Mode::Global(_) | Mode::GlobalJob(_) => 0,
    }
}

impl Occupancy {
    /// Notes what the assessed slots contain.
    pub(super) fn note(&mut self, slots: &Slots<'_>) {
        for (key, slot) in &slots.assessed {
            if let SlotKey::Number(number) = *key {
                let is_used = !matches!(slot.content, Content::Empty);
                let is_active = matches!(slot.content, Content::Current(_) | Content::New);
                self.used.set(number.into(), is_used);
                self.active
                    .set(number.into(), is_active && slots.target.is_job());
                if is_used || slot.leaving.is_empty() {
                    self.vacating.remove(&number);
                } else {
                    self.vacating.insert(number);
                }
            }
        }
    }

    /// Whether a replicated service has more slots than it should.
    pub(super) fn exceeds(&self, mode: &Mode) -> bool {
        matches!(mode, Mode::Replicated(_))
            && self.used.len() > tasks_wanted(mode).min(TASKS_PER_SERVICE_MAX)
    }

    /// Adds or removes slots until a replicated service has as many as it should, or the maximum. Removing needs all slots.
    pub(super) fn scale(&self, slots: &mut Slots<'_>, replicas: u64) {
        let replicas = replicas.min(TASKS_PER_SERVICE_MAX);
        if let Some(missing) = replicas.checked_sub(self.used.len()) {
            self.add(slots, 1, missing);
            return;
        }
        let keep = usize::try_from(replicas).unwrap_or(usize::MAX);
        for key in by_value(slots.target, slots).split_off(keep) {
            let slot = slots.get(&key);
            slot.remove();
            slot.content = Content::Empty;
        }
    }

    /// Fills as many slots of a job as may run at the same time. A job has no more than the maximum of tasks.
    ///
    /// Slots that were given up count as neither active nor complete. They are not replaced by others, or a job that always fails would
    /// run forever.
    pub(super) fn fill_job(&self, slots: &mut Slots<'_>, job: ReplicatedJob) {
        let free = job.max_concurrent.saturating_sub(self.active.len());
        let total = job.total_completions.min(TASKS_PER_SERVICE_MAX);
        self.add(slots, 0, free.min(total.saturating_sub(self.used.len())));
    }

    /// Creates tasks in the lowest free slots from `first` on.
    ///
    /// A new task waits for its predecessor, because both may use one volume. The predecessor may be in a higher slot, which stays empty.
    /// For each of those, one slot is filled only later.
    fn add(&self, slots: &mut Slots<'_>, mut first: u128, missing: u64) {
        let target = slots.target;
        let next_free = |_| {
            let number = self.used.next_missing(first);
            first = number + 1;
            u64::try_from(number).expect("few slots are used")
        };
        let mut numbers: Vec<_> = (0..missing).map(next_free).collect();
        let Some(last) = numbers.last() else { return };
        let is_vacating = |number: &&u64| slots.get(&SlotKey::Number(**number)).is_vacating(target);
        let higher = self.vacating.range(last + 1..).filter(is_vacating);
        let postponed = higher.take(numbers.len()).count();
        // A slot with a predecessor of its own waits anyway, so the others are postponed first.
        numbers.sort_by_key(|number| self.vacating.contains(number));
        for &number in &numbers[postponed..] {
            let key = SlotKey::Number(number);
            let slot = slots.get(&key);
            // The snapshot may have a task whose event is still to come.
            if matches!(slot.content, Content::Empty) {
                slot.replace(target, &key);
            }
        }
    }
}

/// Returns the slots in use, those to keep first. Any number of slots from the start is as evenly spread as these slots allow.
///
/// The nodes take turns: one task of each node, then the second tasks, and so on. Then the groups of each spread preference take turns
/// in the same way, the most important preference last. Within a turn, running tasks come first. Slots without a task that can stay on its
/// node come last.
fn by_value(target: &Target<'_>, slots: &Slots<'_>) -> Vec<SlotKey> {
    let labels = target.spec.task.as_deref().map_or_default(spread_labels);
    let stays = |task: &&&Task| {
        is_wanted(task)
            && !has_ended(task)
            && target.health(task) == Health::Fine
            && !target.is_surplus(task)
    };
    let (mut placed, mut others) = (Vec::new(), Vec::new());
    for (key, slot) in &slots.assessed {
        if matches!(slot.content, Content::Empty) {
            continue;
        }
        let is_idle = !slot.is_running();
        let mut staying = slot.tasks.iter().rev().filter(stays);
        match staying.find_map(|task| target.view.get::<Node>(Id::new(&task.node_id))) {
            Some(node) => {
                let groups = labels.iter().map(|label| label.value(node));
                let path: Vec<_> = groups.chain([&*node.id]).collect();
                placed.push((is_idle, path, key));
            }
            None => others.push((is_idle, key)),
        }
    }
    placed.sort_by_key(|(is_idle, ..)| *is_idle);
    for depth in (0..=labels.len()).rev() {
        let mut turns = BTreeMap::new();
        let mut ranked: Vec<_> = placed
            .into_iter()
            .map(|(is_idle, path, key)| {
                let turn = turns.entry(path[..=depth].to_vec()).or_insert(0_usize);
                *turn += 1;
                (*turn, (is_idle, path, key))
            })
            .collect();
        ranked.sort_by_key(|(turn, (is_idle, ..))| (*turn, *is_idle));
        placed = ranked.into_iter().map(|(_, slot)| slot).collect();
    }
    others.sort_by_key(|(is_idle, _)| *is_idle);
    let placed = placed.into_iter().map(|(.., key)| key);
    placed
        .chain(others.into_iter().map(|(_, key)| key))
        .cloned()
        .collect()
}
