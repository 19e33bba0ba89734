//! Records the slots of a global update when it begins: the nodes that take tasks, and hold one from before it.
//!
//! Each such node gets an [`UpdateNote`] on one task, which the reaper keeps until the update ends. The notes may need many transactions,
//! so the last one completes the record. No slot takes its turn before that, and no leader chooses again afterwards.

use std::time::SystemTime;

use store_objects::wire::Task;

use super::slot::Slot;
use super::slots::Slots;
use super::target::{Room, Target};
use crate::plan::{Grant, Plan};
use crate::slot_key::SlotKey;
use crate::tasks::{created, ended_by_itself, is_wanted};
use crate::update_note::{Role, UpdateNote};

/// Returns the number of recorded slots, or `None` if the record is incomplete. `slots` must have all.
pub(super) fn count(slots: &Slots<'_>, started_at: SystemTime) -> Option<usize> {
    let mut tasks = slots
        .assessed
        .values()
        .flat_map(|slot| &slot.tasks)
        .peekable();
    // A service without tasks has nothing to record.
    if tasks.peek().is_none() {
        return Some(0);
    }
    tasks.find_map(|task| UpdateNote::of(task, started_at)?.slots)
}

/// Plans the notes. `slots` must have all, and `lacks_room` says whether a slot's old task waits for room.
pub(super) fn write(
    slots: &Slots<'_>,
    started_at: SystemTime,
    lacks_room: impl Fn(&Slot<'_>) -> bool,
    plan: &mut Plan,
) {
    let target = slots.target;
    // A release before 0.2.14 records nothing. If it has already created tasks, any node may have been a slot of its update, or not.
    let mut tasks = slots.assessed.values().flat_map(|slot| &slot.tasks);
    let is_inherited =
        target.update_start().is_some() && tasks.any(|task| !is_earlier(target, task, started_at));
    let mut notes = Vec::new();
    let mut others = Vec::new();
    for (key, slot) in &slots.assessed {
        // An earlier leader may have written a part of the record.
        let written =
            UpdateNote::find(&slot.tasks, started_at).filter(|(_, it)| it.role != Role::Outside);
        let Some(task) = slot.holder() else { continue };
        match written {
            Some((task, note)) => notes.push((task, note.role)),
            None if !awaits_turn(target, (key, slot), started_at) => others.push(task),
            None if is_inherited => notes.push((task, Role::Inherited)),
            None if lacks_room(slot) => notes.push((task, Role::Unplaced)),
            None => notes.push((task, Role::Judged)),
        }
    }
    let count = notes.len() + if is_inherited { others.len() } else { 0 };
    if notes.is_empty() {
        notes.extend(others.first().map(|task| (*task, Role::Outside)));
    }
    for (index, (task, role)) in notes.iter().enumerate() {
        let note = UpdateNote {
            started_at,
            role: *role,
            slots: (index + 1 == notes.len()).then_some(count),
        };
        let task = task.id.clone();
        plan.grants.push(Grant::UpdateNote { task, note });
    }
}

/// Whether the node takes tasks, and a task from before the update is still to run there, or was the last and has ended by itself.
fn awaits_turn(
    target: &Target<'_>,
    (key, slot): (&SlotKey, &Slot<'_>),
    started_at: SystemTime,
) -> bool {
    let wanted = slot.tasks.iter().filter(|task| is_wanted(task));
    let ended = slot.tasks.last().filter(|task| ended_by_itself(task));
    target.room(key) == Room::Open
        && wanted
            .chain(ended)
            .any(|task| is_earlier(target, task, started_at))
}

fn is_earlier(target: &Target<'_>, task: &Task, started_at: SystemTime) -> bool {
    // The clock may stand still in a program's tests.
    created(task) < started_at || target.is_outdated(task)
}
