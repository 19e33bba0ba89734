//! Limits the entries that a follower has stored and not applied, for example behind a restore.
//!
//! openraft queues a command for each commit, and answers no heartbeat or vote while that queue is full. So the queue is larger than any
//! backlog. At the limit of the backlog, only appends with entries wait. The leader's writers then wait, too, if they need this member.

use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// The limit of the backlog in bytes. The simulation reaches only a smaller one.
const BYTES_MAX: usize = if cfg!(test) { 4 << 10 } else { 64 << 20 };
/// What an entry counts beside its own size: about the memory of its command.
const ENTRY_BYTES: usize = 256;
/// The capacity of openraft's queue, which takes memory only as it fills: four times the entries of the largest backlog. The rest is for
/// the entries that the leader has in flight.
pub(crate) const COMMANDS_MAX: u64 = 1 << 20;

/// The appends whose entries may not be applied yet.
#[derive(Default)]
pub(super) struct Backlog {
    /// The index of the last entry of each, and what it counts. Oldest first.
    appends: VecDeque<(u64, usize)>,
    bytes: usize,
}

impl Backlog {
    /// Records that the log has taken these entries, in place of any later ones.
    pub(super) fn add(&mut self, entries: RangeInclusive<u64>, bytes: usize) {
        let (first, last) = (*entries.start(), *entries.end());
        while let Some((_, replaced)) = self.appends.pop_back_if(|(end, _)| *end >= first) {
            self.bytes -= replaced;
        }
        let bytes = bytes + entries.count() * ENTRY_BYTES;
        self.appends.push_back((last, bytes));
        self.bytes += bytes;
    }

    /// Whether to take further entries. The oldest append does not count, so writes go on behind a restore of any size.
    pub(super) fn has_room(&mut self, applied: Option<u64>, committed: Option<u64>) -> bool {
        while let Some((_, done)) = self.appends.pop_front_if(|(end, _)| Some(*end) <= applied) {
            self.bytes -= done;
        }
        let oldest = self.appends.front().map_or(0, |(_, bytes)| *bytes);
        // Entries of an earlier term are committed only with a later one.
        applied >= committed || self.bytes - oldest < BYTES_MAX
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unapplied_entries_behind_the_oldest_append_count() {
        let mut backlog = Backlog::default();
        backlog.add(1..=1, 10 * BYTES_MAX);
        assert!(backlog.has_room(Some(0), Some(1)));
        backlog.add(2..=20, 0);
        assert!(!backlog.has_room(Some(0), Some(1)));
        assert!(backlog.has_room(Some(0), Some(0)), "nothing can be applied");
        backlog.add(2..=3, 0);
        assert!(backlog.has_room(Some(0), Some(1)), "they were replaced");
        backlog.add(4..=4, BYTES_MAX);
        assert!(!backlog.has_room(Some(1), Some(4)));
        assert!(backlog.has_room(Some(3), Some(4)));
    }
}
