//! How far a rolling update has come. A step of the update notes the slots that have changed, and reads its decisions from here.

use std::collections::{BTreeMap, BTreeSet};
use std::time::SystemTime;

use store_objects::wire::Task;

use super::slot::{Content, Slot};
use super::target::{Room, Target};
use crate::ordered::Ordered;
use crate::slot_key::SlotKey;
use crate::tasks::{COMPLETE, PENDING, RUNNING, created, is_refused, is_wanted, observed};

/// The progress of a service's update, summed over its slots.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Progress {
    /// The number of slots that a global update has recorded.
    recorded: Option<usize>,
    used: BTreeSet<SlotKey>,
    /// Those of them whose failures count.
    judged: BTreeSet<SlotKey>,
    /// The judged slots that have a [`Pace`] other than `Done`.
    unsettled: BTreeSet<SlotKey>,
    busy: BTreeSet<SlotKey>,
    stranded: BTreeSet<SlotKey>,
    /// The judged slots that have run the release, have failed, or have a node for it.
    tried: BTreeSet<SlotKey>,
    passed: BTreeSet<SlotKey>,
    /// The judged slots without a verdict whose node takes no tasks for now.
    awaited: BTreeSet<SlotKey>,
    /// Like `tried`, `unsettled`, `passed` and `failed`, for the slots outside the update. They matter only if it
    /// [needs stand-ins](Self::needs_stand_ins).
    tried_outside: BTreeSet<SlotKey>,
    unsettled_outside: BTreeSet<SlotKey>,
    passed_outside: BTreeSet<SlotKey>,
    failed_outside: BTreeMap<SlotKey, String>,
    /// The slots in which no task with the current spec runs or has exited with 0, apart from the excused slots.
    lacking: BTreeSet<SlotKey>,
    /// The task that has failed each slot, with its reason: in this update, and for good before it was resumed.
    failed: [BTreeMap<SlotKey, String>; 2],
    /// In the order of their replacement: slots without a placed task come first, then those in which nothing runs, and then those whose
    /// successor already runs, because their turn only frees room.
    outdated: Ordered<SlotKey, (bool, bool, bool)>,
    /// The slots that have waited longest for room, by the creation of their task.
    excused: Ordered<SlotKey, SystemTime>,
    /// The other slots that wait for room.
    unexcused: Ordered<SlotKey, SystemTime>,
}

/// What a slot is to an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Part {
    /// It takes its turn, and its failure counts.
    Judged,
    /// It gets the current spec at once, and counts only while no judged slot can judge the release.
    Outside,
}

/// What the tasks of a slot say about the release.
pub(super) struct Outcome {
    pub(super) has_passed: bool,
    /// As in [`Progress::failed`].
    pub(super) failures: [Option<String>; 2],
}

/// Whether a slot holds up the update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pace {
    /// It counts against the parallelism: its task does not run yet, or the delay after its start or failure has not passed.
    Busy,
    /// Like `Busy`, and its task is overdue only because a node is missing.
    Stranded,
    /// Its task has not run for long enough to end the update.
    Monitored,
    Done,
}

impl Progress {
    pub(super) fn new(recorded: Option<usize>) -> Self {
        Self {
            recorded,
            ..Self::default()
        }
    }

    pub(super) fn used(&self) -> usize {
        self.used.len()
    }

    pub(super) fn busy(&self) -> usize {
        self.busy.len()
    }

    pub(super) fn lacking(&self) -> usize {
        self.lacking.len()
    }

    /// Returns the number of failed slots, and an example. Earlier failures count only at the end, so that they hold up no other slot.
    pub(super) fn failures(&self) -> Option<(usize, &String)> {
        let counted = &self.failed[..=usize::from(self.is_complete())];
        let example = counted.iter().find_map(|failed| failed.values().next())?;
        Some((counted.iter().map(BTreeMap::len).sum(), example))
    }

    /// Returns an example of the failures, if they exceed a ratio of the slots.
    pub(super) fn excess(&self, ratio: f32) -> Option<&String> {
        let float = |count: usize| f64::from(u32::try_from(count).unwrap_or(u32::MAX));
        let exceeds = |failures, slots| float(failures) > f64::from(ratio) * float(slots);
        let slots = self.recorded.unwrap_or(self.judged.len());
        if let Some((_, example)) = self.failures().filter(|(count, _)| exceeds(*count, slots)) {
            return Some(example);
        }
        // The stand-ins take the place of the recorded slots that have no verdict.
        let failed = self.failed[0].len();
        let (failures, slots) = (
            failed + self.failed_outside.len(),
            failed + self.tried_outside.len(),
        );
        let example = self.failed_outside.values().next();
        example.filter(|_| self.awaits_stand_in() && exceeds(failures, slots))
    }

    pub(super) fn next_outdated(&self) -> Option<SlotKey> {
        self.outdated.first().map(|(_, key)| key.clone())
    }

    pub(super) fn is_complete(&self) -> bool {
        self.is_settled() && (self.unsettled_outside.is_empty() || !self.awaits_stand_in())
    }

    /// Whether some slot can say something about the release.
    pub(super) fn is_tried(&self) -> bool {
        !self.tried.is_empty() || (self.needs_stand_ins() && !self.tried_outside.is_empty())
    }

    /// Whether only an absent node can still show that the release works.
    pub(super) fn awaits_node(&self) -> bool {
        self.is_complete() && self.awaits_stand_in() && !self.awaited.is_empty()
    }

    /// Whether nothing is under way in the judged slots.
    fn is_settled(&self) -> bool {
        self.unsettled.is_empty() && self.outdated.first().is_none()
    }

    /// Whether no recorded slot has passed, and none can judge the release now. If all of them have failed, they have judged it.
    fn needs_stand_ins(&self) -> bool {
        let lacks_verdict = |recorded: usize| self.failed[0].len() < recorded.max(1);
        self.recorded.is_some_and(lacks_verdict) && self.passed.is_empty() && self.is_settled()
    }

    /// Whether the slots outside the update judge the release. The first pass among them ends that.
    fn awaits_stand_in(&self) -> bool {
        self.needs_stand_ins() && self.passed_outside.is_empty()
    }

    pub(super) const fn stranded(&self) -> &BTreeSet<SlotKey> {
        &self.stranded
    }

    pub(super) fn is_excused(&self, key: &SlotKey) -> bool {
        self.excused.priority(key).is_some()
    }

    pub(super) fn note(
        &mut self,
        target: &Target<'_>,
        (key, slot): (&SlotKey, &Slot<'_>),
        part: Part,
        pace: Pace,
        outcome: Outcome,
    ) {
        let is_judged = part == Part::Judged;
        let has_failed = outcome.failures.iter().any(Option::is_some);
        let [failure, earlier] = outcome.failures;
        let [failed, failed_earlier] = &mut self.failed;
        for (failed, failure) in [
            (
                &mut self.failed_outside,
                failure.clone().filter(|_| !is_judged),
            ),
            (failed, failure.filter(|_| is_judged)),
            (failed_earlier, earlier.filter(|_| is_judged)),
        ] {
            match failure {
                Some(failure) => failed.insert(key.clone(), failure),
                None => failed.remove(key),
            };
        }
        let is_used = !matches!(slot.content, Content::Empty);
        let has_spec = slot.tasks.iter().any(|task| {
            let runs = observed(task) == RUNNING && is_wanted(task);
            (runs || observed(task) == COMPLETE) && !target.is_outdated(task)
        });
        let is_lacking = is_used && !has_spec && !self.is_excused(key);
        let waits = waiting(target, slot).is_some_and(|task| observed(task) == PENDING);
        let has_node = !waits && target.room(key) == Room::Open;
        // A node that has passed may have left since. A replica would then need another node.
        let has_passed_here = outcome.has_passed && matches!(key, SlotKey::Node(_));
        let is_tried = has_passed_here || has_failed || (is_used && (has_spec || has_node));
        let is_awaited =
            is_judged && !outcome.has_passed && !has_failed && target.is_away(key, &slot.tasks);
        for (set, is_member) in [
            (&mut self.used, is_used),
            (&mut self.lacking, is_lacking),
            (&mut self.judged, is_judged && is_used),
            (&mut self.tried, is_judged && is_tried),
            (&mut self.passed, is_judged && outcome.has_passed),
            (&mut self.passed_outside, !is_judged && outcome.has_passed),
            (&mut self.awaited, is_awaited),
            (&mut self.stranded, is_judged && pace == Pace::Stranded),
            (&mut self.unsettled, is_judged && pace != Pace::Done),
            (
                &mut self.busy,
                is_judged && matches!(pace, Pace::Busy | Pace::Stranded),
            ),
            (
                &mut self.tried_outside,
                !is_judged && (has_failed || (is_tried && pace != Pace::Stranded)),
            ),
            (
                &mut self.unsettled_outside,
                !is_judged && matches!(pace, Pace::Busy | Pace::Monitored),
            ),
        ] {
            if is_member {
                set.insert(key.clone());
            } else {
                set.remove(key);
            }
        }
        let is_outdated = is_judged && matches!(slot.content, Content::Outdated);
        let turn = is_outdated.then(|| {
            (
                slot.is_placed(target),
                slot.is_running(),
                slot.successor(target).is_none(),
            )
        });
        self.outdated.set(key, turn);
    }

    /// Notes whether a slot waits for room. Call [`excuse`](Self::excuse) afterwards.
    pub(super) fn note_wait(&mut self, target: &Target<'_>, key: &SlotKey, slot: &Slot<'_>) {
        let since = waiting(target, slot).map(created);
        if self.is_excused(key) {
            self.excused.set(key, since);
        } else {
            self.unexcused.set(key, since);
        }
    }

    /// Excuses the `count` slots that have waited longest for room. Returns the slots that have gained or lost their excuse.
    ///
    /// `count` must never fall.
    pub(super) fn excuse(&mut self, count: usize) -> Vec<SlotKey> {
        let mut moved = Vec::new();
        while let Some(next) = self.unexcused.first().cloned() {
            if self.excused.len() >= count {
                let Some((since, key)) = self.excused.last().filter(|it| **it > next).cloned()
                else {
                    break;
                };
                self.excused.set(&key, None);
                self.unexcused.set(&key, Some(since));
                moved.push(key);
            }
            let (since, key) = next;
            self.unexcused.set(&key, None);
            self.excused.set(&key, Some(since));
            moved.push(key);
        }
        moved
    }
}

/// Returns the task of a slot that waits for room.
fn waiting<'a>(target: &Target<'_>, slot: &Slot<'a>) -> Option<&'a Task> {
    match slot.content {
        Content::Current(task) if is_refused(task) && !slot.is_placed(target) => Some(task),
        _ => None,
    }
}
