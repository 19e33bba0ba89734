//! Reads a whole log, file by file, and passes its content to a [`Reader`].
//!
//! Writes nothing, so that a log with errors stays unchanged and can be examined or repaired.

use std::fs::File;

use crate::disk::files::{failed, open_file};
use crate::disk::head::{Head, LogPoint};
use crate::disk::log::End;
use crate::disk::log_end::LogEnd;
use crate::disk::record::Record;
use crate::disk::reserve::Reserve;
use crate::disk::scan::{self, Found, Item, LogFile, Scan};
use crate::disk::state_dir::StateDir;
use proposer::internal::files::{evict, is_refusal};
use proposer::{StartError, Version};

/// Receives the content of a log in order.
pub(crate) trait Reader {
    /// Returns the last version read so far, for errors.
    fn version(&self) -> Version;

    fn begin_file(&mut self, file: &LogFile, head: Head) -> Result<(), Fault>;

    /// Receives the record at `offset` in the current file.
    fn pass(&mut self, record: Record, offset: u64) -> Result<(), Fault>;

    /// Whether to leave the rest of the log unread.
    fn is_done(&self) -> bool {
        false
    }
}

/// Why a log cannot be used.
pub(crate) enum Fault {
    /// A record is damaged.
    Damage(String),
    /// A file is missing.
    Missing(String),
    /// This program cannot read or apply an intact record.
    Rejected(String),
    /// Something else, which has its own error.
    Other(StartError),
}

/// The files of a log.
pub(crate) struct LogFiles {
    /// The files, oldest first, each with the version before its first entry.
    pub(crate) files: Vec<(Version, LogFile)>,
    /// The end of the last file.
    pub(crate) last: End,
    /// Number of bytes at the end that do not belong to a complete record.
    pub(crate) torn_bytes: u64,
}

impl LogFiles {
    /// Finds the files of the log, without those at the end that have no complete head. They contain no records.
    pub(crate) fn find(state_dir: &StateDir) -> Result<Self, StartError> {
        let mut files = scan::files(state_dir.log_path())?;
        let mut torn_bytes = 0;
        while let Some(last) = files.last() {
            // Each earlier file was flushed before the next one was created.
            let file = open_file(&last.path, File::options().read(true));
            match file.and_then(|file| evict(&file)) {
                Err(error) if state_dir.is_read_only && is_refusal(&error) => {}
                evicted => evicted.map_err(failed(&last.path))?,
            }
            let first = Scan::open(&state_dir.vault, &last.path, Version::ZERO)?.next();
            match first.map(|found| found.map(|found| found.what)) {
                None => {}
                Some(Ok(Item::End { torn })) => torn_bytes += torn,
                // A reader may want only the earlier files, and reports damage with the versions before it.
                Some(Err(error)) if !state_dir.is_read_only && !error.is_damage() => {
                    return Err(error);
                }
                Some(_) => break,
            }
            files.pop();
        }
        Ok(Self {
            files: files
                .into_iter()
                .map(|file| (Version::ZERO, file))
                .collect(),
            last: End::default(),
            torn_bytes,
        })
    }

    /// Whether there are no files, although the directory was in use before.
    pub(crate) fn are_missing(&self, state_dir: &StateDir) -> bool {
        let was_used = || Reserve::exists(state_dir) || LogEnd::noted(state_dir).is_some();
        self.files.is_empty() && was_used()
    }

    /// Leaves out the files that a checkpoint replaces, and returns them. They precede the last file whose head `is_saved` accepts.
    pub(crate) fn skip_saved(
        &mut self,
        state_dir: &StateDir,
        is_saved: impl Fn(LogPoint) -> bool,
    ) -> Vec<LogFile> {
        let is_enough = |(_, file): &(Version, LogFile)| {
            let first =
                Scan::open(&state_dir.vault, &file.path, Version::ZERO).map(|mut it| it.next());
            matches!(first, Ok(Some(Ok(Found { what: Item::Head(head), .. }))) if is_saved(head.point))
        };
        let first = self.files.iter().rposition(is_enough).unwrap_or(0);
        self.files.drain(..first).map(|(_, file)| file).collect()
    }

    /// Reads all files.
    pub(crate) fn read(
        &mut self,
        state_dir: &StateDir,
        reader: &mut impl Reader,
    ) -> Result<(), StartError> {
        let last = self.files.len().saturating_sub(1);
        for (index, (before, file)) in self.files.iter_mut().enumerate() {
            let mut scan = Scan::open(&state_dir.vault, &file.path, reader.version())?;
            let mut end = End::default();
            while !reader.is_done()
                && let Some(found) = scan.next()
            {
                let found = found?;
                let passed = match found.what {
                    Item::Head(head) => {
                        *before = head.point.accepted.version;
                        end.format = head.format;
                        reader.begin_file(file, head)
                    }
                    Item::Record(record) => {
                        end.records += 1;
                        reader.pass(record, found.offset)
                    }
                    Item::End { torn } if index == last => {
                        self.torn_bytes += torn;
                        Ok(())
                    }
                    Item::End { .. } => Err(Fault::Damage(
                        "the file ends here, but another one follows".to_owned(),
                    )),
                };
                passed.map_err(|fault| match fault {
                    Fault::Damage(what) => scan.damaged(found.offset, what),
                    Fault::Missing(what) => StartError::Incomplete {
                        path: file.path.display().to_string(),
                        what,
                    },
                    Fault::Rejected(what) => scan.incompatible(what),
                    Fault::Other(error) => error,
                })?;
                end.bytes = scan.end();
            }
            if reader.is_done() {
                break;
            }
            if end.bytes == 0 {
                return Err(scan.damaged(0, "the file is empty"));
            }
            self.last = end;
        }
        Ok(())
    }

    /// Returns the files, oldest first.
    pub(crate) fn list(&self) -> Vec<LogFile> {
        self.files.iter().map(|(_, file)| file.clone()).collect()
    }

    /// Returns the last file and its end.
    pub(crate) fn last(&self) -> Option<(&LogFile, End)> {
        self.files.last().map(|(_, file)| (file, self.last))
    }

    /// Returns the end that was noted while the log was in use, if this log ends before it.
    pub(crate) fn missing_end(&self, state_dir: &StateDir) -> Option<LogEnd> {
        let (file, bytes) = self
            .last()
            .map_or((0, 0), |(file, end)| (file.number, end.bytes));
        LogEnd::noted(state_dir).filter(|noted| (noted.file, noted.bytes) > (file, bytes))
    }
}
