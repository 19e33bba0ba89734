//! Committed transactions of a journal: the newest in memory, older ones in the log files.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::{io, mem};

use crate::disk::files::len_if_found;
use crate::disk::record::Kind;
use crate::disk::scan::{Item, LogFile, Scan};
use crate::disk::vault::Vault;
use proposer::internal::lock;
use proposer::kit::WeakReplica;
use proposer::{Change, HistoryError, StartError, Version};
use proposer::{Evicted, Tail};

pub(super) struct History(Mutex<Inner>);

struct Inner {
    tail: Tail,
    /// The log files, oldest first, each with the version before its first entry.
    files: VecDeque<(Version, LogFile)>,
}

impl History {
    pub(super) fn new(tail: Tail) -> Self {
        Self(Mutex::new(Inner {
            tail,
            files: VecDeque::new(),
        }))
    }

    /// Replaces the content with what recovery found.
    pub(super) fn reset(&self, tail: Tail, files: Vec<(Version, LogFile)>) {
        let files = files.into();
        *lock(&self.0) = Inner { tail, files };
    }

    /// Adds a transaction, and returns those that it evicts from memory.
    pub(super) fn push(&self, change: Change, size: usize) -> Evicted {
        lock(&self.0).tail.push(change, size)
    }

    pub(super) fn add_file(&self, after: Version, file: LogFile) {
        lock(&self.0).files.push_back((after, file));
    }

    /// Returns the files without entries after `version`, except the newest file: the last version of each, and its size in bytes.
    pub(super) fn sizes_through(&self, version: Version) -> io::Result<Vec<(Version, u64)>> {
        let files = lock(&self.0).files.clone();
        let ends = files.iter().skip(1).map(|(after, _)| *after);
        ends.take_while(|end| *end <= version)
            .zip(&files)
            .map(|(end, (_, file))| Ok((end, len_if_found(&file.path)?)))
            .collect()
    }

    /// Removes the oldest files from the list, and returns them. The caller may delete them from disk afterwards, not before.
    pub(super) fn remove_oldest(&self, count: usize) -> Vec<LogFile> {
        let files = &mut lock(&self.0).files;
        files.drain(..count).map(|(_, file)| file).collect()
    }

    /// Returns a range of transactions. If it has to read them from disk, stops once their size reaches `bytes`.
    pub(super) fn between(
        &self,
        vault: &Vault,
        after: Version,
        through: Version,
        bytes: usize,
        replica: &WeakReplica,
    ) -> Result<Vec<Change>, HistoryError> {
        let _names = vault.pin_names();
        let (compacted, files) = {
            let inner = lock(&self.0);
            let compacted = match inner.tail.between(after, through) {
                Err(HistoryError::Compacted {
                    asked,
                    asked_epoch,
                    current,
                    epoch,
                    ..
                }) => move |oldest| HistoryError::Compacted {
                    asked,
                    asked_epoch,
                    oldest,
                    current,
                    epoch,
                },
                in_memory => return in_memory,
            };
            let first = inner.files.partition_point(|(before, _)| *before <= after);
            if first == 0 {
                let oldest = inner.files.front().map(|(after, _)| *after);
                return Err(compacted(oldest.unwrap_or_else(|| inner.tail.current())));
            }
            let needed = inner.files.range(first - 1..);
            let needed = needed.take_while(|(before, _)| *before < through);
            (compacted, needed.cloned().collect::<Vec<_>>())
        };
        // One file at a time, because the log of a large state has hundreds.
        let scans = files.iter().map(|(before, file)| {
            // Open it under the lock. Compaction may remove it later, but an open file stays readable.
            let inner = lock(&self.0);
            match inner.files.front() {
                Some((oldest, first)) if first.number > file.number => Err(compacted(*oldest)),
                _ => Scan::open(vault, &file.path, *before).map_err(|error| unreadable(&error)),
            }
        });
        read(scans, after.next(), through, bytes, replica, compacted)
    }
}

/// Returns the entries from `first` to `through`, but stops once their size reaches `bytes`.
///
/// An entry may be from an earlier release, whose format this program no longer reads. Then `compacted` returns the error, given the
/// version after which to read.
fn read(
    scans: impl Iterator<Item = Result<Scan, HistoryError>>,
    first: Version,
    through: Version,
    bytes: usize,
    replica: &WeakReplica,
    compacted: impl Fn(Version) -> HistoryError,
) -> Result<Vec<Change>, HistoryError> {
    let mut changes = Vec::new();
    let mut left = bytes;
    let mut last = Version::ZERO;
    for scan in scans {
        for found in scan? {
            let found = found.map_err(|error| unreadable(&error))?;
            let record = match found.what {
                Item::Record(record) if record.kind == Kind::Entry => record,
                Item::Head(head) => {
                    last = head.point.accepted.version;
                    continue;
                }
                _ => continue,
            };
            let version = record.position.version;
            let is_leap = version != mem::replace(&mut last, version).next();
            if version < first {
                continue;
            }
            if is_leap {
                // The versions before it may belong to a history that was lost.
                return Err(compacted(version));
            }
            let payload = replica
                .decode(&record.payload)
                .map_err(|_| compacted(version))?;
            changes.push(Change {
                version,
                epoch: record.position.epoch,
                payload,
            });
            left = left.saturating_sub(record.payload.len());
            if version == through || left == 0 {
                return Ok(changes);
            }
        }
    }
    let read = changes.last().map_or(first, |change| change.version);
    Err(HistoryError::Failed(format!(
        "the log ends at version {read}, version {through} was written"
    )))
}

fn unreadable(error: &StartError) -> HistoryError {
    HistoryError::Failed(error.to_string())
}
