//! Options of a store.

use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use proposer::{Epoch, LogPosition, Term, Version};

use crate::commit::timer::{Operation, Timer};
use crate::schema::program::KEPT_BY_VARIABLE;

/// The greatest epoch taken from the clock. Leaves room for restores to count on, up to the 2^63 that a checkpoint may have.
const EPOCH_BY_CLOCK_MAX: u64 = EPOCH_END - (1 << 32);
const EPOCH_END: u64 = 1 << 63;
/// The number of epochs among which a new one is chosen: a trillion, or 18 minutes of the clock.
const EPOCH_SPREAD: u64 = 1 << 40;
/// The random part of a leap that the clock cannot order: 18 minutes of the clock in microseconds.
const LEAP_SPREAD: u64 = 1 << 30;
/// The random part of the version of a first state: eight seconds of the clock.
const FIRST_SPREAD: u64 = 1 << 23;

/// Maximum size of a portion of deletions. Other writers wait while the store encodes and checks it.
const PORTION_BYTES_MAX: usize = 256 << 10;

/// Options of a store. The defaults suit a cluster with thousands of nodes.
///
/// Later releases may add options, so end a list of them with `..StoreOptions::default()`.
#[derive(Clone)]
pub struct StoreOptions {
    /// Maximum number of transactions in flight in the log; further writers wait. Default: 1024. With a flush time of one
    /// millisecond, that allows a million transactions per second.
    pub in_flight_max: usize,
    /// Maximum total size of the transactions in flight, in bytes. Default: 32 MiB, twenty times the largest transaction.
    pub in_flight_bytes_max: usize,
    /// Maximum number of changes in one transaction. Default: 1 048 576.
    pub transaction_changes_max: usize,
    /// A batch commits its open transaction when it has this many changes, and a portion of deletions ends there. Default: 200, as in
    /// SwarmKit.
    pub batch_changes_max: usize,
    /// Maximum size of a batch's transactions with several steps, in bytes. Default: three quarters of 1.5 MiB, as in SwarmKit. It
    /// never exceeds three quarters of [the log's limit](crate::WriteTx::bytes_max).
    pub batch_bytes_max: usize,
    /// Maximum number of committed changes kept in memory for watches that resume. Default: [`StoreOptions::HISTORY_BY_STATE`].
    pub history_changes_max: usize,
    /// Maximum encoded size of these changes, in bytes. Default: 64 MiB.
    ///
    /// A struct takes several times its encoded size in memory. So if the objects have 1 KiB or more on average, only the newest eighth of
    /// the history keeps structs, and the rest keeps their bytes.
    ///
    /// A transaction counts with its size in the log. In a store with a quota or a log on disk, it counts with the objects that it has
    /// replaced if those are larger, because the history keeps them.
    pub history_bytes_max: usize,
    /// How often [`Store::update`](crate::Store::update) and [`Store::update_async`](crate::Store::update_async) run a
    /// closure whose transaction is aborted for reasons outside of it. Default: 8.
    pub attempts_max: u32,
    /// How long a transaction may hold the writer lock before the store reports that it is wedged. Default: 30 s, as in
    /// SwarmKit.
    pub wedge_timeout: Duration,
    /// Source of the current time: for the times of objects, [`WriteTx::now`](crate::WriteTx::now) and [`Store::now`](crate::Store::now).
    pub clock: Arc<dyn Fn() -> SystemTime + Send + Sync>,
    /// Gets the duration of each operation, for example to fill a histogram. Default: none, so nothing is measured.
    ///
    /// Runs on the writers' threads, so it must be fast, and must not panic. Other transactions do not wait for it.
    pub observer: Option<Arc<dyn Fn(Operation, Duration) + Send + Sync>>,
    /// Stored fields that this build may ignore, such as `job.spec.email`. It keeps their values. Set it after you have
    /// reverted the change that added them.
    ///
    /// Default: the list in the environment variable `STATEHOUSE_KEEP_FIELDS`, separated by commas.
    pub kept_fields: Vec<String>,
    /// Whether this process only tries a new release. It then never makes the first write of a table or a format, so the previous release
    /// can always return. Default: false.
    pub is_canary: bool,
}

/// The limits of a whole transaction, of each cascade in it, of a transaction that a batch fills, and of a portion of deletions.
#[derive(Clone, Copy)]
pub(crate) struct Limits {
    pub(crate) changes: usize,
    pub(crate) bytes: usize,
    pub(crate) cascade_changes: usize,
    pub(crate) cascade_bytes: usize,
    pub(crate) batch_bytes: usize,
    pub(crate) portion_changes: usize,
    pub(crate) portion_bytes: usize,
}

impl Default for StoreOptions {
    fn default() -> Self {
        Self {
            in_flight_max: 1_024,
            in_flight_bytes_max: 32 << 20,
            transaction_changes_max: 1 << 20,
            batch_changes_max: 200,
            batch_bytes_max: (3 << 19) / 4 * 3,
            history_changes_max: Self::HISTORY_BY_STATE,
            history_bytes_max: 64 << 20,
            attempts_max: 8,
            wedge_timeout: Duration::from_secs(30),
            clock: Arc::new(SystemTime::now),
            observer: None,
            kept_fields: KEPT_BY_VARIABLE.clone(),
            is_canary: false,
        }
    }
}

impl StoreOptions {
    /// A value for [`history_changes_max`](Self::history_changes_max): as many changes as the store has objects, but at least 10 000 and at
    /// most 65 536. A watcher that has missed more changes than there are objects is served sooner by a snapshot. Within
    /// 65 536 changes, the history also keeps the last [`BOOKMARKS_EVERY`](crate::Watch::BOOKMARKS_EVERY) transactions, if they fit into
    /// [`history_bytes_max`](Self::history_bytes_max).
    pub const HISTORY_BY_STATE: usize = usize::MAX - 1;

    /// Begins to measure an operation, if there is an observer.
    pub(crate) fn timer(&self, operation: Operation) -> Option<Timer<'_>> {
        let observer = self.observer.as_deref()?;
        Some(Timer::start(observer, operation))
    }

    /// Returns the limits of a transaction for a log with this limit.
    #[inline]
    pub(crate) fn limits(&self, payload_bytes_max: Option<usize>) -> Limits {
        let (changes, bytes) = (
            self.transaction_changes_max,
            payload_bytes_max.unwrap_or(usize::MAX),
        );
        let batch_bytes = self.batch_bytes_max.min(bytes / 4 * 3);
        Limits {
            changes,
            bytes,
            cascade_changes: changes,
            cascade_bytes: bytes,
            batch_bytes,
            portion_changes: self.batch_changes_max.min(changes / 4 * 3),
            portion_bytes: batch_bytes.min(PORTION_BYTES_MAX),
        }
    }

    /// Returns the clock in nanoseconds since 1970.
    fn nanos(&self) -> u64 {
        let since = (self.clock)()
            .duration_since(SystemTime::UNIX_EPOCH)
            .unwrap_or_default();
        let nanos = u64::try_from(since.as_nanos()).unwrap_or(u64::MAX);
        nanos.clamp(1, EPOCH_BY_CLOCK_MAX)
    }

    /// Returns the epoch of a store that begins empty. It comes from the clock alone, so a test with its own clock is repeatable.
    pub(crate) fn first_epoch(&self) -> Epoch {
        Epoch::new(self.nanos())
    }

    /// Returns the epoch of a history that replaces the one with the epoch `newest`.
    ///
    /// It has a random part, because two histories may begin from one backup and with the same clock.
    pub(crate) fn epoch_after(&self, newest: Epoch) -> Epoch {
        let least = self.nanos().max(newest.next().get());
        let room = EPOCH_END.saturating_sub(least);
        let spread = (room >> 10).clamp(1, EPOCH_SPREAD);
        Epoch::new(least + random_below(spread))
    }

    /// Returns a version that follows `from`, and that a lost history has not used, although it went on after `known`.
    ///
    /// Nobody knows how far that history went, or whether it leapt itself. So the version also exceeds the clock in microseconds, which
    /// runs faster than a log commits. JSON programs read such numbers exactly until the year 2255.
    ///
    /// Soon after a leap, the version is ahead of the clock. A random part then separates two leaps from one state.
    pub(crate) fn leap(&self, from: Version, known: Version) -> Option<Version> {
        let (clock, known) = (self.nanos() / 1_000, known.max(from).get());
        let used = if known > clock {
            known.saturating_add(random_below(LEAP_SPREAD))
        } else {
            clock
        };
        from.leap_above(Version::new(used))
    }

    /// Returns the version of a new history's first state, which has the content of a state at `saved`. It is also a term that the lost
    /// history has not reached. No transaction precedes it, so even two starts at the same time can differ.
    pub(crate) fn first_version(&self, saved: LogPosition) -> Option<Version> {
        let passed = self.passed_term(saved)?;
        Some(Version::new(passed.get() + random_below(FIRST_SPREAD)))
    }

    /// Returns a term that a lost history has not reached, although it went on after `saved`. Terms leap like versions.
    pub(crate) fn passed_term(&self, saved: LogPosition) -> Option<Term> {
        let passed = self.leap(Version::ZERO, greatest_number(saved))?;
        Some(Term::new(passed.get()))
    }
}

fn random_below(end: u64) -> u64 {
    // The standard library's hasher has random keys.
    RandomState::new().hash_one(end) % end
}

/// Returns the greatest version or fencing token that a history had used at a position.
pub(crate) fn greatest_number(position: LogPosition) -> Version {
    let token = position.term.fencing_token(position.version);
    position.version.max(Version::new(token.get()))
}

impl fmt::Debug for StoreOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoreOptions")
            .field("in_flight_max", &self.in_flight_max)
            .field("in_flight_bytes_max", &self.in_flight_bytes_max)
            .field("transaction_changes_max", &self.transaction_changes_max)
            .field("batch_changes_max", &self.batch_changes_max)
            .field("batch_bytes_max", &self.batch_bytes_max)
            .field("history_changes_max", &self.history_changes_max)
            .field("history_bytes_max", &self.history_bytes_max)
            .field("attempts_max", &self.attempts_max)
            .field("wedge_timeout", &self.wedge_timeout)
            .field("kept_fields", &self.kept_fields)
            .field("is_canary", &self.is_canary)
            .finish_non_exhaustive()
    }
}
