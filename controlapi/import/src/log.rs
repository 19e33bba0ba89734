//! etcd's write-ahead log: files of records, with one checksum that runs through all of them.
//!
//! | bytes of a frame | |
//! |---|---|
//! | 7 | length of the record, little-endian |
//! | 1 | zero, or 128 plus the length of the padding |
//! | .. | the [`Record`] |
//! | 0 to 7 | padding to a multiple of 8 |
//!
//! The last file is filled with zeros. An entry replaces the earlier one with its index, and all entries after that.

use std::path::Path;
use std::rc::Rc;

use prost::Message;
use prost::bytes::Bytes;

use crate::error::Error;
use crate::files::{self, Numbered};
use crate::snapshot::Position;

/// etcd begins the next file after a save, if it has written this many bytes to the current one. That does not count its buffer.
const FULL_BYTES: usize = 64_000_000;
/// The size of that buffer.
const BUFFER_BYTES: usize = 132 << 10;
/// A disk writes this many bytes completely or not at all.
const SECTOR: usize = 512;

/// The types of records.
const METADATA: i64 = 1;
const ENTRY: i64 = 2;
const HARD_STATE: i64 = 3;
const CHECKSUM: i64 = 4;
const SNAPSHOT_MARK: i64 = 5;

/// `walpb.Record`.
#[derive(Message)]
struct Record {
    #[prost(int64, required, tag = "1")]
    kind: i64,
    #[prost(uint32, required, tag = "2")]
    crc: u32,
    #[prost(bytes = "bytes", optional, tag = "3")]
    data: Option<Bytes>,
}

/// `raftpb.Entry`.
#[derive(Message)]
struct RaftEntry {
    /// Zero for a transaction. The others change the members.
    #[prost(int32, tag = "1")]
    kind: i32,
    #[prost(uint64, tag = "2")]
    term: u64,
    #[prost(uint64, tag = "3")]
    index: u64,
    #[prost(bytes = "bytes", tag = "4")]
    data: Bytes,
}

/// `raftpb.HardState`.
#[derive(Message)]
struct HardState {
    #[prost(uint64, tag = "3")]
    commit: u64,
}

/// `walpb.Snapshot`.
#[derive(Message)]
struct SnapshotMark {
    #[prost(uint64, tag = "1")]
    index: u64,
}

pub(crate) struct Entry {
    pub(crate) sealed: Bytes,
    pub(crate) changes_members: bool,
    pub(crate) path: Rc<Path>,
    pub(crate) offset: usize,
}

/// What the records of a file say about the next file. A save consists of entries and a hard state, and may lack either.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Fullness {
    /// The file has room, so there is no next one.
    Room,
    /// The file is full, but its end may have been in etcd's buffer during the last save.
    Full,
    /// An entry ends beyond the limit. Its save flushes the buffer.
    Flushing,
    /// That save has ended.
    Flushed,
    /// etcd has seen that the file is full, and has begun the next one.
    Closed,
}

impl Fullness {
    /// Adds a record that ends at `end`.
    const fn after(self, kind: i64, end: usize) -> Self {
        match (self, kind) {
            _ if end < FULL_BYTES => Self::Room,
            _ if end >= FULL_BYTES + BUFFER_BYTES => Self::Closed,
            (Self::Room | Self::Full, ENTRY) => Self::Flushing,
            (Self::Room, _) => Self::Full,
            (Self::Flushing, HARD_STATE) => Self::Flushed,
            (Self::Flushed, ENTRY | HARD_STATE) => Self::Closed,
            _ => self,
        }
    }
}

/// The entries after a snapshot.
pub(crate) struct Log {
    after: Position,
    pub(crate) entries: Vec<Entry>,
    pub(crate) torn_bytes: usize,
    pub(crate) is_last_file_full: bool,
    /// `None` before the first record.
    crc: Option<u32>,
    /// The highest index that a record calls committed.
    committed: u64,
}

impl Log {
    pub(crate) fn read(dir: &Path, after: Position) -> Result<Self, Error> {
        let folder = dir.join(files::LOG);
        let all = files::numbered(&folder, ".wal")?;
        let first = all.iter().rposition(|file| file.index <= after.index);
        let first = first.ok_or_else(|| match all.first() {
            Some(file) => gap(dir, after.index, file.index - 1),
            None => Error::missing(&folder, "it has no log file"),
        })?;
        let mut log = Self {
            after,
            entries: Vec::new(),
            torn_bytes: 0,
            is_last_file_full: false,
            crc: None,
            committed: 0,
        };
        for (place, file) in all.iter().enumerate().skip(first) {
            let next = all.get(place + 1);
            let fullness = log.read_file(dir, file, next.is_none())?;
            log.is_last_file_full = fullness != Fullness::Room;
            if next.map_or(fullness == Fullness::Closed, |next| {
                next.first - file.first != 1
            }) {
                let name = file.path.file_name().unwrap_or_default().display();
                let mut what = format!("the log file after {name} is missing");
                if next.is_none() {
                    what += " (if Docker was killed before it created that file, start and stop it once)";
                }
                return Err(Error::missing(&folder, what));
            }
        }
        if log.committed > log.last_index() {
            return Err(gap(dir, log.last_index(), log.committed));
        }
        Ok(log)
    }

    pub(crate) fn last_index(&self) -> u64 {
        self.after.index.saturating_add(self.entries.len() as u64)
    }

    /// Adds the records of a file.
    fn read_file(&mut self, dir: &Path, file: &Numbered, is_last: bool) -> Result<Fullness, Error> {
        let (bytes, path) = (files::read(&file.path)?, Rc::<Path>::from(&*file.path));
        let (used, mut offset, mut fullness) = (len_without_zeros(&bytes), 0, Fullness::Room);
        while offset < used {
            let checked = frame(&bytes, offset).filter(|(record, _)| self.check(record, offset));
            let Some((record, end)) = checked else {
                if is_last && is_torn(&bytes, offset, used) {
                    self.torn_bytes = used - offset;
                    break;
                }
                let what = "the length or the checksum of a record is wrong";
                return Err(Error::damaged(&path, offset, what));
            };
            fullness = fullness.after(record.kind, end);
            self.add(record, dir, &path, offset)?;
            offset = end;
        }
        // A file gets its name only after its first records were flushed.
        if offset == 0 {
            return Err(Error::damaged(&path, 0, "it has no record"));
        }
        Ok(fullness)
    }

    /// Whether the checksum of a record is right. Each file begins with the checksum of the files before it.
    fn check(&mut self, record: &Record, offset: usize) -> bool {
        let data = record.data.as_deref().unwrap_or_default();
        let crc = self.crc.map(|crc| crc32c::crc32c_append(crc, data));
        let is_right =
            (record.kind == CHECKSUM) == (offset == 0) && crc.is_none_or(|crc| crc == record.crc);
        self.crc = Some(record.crc);
        is_right
    }

    fn add(
        &mut self,
        record: Record,
        dir: &Path,
        path: &Rc<Path>,
        offset: usize,
    ) -> Result<(), Error> {
        let damaged = |error| Error::damaged(path, offset, error);
        let data = record.data.unwrap_or_default();
        let committed = match record.kind {
            HARD_STATE => HardState::decode(data).map_err(damaged)?.commit,
            SNAPSHOT_MARK => SnapshotMark::decode(data).map_err(damaged)?.index,
            ENTRY => {
                let entry = RaftEntry::decode(data).map_err(damaged)?;
                let before = entry.index.saturating_sub(1);
                if before > self.last_index() && entry.term >= self.after.term {
                    return Err(gap(dir, self.last_index(), before));
                }
                let kept = before.saturating_sub(self.after.index);
                self.entries.truncate(kept.try_into().unwrap_or(usize::MAX));
                // A snapshot from the leader also replaces later entries of earlier terms.
                if entry.index > self.after.index && entry.term >= self.after.term {
                    self.entries.push(Entry {
                        sealed: entry.data,
                        changes_members: entry.kind != 0,
                        path: Rc::clone(path),
                        offset,
                    });
                }
                0
            }
            _ => 0,
        };
        self.committed = self.committed.max(committed);
        Ok(())
    }
}

fn gap(dir: &Path, after: u64, last: u64) -> Error {
    let first = after.saturating_add(1);
    let what = format!("the snapshot or log file with the entries {first} to {last} is missing");
    Error::missing(&dir.join("raft"), what)
}

/// Returns the end of the record in the frame at `offset`, and the end of the frame. They may lie behind the end of the file.
fn extent(bytes: &[u8], offset: usize) -> Option<(usize, usize)> {
    let head = u64::from_le_bytes(*bytes.get(offset..)?.first_chunk()?);
    let (len, padding) = (head & ((1 << 56) - 1), head.wrapping_neg() % 8);
    let is_right = len > 0 && head >> 56 == if padding == 0 { 0 } else { 128 + padding };
    let end = |len| usize::try_from(len).ok()?.checked_add(offset + 8);
    is_right.then_some((end(len)?, end(len + padding)?))
}

/// Returns the record in the frame at `offset`, and the end of the frame. Does not look at the checksum.
fn frame(bytes: &Bytes, offset: usize) -> Option<(Record, usize)> {
    let (end, next) = extent(bytes, offset).filter(|(_, next)| *next <= bytes.len())?;
    let body = bytes.slice(offset + 8..end);
    // This also keeps the search for later records linear in noise.
    let [8, kind, ..] = *body else { return None };
    let is_known = (METADATA..=SNAPSHOT_MARK).contains(&kind.into());
    let record = is_known.then(|| Record::decode(body))?.ok()?;
    (record.encoded_len() == end - offset - 8).then_some((record, next))
}

/// Whether the bad frame at `offset` is an incomplete write: no record follows it, and a part of it is missing or zero.
///
/// etcd does not look for later records, and so would take a zeroed sector in the middle for the end.
fn is_torn(bytes: &Bytes, offset: usize, used: usize) -> bool {
    let mut later = (offset + 8..used).step_by(8);
    if later.any(|offset| frame(bytes, offset).is_some()) {
        return false;
    }
    let Some((end, next)) = extent(bytes, offset) else {
        return true;
    };
    let mut sectors = (offset.next_multiple_of(SECTOR)..end).step_by(SECTOR);
    let is_zero = |start: usize| len_without_zeros(&bytes[start..end.min(start + SECTOR)]) == 0;
    next > bytes.len() || used < end || sectors.any(is_zero)
}

fn len_without_zeros(mut bytes: &[u8]) -> usize {
    // Comparing whole sectors is much faster than looking at each of 64 million bytes.
    while let Some(before) = bytes.strip_suffix(&[0; SECTOR]) {
        bytes = before;
    }
    bytes
        .iter()
        .rposition(|byte| *byte != 0)
        .map_or(0, |last| last + 1)
}
