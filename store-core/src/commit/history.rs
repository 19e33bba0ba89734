//! The most recent committed transactions, kept in memory for watches that resume.

use std::collections::VecDeque;
use std::sync::Arc;

use proposer::{Epoch, HistoryError, Version};

use crate::commit::options::StoreOptions;
use crate::commit::packed::Packed;
use crate::commit::retired::SmallList;
use crate::engine::read_ahead::{self, Part};
use crate::schema::changes::Changes;
use crate::schema::event::Event;
use crate::schema::tables::Tables;
use crate::wait::position::{Epochs, Position};
use crate::watch::any_watch::BOOKMARKS_EVERY;

/// The changes of a committed transaction, with its position.
pub(crate) type Past = (Position, Arc<[Event]>);

/// Encoded size of the packed transactions that a watch unpacks at once.
const PART_BYTES: usize = 256 << 10;

/// The bounds of [`StoreOptions::HISTORY_BY_STATE`]. The lower one lets the watchers of a small store survive a burst.
const CHANGES_MIN: usize = 10_000;
const CHANGES_MAX: usize = 1 << 16;

/// Large objects stay structs in the newest part of the history only, which is its limit in bytes divided by this.
const UNPACKED_DIVISOR: usize = 8;
/// Objects of this average size are large. The default limits keep as many smaller ones as [`CHANGES_MAX`] allows, and packing those would
/// slow down their writes by a tenth.
const LARGE_OBJECT_BYTES: usize = 1 << 10;

/// The transactions after a position.
pub(crate) enum After {
    /// All of them, up to the newest.
    All(Vec<Past>),
    /// The first ones, because all would be too large.
    Part(Vec<Past>),
    /// The first ones, which are packed.
    First(Vec<(Position, Packed)>),
}

/// Consecutive committed transactions of one epoch, up to the newest.
pub(crate) struct History {
    /// The older transactions. `entries` follow them.
    packed: VecDeque<(Version, Packed)>,
    entries: VecDeque<(Version, Changes)>,
    /// The version before the first entry.
    start: Version,
    epoch: Epoch,
    epochs: Arc<Epochs>,
    changes: usize,
    changes_max: usize,
    is_sized_by_state: bool,
    bytes: usize,
    bytes_max: usize,
    /// The parts of `changes` and `bytes` that are packed.
    packed_changes: usize,
    packed_bytes: usize,
    /// During a replay: the transactions that no longer fit. The threads that decode free them.
    pub(crate) evicted: Option<Vec<Changes>>,
}

impl History {
    pub(crate) fn new(changes_max: usize, bytes_max: usize) -> Self {
        Self {
            packed: VecDeque::new(),
            entries: VecDeque::new(),
            start: Version::ZERO,
            epoch: Epoch::ZERO,
            epochs: Arc::default(),
            changes: 0,
            changes_max,
            is_sized_by_state: changes_max == StoreOptions::HISTORY_BY_STATE,
            bytes: 0,
            bytes_max,
            packed_changes: 0,
            packed_bytes: 0,
            evicted: None,
        }
    }

    /// Clears the history and returns what was in it. The next transaction must follow `version`, which is the first one
    /// of `epoch` if the epoch is new.
    pub(crate) fn begin(&mut self, version: Version, epoch: Epoch) -> SmallList<Changes> {
        let mut forgotten = SmallList::new();
        self.forget(version, epoch, &mut forgotten);
        self.epochs.begin(version, epoch);
        forgotten
    }

    fn forget(&mut self, version: Version, epoch: Epoch, forgotten: &mut SmallList<Changes>) {
        while let Some((_, changes)) = self.entries.pop_front() {
            forgotten.push(changes);
        }
        while let Some((_, packed)) = self.packed.pop_front() {
            forgotten.push(packed.into_objects());
        }
        (self.changes, self.bytes) = (0, 0);
        (self.packed_changes, self.packed_bytes) = (0, 0);
        (self.start, self.epoch) = (version, epoch);
    }

    /// Returns the first version of each epoch.
    pub(crate) const fn epochs(&self) -> &Arc<Epochs> {
        &self.epochs
    }

    /// Adapts the limit to the state that the next transactions lead to.
    pub(crate) fn fit(&mut self, tables: &Tables) {
        if self.is_sized_by_state {
            self.changes_max = tables.objects().clamp(CHANGES_MIN, CHANGES_MAX);
        }
    }

    /// Adds a transaction. Moves the ones that no longer fit, usually one, to `forgotten`.
    pub(crate) fn push(
        &mut self,
        version: Version,
        epoch: Epoch,
        changes: Changes,
        forgotten: &mut SmallList<Changes>,
    ) {
        if epoch != self.epoch || version != self.newest().next() {
            // There is a gap: the previous entries do not lead to this version.
            let before = version.previous().unwrap_or(Version::ZERO);
            self.forget(before, epoch, forgotten);
            self.epochs.begin(version, epoch);
        }
        self.changes += changes.len();
        self.bytes += changes.kept_len();
        self.entries.push_back((version, changes));
        while self.is_too_long() {
            if let Some((version, packed)) = self.packed.pop_front() {
                self.changes -= packed.changes();
                self.bytes -= packed.kept_len;
                self.packed_changes -= packed.changes();
                self.packed_bytes -= packed.kept_len;
                self.start = version;
                forgotten.push(packed.into_objects());
            } else if let Some((version, changes)) = self.entries.pop_front() {
                self.changes -= changes.len();
                self.bytes -= changes.kept_len();
                self.start = version;
                match &mut self.evicted {
                    Some(evicted) => evicted.push(changes),
                    None => forgotten.push(changes),
                }
            } else {
                break;
            }
        }
        if !forgotten.is_empty() {
            read_ahead::of_queue(&self.entries, |(_, changes)| changes, objects_to_drop);
        }
    }

    /// Measures the transactions that were committed before the size of the state was counted. The next one evicts those that do not fit.
    pub(crate) fn measure(&mut self) {
        for (_, changes) in &mut self.entries {
            self.bytes -= changes.kept_len();
            changes.measure_removed();
            self.bytes += changes.kept_len();
        }
    }

    fn is_too_long(&self) -> bool {
        let bookmarks_every = BOOKMARKS_EVERY as usize;
        // An idle watcher must be able to resume from its newest bookmark.
        let changes_max = match self.packed.len() + self.entries.len() {
            transactions if self.is_sized_by_state && transactions <= bookmarks_every => {
                CHANGES_MAX
            }
            _ => self.changes_max,
        };
        // Packing would slow down a replay, and its log still has these transactions.
        let is_replay = self.evicted.is_some();
        self.changes > changes_max
            || self.bytes > self.bytes_max
            || (is_replay && self.is_pack_due())
    }

    /// Whether it has too many large objects as structs, which take several times their encoded size.
    pub(crate) const fn is_pack_due(&self) -> bool {
        let bytes = self.bytes - self.packed_bytes;
        bytes > self.bytes_max / UNPACKED_DIVISOR
            && bytes / LARGE_OBJECT_BYTES >= self.changes - self.packed_changes
    }

    /// Returns the oldest transaction that is not packed.
    pub(crate) fn next_to_pack(&self) -> Option<(Version, Changes)> {
        self.entries.front().cloned()
    }

    /// Replaces the result of [`History::next_to_pack`], unless it was evicted meanwhile. The caller's clone keeps the objects alive, so
    /// none is dropped here.
    pub(crate) fn replace(&mut self, changes: &Changes, mut packed: Packed) {
        let is_same =
            |(_, oldest): &mut (Version, Changes)| Arc::ptr_eq(&oldest.shared(), &changes.shared());
        if let Some((version, entry)) = self.entries.pop_front_if(is_same) {
            // It may have been measured meanwhile.
            packed.kept_len = entry.kept_len();
            self.packed_changes += packed.changes();
            self.packed_bytes += packed.kept_len;
            self.packed.push_back((version, packed));
        }
    }

    /// Returns the transactions after a position. Stops at the one that reaches `bytes_max`.
    pub(crate) fn after(
        &self,
        position: Position,
        bytes_max: usize,
    ) -> Result<After, HistoryError> {
        let (asked, current) = (position.version, self.newest());
        let of_another_history = !position.is_of(self.epoch);
        if asked > current && !of_another_history {
            return Err(HistoryError::OutOfOrder {
                after: asked,
                through: current,
                current,
            });
        }
        if asked < self.start || of_another_history {
            return Err(HistoryError::Compacted {
                asked,
                asked_epoch: position.epoch,
                oldest: self.start,
                current,
                epoch: self.epoch,
            });
        }
        let epoch = self.epoch;
        let skip = self.packed.partition_point(|(entry, _)| *entry <= asked);
        if skip < self.packed.len() {
            let (mut first, mut bytes) = (Vec::new(), 0);
            for (version, packed) in self.packed.range(skip..) {
                let version = *version;
                first.push((Position { epoch, version }, packed.clone()));
                bytes += packed.kept_len;
                if bytes >= PART_BYTES.min(bytes_max) {
                    break;
                }
            }
            return Ok(After::First(first));
        }
        let skip = self.entries.partition_point(|(entry, _)| *entry <= asked);
        let (mut past, mut bytes) = (Vec::new(), 0);
        for (version, changes) in self.entries.range(skip..) {
            if bytes >= bytes_max {
                return Ok(After::Part(past));
            }
            let version = *version;
            past.push((Position { epoch, version }, changes.shared()));
            bytes += changes.kept_len();
        }
        Ok(After::All(past))
    }

    /// Returns the number of changes in the history.
    pub(crate) const fn changes(&self) -> usize {
        self.changes
    }

    /// Returns their [size](Changes::kept_len), in bytes.
    pub(crate) const fn bytes(&self) -> usize {
        self.bytes
    }

    fn newest(&self) -> Version {
        let newest = self.entries.back().map(|(version, _)| *version);
        let packed = || self.packed.back().map(|(version, _)| *version);
        newest.or_else(packed).unwrap_or(self.start)
    }
}

/// Names what dropping an event reads: the counts of its object, and all of the old one, which the table no longer has.
pub(super) fn objects_to_drop(event: &Event, part: Part) {
    if let Some(old) = event.old() {
        old.read_ahead(part);
    }
    if matches!(part, Part::Struct) {
        event.object().read_ahead(part);
    }
}
