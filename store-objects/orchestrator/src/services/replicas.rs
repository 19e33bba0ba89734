//! How many slots a service has.

use std::collections::BTreeMap;

use store_core::Read as _;
use store_objects::Id;
use store_objects::placement::spread_labels;
use store_objects::wire::service_spec::Mode;
use store_objects::wire::{Node, ReplicatedJob, Task};

use super::slot::{Content, Slot};
use super::target::{Health, Target};
use crate::slot_key::SlotKey;
use crate::tasks::{has_ended, is_wanted};

/// Maximum number of tasks of a replicated service or job. Each takes about a kilobyte in memory and in the log.
pub const TASKS_PER_SERVICE_MAX: u64 = 100_000;

pub(super) type Slots<'a> = BTreeMap<SlotKey, Slot<'a>>;

/// Returns the largest number of tasks that the mode asks for, now or over time.
pub(super) fn tasks_wanted(mode: &Mode) -> u64 {
    match mode {
        Mode::Replicated(replicated) => replicated.replicas,
        Mode::ReplicatedJob(job) => job.max_concurrent.max(job.total_completions),
        Mode::Global(_) | Mode::GlobalJob(_) => 0,
    }
}

/// Adds or removes slots until a replicated service has as many as it should, or the maximum.
pub(super) fn scale<'a>(target: &Target<'a>, slots: &mut Slots<'a>, replicas: u64) {
    let replicas = replicas.min(TASKS_PER_SERVICE_MAX);
    let is_used = |slot: &&Slot<'_>| !matches!(slot.content, Content::Empty);
    let used = slots.values().filter(is_used).count() as u64;
    if used <= replicas {
        add(target, slots, 1, replicas - used);
        return;
    }
    let keep = usize::try_from(replicas).unwrap_or(usize::MAX);
    for key in by_value(target, slots).split_off(keep) {
        if let Some(slot) = slots.get_mut(&key) {
            slot.remove();
            slot.content = Content::Empty;
        }
    }
}

/// Fills as many slots of a job as may run at the same time. A job has no more than the maximum of tasks.
///
/// Slots that were given up count as neither active nor complete. They are not replaced by others, or a job that always fails would
/// run forever.
pub(super) fn fill_job<'a>(target: &Target<'a>, slots: &mut Slots<'a>, job: ReplicatedJob) {
    let count = |select: fn(&Content<'_>) -> bool| {
        slots.values().filter(|slot| select(&slot.content)).count() as u64
    };
    let active = count(|content| matches!(content, Content::Current(_) | Content::New));
    let done = count(|content| matches!(content, Content::Complete | Content::Resting));
    let free = job.max_concurrent.saturating_sub(active);
    let remaining = job
        .total_completions
        .min(TASKS_PER_SERVICE_MAX)
        .saturating_sub(done + active);
    add(target, slots, 0, free.min(remaining));
}

/// Creates tasks in the lowest free slots from `first` on.
fn add<'a>(target: &Target<'a>, slots: &mut Slots<'a>, first: u64, mut missing: u64) {
    let mut number = first;
    while missing > 0 {
        let key = SlotKey::Number(number);
        let slot = slots
            .entry(key.clone())
            .or_insert_with(|| Slot::assess(target, &key, Vec::new()));
        if matches!(slot.content, Content::Empty) {
            slot.replace(target, &key);
            missing -= 1;
        }
        number += 1;
    }
}

/// Returns the slots in use, those to keep first. Any number of slots from the start is as evenly spread as these slots allow.
///
/// The nodes take turns: one task of each node, then the second tasks, and so on. Then the groups of each spread preference take turns
/// in the same way, the most important preference last. Within a turn, running tasks come first. Slots without a task that can stay on its
/// node come last.
fn by_value(target: &Target<'_>, slots: &Slots<'_>) -> Vec<SlotKey> {
    let labels = target
        .spec
        .task
        .as_deref()
        .map(spread_labels)
        .unwrap_or_default();
    let stays = |task: &&&Task| {
        is_wanted(task)
            && !has_ended(task)
            && target.health(task) == Health::Fine
            && !target.is_surplus(task)
    };
    let (mut placed, mut others) = (Vec::new(), Vec::new());
    for (key, slot) in slots {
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
