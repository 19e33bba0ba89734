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
    watches: Vec<Subscription<Runner>>,
    /// The member's version after each step. Transactions that commit together are within one step.
    steps: Vec<Version>,
}

impl Stalled {
    pub(crate) fn add(&mut self, store: &SimStore, scope: Scope, capacity: Option<usize>) {
        if store.stats().quota.is_some() {
            let small = |capacity| watch_of(scope).with_capacity(capacity).limited_in_bytes();
            let watch = capacity.map_or_else(|| watch_of(scope), small);
            // An installed state would end it like a lost buffer.
            self.watches.push(store.watch(watch.with_merged_batches()));
        }
    }

    pub(crate) fn note_step(&mut self, version: Version) {
        self.steps.push(version);
    }

    /// Reads all watches, and checks what they have kept, and why they have lost a buffer.
    pub(crate) fn read(&mut self, history: &History, report: &Report) {
        let now = self.steps.last().copied().unwrap_or_default();
        let written_after = |version: Version| {
            let later = version.get() + 1..=now.get();
            let later = later.filter_map(|version| history.at(Version::new(version)));
            // A deleted object counts twice.
            later.map(|past| 2 * bytes(&past.events)).sum::<usize>()
        };
        let mut unread = BTreeMap::new();
        let mut of_lagged = BTreeMap::new();
        let mut losers = Vec::new();
        self.watches.retain_mut(|watch| {
            let mut buffer = BTreeMap::new();
            let end = loop {
                match watch.try_recv() {
                    Ok(batch) => _ = buffer.insert(batch.version(), bytes(batch.events())),
                    Err(end) => break end,
                }
            };
            add_largest(&mut unread, &buffer);
            if let NoBatch::Ended(WatchEnd::Lagged { resume_from }) = end {
                add_largest(&mut of_lagged, &buffer);
                losers.extend(buffer.is_empty().then_some(resume_from));
            }
            end == NoBatch::Empty
        });
        // The limit needs a buffer only if the transactions since the oldest unread one exceed it.
        let before_unread = unread.keys().map(|it| Version::new(it.get() - 1));
        let oldest = before_unread.chain(losers.iter().copied()).min();
        let written = oldest.map_or(0, written_after);
        if !losers.is_empty() && written < UNREAD_BYTES_MAX / 8 * 7 {
            report.note(format!("a watcher has lost its buffer for {written} bytes"));
        }
        let kept: usize = of_lagged.values().sum();
        if kept > UNREAD_BYTES_MAX {
            report.note(format!("lagged watchers have kept {kept} bytes"));
        }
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

/// Adds the transactions of a buffer. One that several buffers have counts with the largest part of it.
fn add_largest(all: &mut BTreeMap<Version, usize>, buffer: &BTreeMap<Version, usize>) {
    for (version, bytes) in buffer {
        let size = all.entry(*version).or_insert(0);
        *size = (*bytes).max(*size);
    }
}

/// Returns the size of the old and the new objects.
fn bytes(events: &[Event]) -> usize {
    let objects = events.iter().flat_map(|it| [Some(it.object()), it.old()]);
    let creations = objects.flatten().cloned().map(Event::Created);
    creations.map(|it| it.encoded_len()).sum()
}
