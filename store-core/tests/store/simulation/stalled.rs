//! Watchers that stall on a member with a quota, and what they keep.

use std::collections::BTreeMap;

use proposer::Version;
use store_core::{Event, NoBatch, Schema as _, Subscription, WatchEnd};

use crate::simulation::history::History;
use crate::simulation::member_store::SimStore;
use crate::simulation::report::Report;
use crate::simulation::state::Scope;
use crate::simulation::watcher::watch_of;
use crate::support::Runner;

/// About three transactions.
pub(crate) const UNREAD_BYTES_MAX: usize = 1_500;

/// The stalled watchers of one member, since it last started or was without a quota.
#[derive(Default)]
pub(crate) struct Stalled {
    /// Each watch, and its capacity if that is small.
    watches: Vec<(Subscription<Runner>, Option<usize>)>,
    /// The member's version after each step. Transactions that commit together are within one step.
    steps: Vec<Version>,
}

impl Stalled {
    pub(crate) fn add(&mut self, store: &SimStore, scope: Scope, capacity: Option<usize>) {
        if store.stats().quota.is_some() {
            let small = |capacity| watch_of(scope).with_capacity(capacity).limited_in_bytes();
            let watch = capacity.map_or_else(|| watch_of(scope), small);
            self.watches.push((store.watch(watch), capacity));
        }
    }

    pub(crate) fn note_step(&mut self, version: Version) {
        self.steps.push(version);
    }

    /// Reads all watches, and checks what they have kept, and why they have lagged.
    pub(crate) fn read(&mut self, history: &History, report: &Report) {
        let (mut unread, now) = (BTreeMap::new(), self.steps.last().copied());
        self.watches.retain_mut(|(watch, capacity)| {
            let mut buffered = 0;
            let end = loop {
                match watch.try_recv() {
                    Ok(batch) => {
                        let size = unread.entry(batch.version()).or_insert(0);
                        buffered += 1;
                        *size = bytes(batch.events()).max(*size);
                    }
                    Err(end) => break end,
                }
            };
            if let NoBatch::Ended(WatchEnd::Lagged { resume_from }) = end {
                let missed = resume_from.get() + 1..=now.unwrap_or_default().get();
                let missed = missed.filter_map(|version| history.at(Version::new(version)));
                let was_full = capacity.is_some_and(|capacity| missed.clone().count() > capacity);
                // A deleted object counts twice.
                let missed: usize = missed.map(|past| 2 * bytes(&past.events)).sum();
                if missed < UNREAD_BYTES_MAX / 8 * 7 && !was_full {
                    report.note(format!("a watcher lags, only {missed} bytes behind"));
                }
                if buffered > 0 {
                    report.note(format!("a lagged watcher has kept {buffered} batches"));
                }
            }
            end == NoBatch::Empty
        });
        let mut steps = BTreeMap::new();
        for (version, bytes) in unread {
            let step = self.steps.partition_point(|end| *end < version);
            *steps.entry(step).or_insert(0) += bytes;
        }
        let kept = steps.values().sum::<usize>() - steps.values().max().unwrap_or(&0);
        if kept > UNREAD_BYTES_MAX {
            report.note(format!("stalled watchers have kept {kept} bytes"));
        }
    }
}

/// Returns the size of the old and the new objects.
fn bytes(events: &[Event<Runner>]) -> usize {
    let objects = events.iter().flat_map(|it| [Some(it.object()), it.old()]);
    let creations = objects.flatten().cloned().map(Event::Created);
    creations.map(|it| Runner::encoded_change_len(&it)).sum()
}
