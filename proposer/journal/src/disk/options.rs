//! Options of a journal.

use proposer::CompactionLimit;
use proposer::internal::limits::{MEMORY_BYTES_MAX, MEMORY_ENTRIES_MAX, PAYLOAD_BYTES_MAX};
use proposer::kit::Admission;

use crate::disk::record;

/// Upper limit of `queue_entries_max`, because the start allocates the whole queue.
const QUEUE_ENTRIES_LIMIT: usize = 1 << 16;
/// Proposals that wait for the writing thread: eight times as many as a store has in flight by default.
const QUEUE_ENTRIES_MAX: usize = 8_192;
/// Entries per flush: with a thousand, the flush is only a small part of the cost.
const GROUP_ENTRIES_MAX: usize = 1_024;
/// Bytes per flush: a disk writes them in about the time of an empty flush.
const GROUP_BYTES_MAX: usize = 4 << 20;
/// Entries to keep before a checkpoint, as in `SwarmKit`.
const HISTORY_ENTRIES_KEPT: u64 = 500;
/// Entries per log file: fewer than the 100 000 between compactions, so that each compaction can remove a file.
const FILE_ENTRIES_MAX: usize = 65_536;
/// Bytes per log file: half as many as between compactions, so that each compaction can remove a file.
const FILE_BYTES_MAX: usize = 32 << 20;

/// Options of a [`Journal`](crate::Journal). Where `SwarmKit` has the same option, the default is the same unless noted.
///
/// Later releases may add options, so end a list of them with `..JournalOptions::default()`.
#[derive(Clone, Debug)]
pub struct JournalOptions {
    /// Maximum encoded size of a payload in bytes. Default: 1 572 864, maximum: 1 GiB. A payload that begins a new epoch contains
    /// a whole state, so its limit is always 1 GiB.
    pub payload_bytes_max: usize,
    /// Maximum number of proposals that wait for the writing thread, from 1 to 65 536. Default: 8 192.
    pub queue_entries_max: usize,
    /// Maximum number of entries per flush. Default: 1 024.
    pub group_entries_max: usize,
    /// Encoded bytes after which a group is flushed. Default: 4 MiB.
    pub group_bytes_max: usize,
    /// Number of entries after which the journal saves the state and compacts the log. Default: [`CompactionLimit::Adaptive`].
    pub compact_after_entries: CompactionLimit,
    /// The same in encoded bytes. Default: [`CompactionLimit::Adaptive`].
    pub compact_after_bytes: CompactionLimit,
    /// Number of entries before the checkpoint that stay readable. Default: 500. More may stay, because only whole files are
    /// removed. Fewer may stay if they take more than 8 KiB each and, together, more than the state. On a full disk, none stay.
    pub history_entries_kept: u64,
    /// Number of entries to keep in memory, so that reading them needs no disk access. Default: 4 096.
    pub memory_entries_max: usize,
    /// Their total encoded size in bytes. Default: 16 MiB.
    pub memory_bytes_max: usize,
    /// Number of entries after which the log continues in a new file. Default: 65 536.
    pub file_entries_max: usize,
    /// Bytes after which the log continues in a new file. Default: 32 MiB. It also does so whenever the state is saved.
    pub file_bytes_max: usize,
}

impl Default for JournalOptions {
    fn default() -> Self {
        Self {
            payload_bytes_max: PAYLOAD_BYTES_MAX,
            queue_entries_max: QUEUE_ENTRIES_MAX,
            group_entries_max: GROUP_ENTRIES_MAX,
            group_bytes_max: GROUP_BYTES_MAX,
            compact_after_entries: CompactionLimit::Adaptive,
            compact_after_bytes: CompactionLimit::Adaptive,
            history_entries_kept: HISTORY_ENTRIES_KEPT,
            memory_entries_max: MEMORY_ENTRIES_MAX,
            memory_bytes_max: MEMORY_BYTES_MAX,
            file_entries_max: FILE_ENTRIES_MAX,
            file_bytes_max: FILE_BYTES_MAX,
        }
    }
}

impl JournalOptions {
    /// Sets after how many bytes of log the journal saves the state. A small state, or one that has shrunk, is saved earlier.
    /// The [crate's page](crate#checkpoints) has the thresholds.
    #[must_use]
    pub const fn with_compaction_bytes(mut self, limit: CompactionLimit) -> Self {
        self.compact_after_bytes = limit;
        self
    }

    /// Sets after how many entries the journal saves the state, if it has not reached the limit in bytes before.
    #[must_use]
    pub const fn with_compaction_entries(mut self, limit: CompactionLimit) -> Self {
        self.compact_after_entries = limit;
        self
    }

    /// Returns the limits of a proposal. The size never exceeds the limit of the file format, above which a record counts as damaged.
    pub(crate) fn admission(&self) -> Admission {
        Admission {
            format_bytes_max: record::PAYLOAD_BYTES_MAX,
            // The channel to the writing thread limits the queue, because it also carries other commands.
            ..Admission::new(self.payload_bytes_max)
        }
    }

    pub(crate) fn queue_limit(&self) -> usize {
        self.queue_entries_max.clamp(1, QUEUE_ENTRIES_LIMIT)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The journal acknowledged a payload above the limit of the file format, and reported it as damage at the next start.
    #[test]
    fn payloads_never_exceed_the_limit_of_the_file_format() {
        let mut options = JournalOptions::default();
        assert_eq!(options.admission().payload_limit(), PAYLOAD_BYTES_MAX);
        options.payload_bytes_max = usize::MAX;
        assert_eq!(options.admission().payload_limit(), 1 << 30);
        assert_eq!(options.admission().format_bytes_max, 1 << 30);
    }
}
