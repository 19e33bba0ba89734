//! Options of a member.

use std::time::Duration;

use proposer::CompactionLimit;
use proposer::kit::Admission;

/// Maximum size of a payload in bytes: `SwarmKit`'s limit for a transaction.
const PAYLOAD_BYTES_MAX: usize = 1_572_864;
/// As many as a journal's queue holds: eight times as many as a store has in flight by default.
const QUEUE_ENTRIES_MAX: usize = 8_192;
/// With a thousand transactions, an entry's own cost no longer matters.
const GROUP_ENTRIES_MAX: usize = 1_024;
/// Small enough that a follower acknowledges several entries while the next ones are on their way.
const GROUP_BYTES_MAX: usize = 1 << 20;
/// On a local network, another member leads 1.2 to 1.7 seconds after the leader has died.
const ELECTION_TIMEOUT: Duration = Duration::from_millis(400);
/// Ten times as long as an election usually takes.
const COMMIT_TIMEOUT: Duration = Duration::from_secs(15);
/// Log entries that stay after a checkpoint, so that a follower that was away for a moment needs no checkpoint.
const ENTRIES_KEPT: u64 = 1_000;
/// One transfer leaves a fifth of a gigabit link to the log.
const STATE_BYTES_PER_SECOND: u64 = 100_000_000;
/// Transactions in memory for watches that resume, as many as a loopback keeps.
const HISTORY_ENTRIES_MAX: usize = 10_000;
/// Their total size in bytes.
const HISTORY_BYTES_MAX: usize = 64 << 20;

/// Options of a [`Raft`](crate::Raft). All members of a cluster should have the same.
///
/// You can change the election timeout one member at a time, if no member has more than five times that of another. Reads and writes stay
/// correct meanwhile. But a leader that is cut off may notice late, and one that reaches only a minority may hold up the next election.
///
/// Later releases may add options, so build it with `..RaftOptions::default()`.
#[derive(Clone, Debug)]
pub struct RaftOptions {
    /// Maximum encoded size of a payload in bytes. Default: 1 572 864, maximum: 1023 MiB. A payload that begins a new epoch
    /// contains a whole state, so its limit is always 1023 MiB.
    pub payload_bytes_max: usize,
    /// Maximum number of proposals that wait to be written to the log. Default: 8 192.
    pub queue_entries_max: usize,
    /// Maximum number of proposals in one log entry. Default: 1 024.
    pub group_entries_max: usize,
    /// Maximum size of the payloads in one log entry, in bytes; a single payload may be larger. Default: 1 MiB.
    pub group_bytes_max: usize,
    /// The unit of all times in an election. A follower that hears nothing from its leader starts an election after three to four times
    /// this long: twice for the leader's lease, and once or twice at random. Must exceed a round trip between the members. Disk flushes
    /// and the time to open a connection do not count. Default: 400 ms, which is enough for round trips of 300 ms.
    pub election_timeout: Duration,
    /// How long a proposal may be in flight without any other being committed. Then its outcome is reported as unknown, and the
    /// leader refuses new proposals until the log has decided it. Default: 15 s.
    pub commit_timeout: Duration,
    /// Bytes of log after which the member saves the state and compacts the log. Default: [`CompactionLimit::Adaptive`].
    pub compact_after_bytes: CompactionLimit,
    /// Number of log entries to keep before a checkpoint. A follower that misses more of them gets the checkpoint. Default: 1 000.
    /// Fewer may stay if they take more than 8 KiB each and, together, more than the state.
    pub entries_kept: u64,
    /// Maximum rate at which this member sends a checkpoint to another one, in bytes per second. Default: 100 MB/s.
    pub state_bytes_per_second: u64,
    /// Number of committed transactions to keep in memory for [`Proposer::history`](proposer::Proposer::history).
    /// Default: 10 000.
    pub history_entries_max: usize,
    /// Their total encoded size in bytes. Default: 64 MiB.
    pub history_bytes_max: usize,
}

impl RaftOptions {
    /// Sets after how many bytes of log the member saves the state, like [`proposer_journal::JournalOptions::with_compaction_bytes`].
    #[must_use]
    pub const fn with_compaction_bytes(mut self, limit: CompactionLimit) -> Self {
        self.compact_after_bytes = limit;
        self
    }

    /// Returns the limits of a proposal.
    pub(crate) const fn admission(&self) -> Admission {
        Admission {
            queued_max: self.queue_entries_max,
            ..Admission::new(self.payload_bytes_max)
        }
    }

    /// Returns how long an answer of a majority keeps a leader in office. Followers wait longer before they elect another one.
    pub(crate) fn lease(&self) -> Duration {
        self.election_timeout * 2
    }

    /// Returns the time without a message after which a member counts as gone.
    pub(crate) fn silence_max(&self) -> Duration {
        self.election_timeout * 4
    }
}

impl Default for RaftOptions {
    fn default() -> Self {
        Self {
            payload_bytes_max: PAYLOAD_BYTES_MAX,
            queue_entries_max: QUEUE_ENTRIES_MAX,
            group_entries_max: GROUP_ENTRIES_MAX,
            group_bytes_max: GROUP_BYTES_MAX,
            election_timeout: ELECTION_TIMEOUT,
            commit_timeout: COMMIT_TIMEOUT,
            compact_after_bytes: CompactionLimit::Adaptive,
            entries_kept: ENTRIES_KEPT,
            state_bytes_per_second: STATE_BYTES_PER_SECOND,
            history_entries_max: HISTORY_ENTRIES_MAX,
            history_bytes_max: HISTORY_BYTES_MAX,
        }
    }
}
