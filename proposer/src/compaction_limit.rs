//! When a log saves its state and compacts.

/// How much log may follow the last checkpoint, before the state is saved again and the log is compacted.
///
/// The options of the journal and of Raft take such limits. With `with_compaction_bytes(CompactionLimit::Fixed(8_000_000))`, a start
/// replays at most 8 MB of log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum CompactionLimit {
    /// The limit grows with the state, so a transaction causes about the same amount of saving at any size. This is the default.
    Adaptive,
    /// The limit does not grow. With a large state, even a high value can cause more saves than `Adaptive`.
    Fixed(u64),
}

impl CompactionLimit {
    /// Returns the limit. `adapted` is its value if it is adaptive.
    pub(crate) const fn or(self, adapted: u64) -> u64 {
        match self {
            Self::Adaptive => adapted,
            Self::Fixed(number) => number,
        }
    }
}
