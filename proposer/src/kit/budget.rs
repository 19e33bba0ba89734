//! How much disk space a log may use for a state of a given size. All durable logs follow the same rules.
//!
//! A save that these rules ask for writes at most twice as much as the log has grown or the state has shrunk since the last one. Only
//! a lower limit in the options, a lack of free space, or a lull makes saves more frequent. `proposer-journal` adds the limits up.

use std::time::{Duration, Instant};

use crate::compaction_limit::CompactionLimit;

/// The least adaptive limit in bytes: a segment of `SwarmKit`'s log.
const ADAPTIVE_BYTES: u64 = 64_000_000;
/// The least adaptive limit in entries (`SwarmKit`: 10 000). A start replays as many entries in less than a second.
const ADAPTIVE_ENTRIES: u64 = 100_000;
/// A grown limit allows one entry for this many bytes. Smaller entries would take too long to replay for their size.
const BYTES_PER_ENTRY: u64 = 256;
/// Maximum size of the log between two checkpoints, as a multiple of the size of the state.
const LOG_PER_STATE: u64 = 4;
/// The log may always grow to this size in bytes. A fast writer fills it in a third of a second.
const LOG_BYTES_MIN: u64 = 16 << 20;
/// Bytes of log before the checkpoint that may always stay, for each entry that the options ask to keep. Most entries are smaller.
const BYTES_PER_KEPT_ENTRY: u64 = 8 << 10;
/// The least room for that part of the log. A file is never smaller than half of it, because of the zeros after its last record.
const KEPT_BYTES_MIN: u64 = 128 << 10;

/// A lull is a time of this length in which the log grows by less than [`LULL_BYTES`]. That allows for heartbeats.
const LULL: Duration = Duration::from_secs(2);
const LULL_BYTES: u64 = 256 << 10;
/// No early save replaces less log than this, which a start replays in a twentieth of a second.
const EARLY_BYTES_MIN: u64 = 8 << 20;

/// The limits of a log, which follow the size of its state.
///
/// After each group of transactions, [`observe`](Self::observe) the state, and ask whether a [save is due](Self::is_save_due). Call
/// [`begin_save`](Self::begin_save) when one begins.
#[derive(Clone, Copy, Debug)]
pub struct DiskBudget {
    bytes_limit: CompactionLimit,
    entries_kept: u64,
    /// The size that a state saved now would have.
    state_bytes: u64,
    /// The size of the newest checkpoint.
    saved_bytes: u64,
    /// The greatest `state_bytes` since the last save began. Without it, a replica that underestimates its size would be saved forever.
    peak_bytes: u64,
    /// `state_bytes` when the last save began.
    base_bytes: u64,
    /// The free space of the disk.
    free_bytes: u64,
    /// Since when the log has hardly grown, and its size after the checkpoint at that time.
    quiet: Option<(Instant, u64)>,
}

impl DiskBudget {
    /// Returns the budget of an empty state. `bytes_limit` is for the log after the checkpoint, and `entries_kept` is the number of entries
    /// to keep before it.
    #[must_use]
    pub const fn new(bytes_limit: CompactionLimit, entries_kept: u64) -> Self {
        Self {
            bytes_limit,
            entries_kept,
            state_bytes: 0,
            saved_bytes: 0,
            // Nothing is known about the time before the start.
            peak_bytes: u64::MAX,
            base_bytes: 0,
            free_bytes: u64::MAX,
            quiet: None,
        }
    }

    /// Records the [size of the replica's state](crate::Replica::state_bytes), and that of the newest checkpoint.
    pub fn observe(&mut self, state_bytes: Option<u64>, saved_bytes: u64) {
        self.state_bytes = state_bytes.unwrap_or(saved_bytes);
        self.saved_bytes = saved_bytes;
        self.peak_bytes = self.peak_bytes.max(self.state_bytes);
    }

    /// Records the free space of the disk.
    pub const fn observe_disk(&mut self, free_bytes: u64) {
        self.free_bytes = free_bytes;
    }

    /// Records that a save begins. It may include up to `unapplied_bytes` of the log that the observed size does not.
    pub const fn begin_save(&mut self, unapplied_bytes: u64) {
        self.peak_bytes = self.state_bytes.saturating_add(unapplied_bytes);
        self.base_bytes = self.state_bytes;
    }

    /// Whether to save the state again, given the size of the log after the checkpoint, and a limit for its entries.
    #[must_use]
    pub fn is_save_due(&self, entries: u64, bytes: u64, entries_limit: CompactionLimit) -> bool {
        entries >= self.unsaved_entries_max(entries_limit)
            || self.is_log_long(bytes)
            || self.has_state_shrunk()
    }

    /// Whether to use a lull for a save, which shortens the next start. Call it at intervals, with the size of the log after the checkpoint.
    ///
    /// That log must have an eighth of the state's size. A fixed limit turns such saves off.
    pub fn is_save_due_in_lull(&mut self, unsaved_bytes: u64, now: Instant) -> bool {
        self.quiet
            .take_if(|(_, bytes)| bytes.abs_diff(unsaved_bytes) >= LULL_BYTES);
        let (since, _) = *self.quiet.get_or_insert((now, unsaved_bytes));
        now >= since + LULL && self.is_worth_saving(unsaved_bytes, self.state_bytes / 8)
    }

    /// Whether a save before the log closes takes less time than it spares the next start. A fixed limit turns such saves off.
    #[must_use]
    pub fn is_save_due_at_close(&self, unsaved_bytes: u64) -> bool {
        self.is_worth_saving(unsaved_bytes, self.state_bytes / 2)
    }

    fn is_worth_saving(&self, unsaved_bytes: u64, bytes_min: u64) -> bool {
        self.bytes_limit == CompactionLimit::Adaptive
            && unsaved_bytes >= bytes_min.max(EARLY_BYTES_MIN)
    }

    /// Whether the log after the checkpoint has grown enough to save the state again.
    #[must_use]
    pub fn is_log_long(&self, unsaved_bytes: u64) -> bool {
        unsaved_bytes >= self.unsaved_bytes_max()
    }

    /// Returns the number of entries after which to save the state again, given that option of a journal.
    fn unsaved_entries_max(&self, entries_limit: CompactionLimit) -> u64 {
        let adapted = ADAPTIVE_ENTRIES.max(self.grown_bytes() / BYTES_PER_ENTRY);
        entries_limit.or(adapted).max(1)
    }

    /// Whether the state has shrunk enough to save it again: by a third, and by an eighth of the shortest log between two saves.
    #[must_use]
    pub fn has_state_shrunk(&self) -> bool {
        let freed = self.saved_bytes.min(self.peak_bytes);
        let freed = freed.saturating_sub(self.state_bytes);
        freed > self.state_bytes / 2
            && freed > self.bytes_limit.or(ADAPTIVE_BYTES).min(LOG_BYTES_MIN) / 8
    }

    /// Returns the maximum size of all log files together. Beyond it, the oldest files go, even if they have entries to keep.
    #[must_use]
    pub fn log_bytes_max(&self) -> u64 {
        self.unsaved_bytes_max()
            .saturating_add(self.kept_bytes_max())
    }

    /// Returns a size of log files at which removing the oldest one leaves at least half of the room for kept entries in use.
    #[must_use]
    pub fn file_bytes_max(&self) -> u64 {
        self.kept_bytes_max() / 2
    }

    fn unsaved_bytes_max(&self) -> u64 {
        let in_relation = self.state_bytes.saturating_mul(LOG_PER_STATE);
        let limit = self.bytes_limit.or(ADAPTIVE_BYTES.max(self.grown_bytes()));
        limit.clamp(1, in_relation.max(LOG_BYTES_MIN))
    }

    /// Returns the size to which the default limits let the log of a large state grow.
    fn grown_bytes(&self) -> u64 {
        // A start takes several times as long to replay a creation as to load the object. So do not wait longer once the state has doubled.
        if self.state_bytes / 2 >= self.base_bytes.max(self.saved_bytes) {
            return 0;
        }
        // The disk counts as nearly full with less than twice the log free. That must not happen while it holds the next checkpoint.
        let room = self.free_bytes.saturating_sub(self.state_bytes) / 4;
        // Less would write more for each transaction, and more would make a start longer.
        room.min(self.state_bytes / 8 * 7)
    }

    /// A reader that needs more of the log than the size of the state is served faster with the state.
    fn kept_bytes_max(&self) -> u64 {
        let asked = self.entries_kept.saturating_mul(BYTES_PER_KEPT_ENTRY);
        asked.max(self.state_bytes).max(KEPT_BYTES_MIN)
    }
}

#[cfg(test)]
mod tests {
    use super::CompactionLimit::{Adaptive, Fixed};
    use super::*;
    use crate::testing::Random;

    const MIB: u64 = 1 << 20;

    fn budget(state_bytes: u64, saved_bytes: u64) -> DiskBudget {
        let mut budget = DiskBudget::new(Adaptive, 1_000);
        budget.observe(Some(state_bytes), saved_bytes);
        budget
    }

    /// A state of thirty small services had up to 128 MB of log.
    #[test]
    fn a_small_state_has_a_short_log() {
        for (state, log) in [(0, 16 * MIB), (10 * MIB, 40 * MIB), (80 * MIB, 70 * MIB)] {
            assert_eq!(budget(state, state).unsaved_bytes_max(), log);
        }
        assert_eq!(DiskBudget::new(Fixed(0), 0).unsaved_bytes_max(), 1);
        assert_eq!(DiskBudget::new(Fixed(5), 0).unsaved_bytes_max(), 5);
    }

    /// The defaults saved a state of any size after 64 MB or 100 000 entries.
    #[test]
    fn an_update_costs_the_same_saved_bytes_at_any_size() {
        const OBJECT: u64 = 240;
        const RECORD: u64 = 290;
        for objects in [200_000, 2_000_000, 10_000_000, 1_000_000_000] {
            let budget = budget(objects * OBJECT, objects * OBJECT);
            let entries = budget.unsaved_entries_max(Adaptive);
            let updates = entries.min(budget.unsaved_bytes_max() / RECORD);
            assert!(objects * OBJECT / updates <= 340, "{objects}");
            assert!(updates < objects, "a start replays less than it loads");
        }
    }

    #[test]
    fn only_a_lull_after_a_long_log_brings_a_save_forward() {
        // Returns the first tenth of a second at which a save is due.
        let first = |mut budget: DiskBudget, unsaved: u64, each_tenth: u64| {
            let start = Instant::now();
            let at = |tenth: u64| start + Duration::from_millis(100 * tenth);
            (0..100).find(|it| budget.is_save_due_in_lull(unsaved + it * each_tenth, at(*it)))
        };
        let large = budget(800 * MIB, 800 * MIB);
        assert_eq!(first(large, 100 * MIB, 0), Some(20));
        assert_eq!(
            first(large, 100 * MIB, 10_000),
            Some(20),
            "heartbeats are no load"
        );
        assert_eq!(first(large, 100 * MIB, 20_000), None);
        assert_eq!(first(large, 99 * MIB, 0), None);
        assert_eq!(first(budget(MIB, MIB), 7 * MIB, 0), None);
        assert_eq!(
            first(DiskBudget::new(Fixed(u64::MAX), 0), 100 * MIB, 0),
            None
        );
        assert!(large.is_save_due_at_close(400 * MIB) && !large.is_save_due_at_close(399 * MIB));
    }

    #[test]
    fn a_limit_that_a_program_has_set_does_not_grow() {
        for limit in [ADAPTIVE_ENTRIES, ADAPTIVE_BYTES, 1 << 32] {
            let mut budget = DiskBudget::new(Fixed(limit), 1_000);
            budget.observe(Some(1 << 40), 1 << 40);
            assert_eq!(budget.unsaved_bytes_max(), limit);
            assert_eq!(budget.unsaved_entries_max(Fixed(limit)), limit);
        }
    }

    #[test]
    fn the_default_limit_leaves_room_for_the_next_save_and_ends_when_the_state_has_doubled() {
        let mut budget = budget(800 * MIB, 401 * MIB);
        for (free, log) in [(3_600, 700 * MIB), (1_200, 100 * MIB), (0, ADAPTIVE_BYTES)] {
            budget.observe_disk(free * MIB);
            assert_eq!(budget.unsaved_bytes_max(), log);
        }
        budget.observe_disk(u64::MAX);
        budget.observe(Some(802 * MIB), 401 * MIB);
        assert_eq!(budget.unsaved_bytes_max(), ADAPTIVE_BYTES);
        // A replica that overestimates its size has not doubled again.
        budget.begin_save(0);
        assert!(!budget.is_log_long(700 * MIB));
    }

    #[test]
    fn the_default_limits_add_up_to_the_documented_bound() {
        for state in [0, MIB, 4 * MIB, 8 * MIB, 16 * MIB, 100 * MIB, 10_000 * MIB] {
            let saved = state + (state / 2).max(2 * MIB);
            assert!(!budget(state, saved).has_state_shrunk());
            assert!(budget(state, saved + 1).has_state_shrunk());
            let reserve = saved + MIB;
            let total = budget(state, saved).log_bytes_max() + saved + reserve;
            assert!(total <= (8 * state + 32 * MIB).min(5 * state + 80 * MIB));
        }
    }

    #[test]
    fn saves_write_at_most_twice_as_much_as_the_transactions() {
        for seed in 0..100 {
            let mut random = Random::new(seed);
            let limit = [Fixed(u64::MAX), Adaptive][usize::from(seed % 2 == 1)];
            let mut budget = DiskBudget::new(limit, 1_000);
            let (mut state, mut saved, mut unsaved) = (0, 0, 0);
            let (mut logged, mut all_saved) = (0, 0);
            for _ in 0..1_000 {
                let scale = 1 << random.below(30);
                let (added, removed) = (random.number() % scale, random.number() % scale);
                state = (state + added).saturating_sub(removed);
                (unsaved, logged) = (unsaved + added, logged + added);
                budget.observe(Some(state), saved);
                if budget.is_log_long(unsaved) || budget.has_state_shrunk() {
                    budget.begin_save(0);
                    (saved, unsaved, all_saved) = (state, 0, all_saved + state);
                }
                assert!(all_saved <= 2 * logged, "seed {seed}");
            }
        }
    }

    #[test]
    fn a_replica_that_underestimates_its_size_is_saved_only_once() {
        let mut budget = budget(MIB, 100 * MIB);
        assert!(budget.has_state_shrunk());
        budget.begin_save(0);
        budget.observe(Some(MIB), 100 * MIB);
        assert!(!budget.has_state_shrunk());
    }
}
