//! The position of a watch, from which it can resume.

use std::fmt;
use std::str::FromStr;

use proposer::{Epoch, LogPosition, Version};

use crate::wait::sync::{Mutex, lock};

/// A version, and the epoch of the history that it belongs to.
///
/// Its text form is `VERSION@EPOCH`, and [`FromStr`] reads it back. With the feature `derive`, it is also what `serde` reads and writes,
/// because many JSON programs round an epoch as a number:
///
/// ```
/// use store_core::{Epoch, Position, Version};
/// let position = Position { epoch: Epoch::new(1_766_289_600_123_456_789), version: Version::new(42) };
/// assert_eq!(position.to_string(), "42@1766289600123456789");
/// assert_eq!("42@1766289600123456789".parse(), Ok(position));
/// ```
///
/// A watcher stores it to resume with [`Store::watch_from`](crate::Store::watch_from). The epoch is needed because after
/// a restore, or on a new store, the same version means a different state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Position {
    /// The history. [`Epoch::ZERO`] if it is unknown, and before the first transaction; it then counts as the current one.
    pub epoch: Epoch,
    /// The version.
    pub version: Version,
}

impl Position {
    /// Whether the position belongs to this history, or to an unknown one.
    pub(crate) fn is_of(self, epoch: Epoch) -> bool {
        self.epoch == epoch || self.epoch == Epoch::ZERO
    }
}

impl From<LogPosition> for Position {
    fn from(LogPosition { epoch, version, .. }: LogPosition) -> Self {
        Self { epoch, version }
    }
}

impl From<Version> for Position {
    /// The caller asserts that the version belongs to the current history.
    fn from(version: Version) -> Self {
        Self {
            epoch: Epoch::ZERO,
            version,
        }
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.version, self.epoch)
    }
}

impl FromStr for Position {
    type Err = ParsePositionError;

    fn from_str(text: &str) -> Result<Self, ParsePositionError> {
        let parse = || {
            let (version, epoch) = text.split_once('@')?;
            Some(Self {
                epoch: Epoch::new(epoch.parse().ok()?),
                version: Version::new(version.parse().ok()?),
            })
        };
        parse().ok_or_else(|| ParsePositionError(text.to_owned()))
    }
}

/// As text, because many JSON programs round an epoch as a number.
#[cfg(feature = "derive")]
impl serde::Serialize for Position {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_str(self)
    }
}

#[cfg(feature = "derive")]
impl<'de> serde::Deserialize<'de> for Position {
    fn deserialize<D: serde::Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let text = String::deserialize(from)?;
        text.parse().map_err(serde::de::Error::custom)
    }
}

/// A text is not a [`Position`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not a position; write VERSION@EPOCH, for example 42@7")]
pub struct ParsePositionError(String);

/// The first version of each epoch since the store was opened, and the versions that it reached by installing a checkpoint. Shared
/// with the watchers, whose batches carry only a version.
///
/// It grows by one entry per restore.
#[derive(Debug, Default)]
pub(crate) struct Epochs(Mutex<Breaks>);

/// Where the history does not just go on. Both lists are ascending.
#[derive(Debug, Default)]
struct Breaks {
    begun: Vec<Position>,
    /// The version of each installed state, and the version that the store had before.
    installed: Vec<(Version, Version)>,
}

impl Epochs {
    /// Records that `epoch` starts with version `first`. Versions must be ascending.
    pub(crate) fn begin(&self, first: Version, epoch: Epoch) {
        let begun = &mut lock(&self.0).begun;
        if begun.last().is_none_or(|last| last.epoch != epoch) {
            let version = first;
            begun.push(Position { epoch, version });
        }
    }

    /// Records that a checkpoint has brought the store from `before` to `version`. Versions must be ascending.
    pub(crate) fn install(&self, before: Version, version: Version) {
        lock(&self.0).installed.push((version, before));
    }

    /// Returns a version with its epoch.
    pub(crate) fn position(&self, version: Version) -> Position {
        self.describe(version).0
    }

    /// Returns a version with its epoch, and the version before it if a checkpoint has brought the store to it.
    pub(crate) fn describe(&self, version: Version) -> (Position, Option<Version>) {
        let Breaks { begun, installed } = &*lock(&self.0);
        let before = begun.partition_point(|begin| begin.version <= version);
        let epoch = before
            .checked_sub(1)
            .map_or(Epoch::ZERO, |last| begun[last].epoch);
        let at = installed.binary_search_by_key(&version, |(reached, _)| *reached);
        (
            Position { epoch, version },
            at.ok().map(|at| installed[at].1),
        )
    }

    /// Returns the first version of the newest epoch.
    pub(crate) fn newest_first(&self) -> Option<Version> {
        lock(&self.0).begun.last().map(|begin| begin.version)
    }
}

// Loom's locks only work inside a model.
#[cfg(all(test, not(loom)))]
mod tests {
    use super::*;

    #[cfg(feature = "derive")]
    #[test]
    fn serde_uses_the_text() {
        let position: Position = "42@1766289600123456789".parse().unwrap();
        let encoded = rmp_serde::to_vec(&position).unwrap();
        assert_eq!(
            encoded,
            rmp_serde::to_vec("42@1766289600123456789").unwrap()
        );
        assert_eq!(
            rmp_serde::from_slice::<Position>(&encoded).unwrap(),
            position
        );
        rmp_serde::from_slice::<Position>(&rmp_serde::to_vec("42").unwrap()).unwrap_err();
    }

    #[test]
    fn other_texts_are_no_positions() {
        for text in [
            "",
            "7",
            "7@",
            "@7",
            "7@7@7",
            "-1@7",
            "7@18446744073709551616",
            "7 of epoch 7",
        ] {
            let error = text.parse::<Position>().unwrap_err().to_string();
            assert!(
                error.starts_with(&format!("`{text}` is not a position")),
                "{error}"
            );
        }
    }

    #[test]
    fn a_version_belongs_to_the_last_epoch_that_started_before_it() {
        let epochs = Epochs::default();
        for (first, epoch) in [(1, 7), (2, 7), (5, 9)] {
            epochs.begin(Version::new(first), Epoch::new(epoch));
        }
        let of = |version| epochs.position(Version::new(version)).epoch.get();
        assert_eq!([0, 1, 4, 5, 9].map(of), [0, 7, 7, 9, 9]);
        assert_eq!(epochs.newest_first(), Some(Version::new(5)));
    }
}
