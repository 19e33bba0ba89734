//! When a log saves its state and compacts. Only this file knows the numbers that stand for "adaptive" in the options.

/// `compact_after_bytes` for an adaptive limit, and that limit's minimum. It is just above a segment of `SwarmKit`'s log, so that the round
/// number remains a fixed limit.
pub(crate) const ADAPTIVE_BYTES: u64 = 64_000_001;
/// The same for `compact_after_entries` (`SwarmKit`: 10 000). A start replays as many entries in less than a second.
pub(crate) const ADAPTIVE_ENTRIES: u64 = 100_001;

/// How much log may follow the last saved state, before the state is saved again and the log is compacted.
///
/// ```
/// use proposer::{CompactionLimit, JournalOptions};
///
/// // A start replays at most 8 MB of log.
/// let options = JournalOptions::default().with_compaction_bytes(CompactionLimit::Fixed(8_000_000));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CompactionLimit {
    /// The limit grows with the state, so a transaction causes about the same amount of saving at any size. This is the default.
    Adaptive,
    /// The limit does not grow. With a large state, even a high value can cause more saves than `Adaptive`.
    Fixed(u64),
}

impl CompactionLimit {
    /// Reads the number in an option. `adaptive` is one of the two constants.
    pub(crate) const fn from_option(number: u64, adaptive: u64) -> Self {
        if number == adaptive {
            Self::Adaptive
        } else {
            Self::Fixed(number)
        }
    }

    /// Returns the number for an option. A fixed limit that equals `adaptive` becomes one less.
    pub(crate) const fn to_option(self, adaptive: u64) -> u64 {
        match self {
            Self::Adaptive => adaptive,
            Self::Fixed(number) if number == adaptive => number - 1,
            Self::Fixed(number) => number,
        }
    }

    /// Returns the limit. `adapted` is its value if it is adaptive.
    pub(crate) const fn or(self, adapted: u64) -> u64 {
        match self {
            Self::Adaptive => adapted,
            Self::Fixed(number) => number,
        }
    }
}
