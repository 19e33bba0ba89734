//! What a replicated log contains, and where its entries are.
//!
//! Invariants:
//! - Each entry after `purged`, up to `last`, is in memory or has a place in a file.
//! - An entry that a queued or running write concerns is in memory. So `places`, which change only after a write, are never used
//!   for entries that were truncated or replaced meanwhile.

use std::collections::BTreeMap;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use super::{EntryId, SharedEntry};
use crate::disk::convert::Offsets;
use crate::disk::head::Boundary;
use crate::disk::notes::Notes;
use crate::disk::record::{Header, Kind, PAYLOAD_BYTES_MAX};
use proposer::Term;

/// Called once the entries are durable, or with the reason why they may not be.
pub(super) type OnDurable = Box<dyn FnOnce(io::Result<()>) + Send>;

/// A queued write.
pub(super) enum Command {
    Append(Vec<SharedEntry>, OnDurable),
    /// Removes the entries after the boundary.
    Truncate(Boundary),
    Note(Kind, Arc<[u8]>),
}

impl Command {
    pub(super) const fn is_purge(&self) -> bool {
        matches!(self, Self::Note(Kind::Purge, _))
    }
}

/// Where an entry is stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Place {
    pub(super) term: Term,
    /// The number of the log file.
    pub(super) file: u64,
    /// The offset of the record in that file, in bytes.
    pub(super) offset: u64,
    /// The size of the payload in bytes.
    pub(super) bytes: usize,
}

/// The places of durable entries, by index.
#[derive(Debug, Default)]
pub(super) struct Places {
    by_index: BTreeMap<u64, Place>,
    /// Total size of the payloads in bytes.
    bytes: u64,
    /// Where the entries end in each file that is still needed, by its number.
    ends: BTreeMap<u64, FileEnd>,
}

#[derive(Clone, Copy, Debug)]
struct FileEnd {
    /// No entry from this index on needs the file.
    next: u64,
    /// The offset after its last entry, even if that was truncated.
    bytes: u64,
}

/// A change of the places, made by a write.
#[derive(Clone, Copy, Debug)]
pub(super) enum Written {
    Entry(u64, Place),
    Truncate(Boundary),
    Purge(Boundary),
}

impl Places {
    pub(super) fn apply(&mut self, written: Written) {
        match written {
            Written::Entry(index, place) => {
                self.bytes += place.bytes as u64;
                self.by_index.insert(index, place);
                let bytes = place.offset + (Header::SIZE + place.bytes) as u64;
                let next = index + 1;
                self.ends.insert(place.file, FileEnd { next, bytes });
            }
            Written::Truncate(end) => {
                let removed = self.by_index.split_off(&end.next);
                self.bytes -= bytes(&removed);
                for file in self.ends.values_mut() {
                    file.next = file.next.min(end.next);
                }
            }
            Written::Purge(begin) => {
                let kept = self.by_index.split_off(&begin.next);
                let removed = std::mem::replace(&mut self.by_index, kept);
                self.ends.retain(|_, file| file.next > begin.next);
                self.bytes -= bytes(&removed);
            }
        }
    }

    /// Takes note that a file was converted.
    pub(super) fn relocate(&mut self, file: u64, offsets: &Offsets) {
        for place in self
            .by_index
            .values_mut()
            .filter(|place| place.file == file)
        {
            place.offset = offsets[&place.offset];
        }
    }

    /// Returns the total size of the payloads in bytes.
    pub(super) const fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Returns the size of the records in the files that are still needed, in bytes.
    pub(super) fn file_bytes(&self) -> u64 {
        self.ends.values().map(|end| end.bytes).sum()
    }

    /// Returns the last entry of the files that must go, so that the later ones take at most `bytes_max`.
    pub(super) fn surplus(&self, bytes_max: u64) -> Option<u64> {
        let mut bytes = 0;
        let mut files = self.ends.values().rev();
        let first_too_many = files.find(|end| {
            bytes += end.bytes;
            bytes > bytes_max
        });
        first_too_many?.next.checked_sub(1)
    }

    /// Returns the oldest entry's index and place.
    pub(super) fn first(&self) -> Option<(u64, Place)> {
        let first = self.by_index.first_key_value();
        first.map(|(index, place)| (*index, *place))
    }
}

/// Where to read an entry.
pub(super) enum Source {
    Memory(SharedEntry),
    Disk(u64, Place),
}

pub(super) struct State {
    /// Entries before this boundary are purged.
    pub(super) purged: Boundary,
    /// The end of the log.
    pub(super) end: Boundary,
    /// The newest entries.
    tail: BTreeMap<u64, SharedEntry>,
    tail_bytes: usize,
    tail_bytes_max: usize,
    pub(super) places: Places,
    /// The newest notes, which may not be durable yet.
    pub(super) notes: Notes,
    queue: Vec<Command>,
    failure: Option<(io::ErrorKind, String)>,
}

impl State {
    pub(super) fn cluster(&self) -> Option<u64> {
        let id = self.notes.get(Kind::Cluster)?.first_chunk()?;
        Some(u64::from_le_bytes(*id))
    }

    pub(super) fn new(
        purged: Boundary,
        end: Boundary,
        places: Places,
        notes: Notes,
        tail_bytes_max: usize,
    ) -> Self {
        // An interrupted write may have left a file without its notes. Repeat them before earlier files are removed.
        let queue = notes.iter().cloned();
        Self {
            queue: queue
                .map(|(kind, payload)| Command::Note(kind, payload))
                .collect(),
            purged,
            end,
            tail: BTreeMap::new(),
            tail_bytes: 0,
            tail_bytes_max,
            places,
            notes,
            failure: None,
        }
    }

    pub(super) fn append(
        &mut self,
        entries: Vec<SharedEntry>,
        on_durable: OnDurable,
    ) -> io::Result<()> {
        self.check()?;
        let mut end = self.end;
        for entry in &entries {
            if entry.id.index != end.next || entry.id.term < end.term {
                return Err(invalid(format!(
                    "entry {} of term {} cannot follow the log, which ends before entry {} in term {}",
                    entry.id.index, entry.id.term, end.next, end.term
                )));
            }
            if entry.payload.len() > PAYLOAD_BYTES_MAX {
                let (index, size) = (entry.id.index, entry.payload.len());
                return Err(invalid(format!(
                    "entry {index} has {size} bytes, the log takes 1 GiB at most"
                )));
            }
            end = Boundary {
                next: entry.id.index + 1,
                term: entry.id.term,
            };
        }
        self.end = end;
        for entry in &entries {
            self.tail_bytes += size(entry);
            self.tail.insert(entry.id.index, entry.clone());
        }
        self.queue.push(Command::Append(entries, on_durable));
        Ok(())
    }

    pub(super) fn truncate_after(&mut self, last: Option<u64>) -> io::Result<()> {
        self.check()?;
        let next = last.map_or(0, |last| last.saturating_add(1));
        if next == self.end.next {
            return Ok(());
        }
        if next < self.purged.next || next > self.end.next {
            return Err(invalid(format!(
                "the log cannot be truncated before entry {next}: it has the entries from {} to before {}",
                self.purged.next, self.end.next
            )));
        }
        let term = last.and_then(|last| self.term_of(last));
        self.end = Boundary {
            next,
            term: term.unwrap_or(self.purged.term),
        };
        let removed = self.tail.split_off(&next);
        self.tail_bytes -= removed.values().map(size).sum::<usize>();
        self.queue.push(Command::Truncate(self.end));
        Ok(())
    }

    pub(super) fn purge_to(&mut self, id: EntryId) -> io::Result<()> {
        self.check()?;
        let begin = Boundary {
            next: id.index.saturating_add(1),
            term: id.term,
        };
        if begin.next <= self.purged.next {
            return Ok(());
        }
        if begin.next > self.end.next {
            self.end = begin;
        }
        self.purged = begin;
        let kept = self.tail.split_off(&begin.next);
        let removed = std::mem::replace(&mut self.tail, kept);
        self.tail_bytes -= removed.values().map(size).sum::<usize>();
        self.note(Kind::Purge, begin.encode().as_slice().into())
    }

    pub(super) fn note(&mut self, kind: Kind, payload: Arc<[u8]>) -> io::Result<()> {
        self.check()?;
        self.notes.set(kind, Arc::clone(&payload));
        self.queue.push(Command::Note(kind, payload));
        Ok(())
    }

    /// Returns where to read the existing entries of a range. Stops once the size of their payloads reaches `bytes`.
    pub(super) fn sources(&self, range: Range<u64>, bytes: usize) -> Vec<Source> {
        let mut sources = Vec::new();
        let mut left = bytes;
        for index in range.start.max(self.purged.next)..range.end.min(self.end.next) {
            let (source, size) = match (self.tail.get(&index), self.places.by_index.get(&index)) {
                (Some(entry), _) => (Source::Memory(entry.clone()), entry.payload.len()),
                (None, Some(place)) => (Source::Disk(index, *place), place.bytes),
                (None, None) => unreachable!("entry {index} is in memory or has a place"),
            };
            sources.push(source);
            left = left.saturating_sub(size);
            if left == 0 {
                break;
            }
        }
        sources
    }

    /// Returns the term of an entry.
    fn term_of(&self, index: u64) -> Option<Term> {
        let in_memory = self.tail.get(&index).map(|entry| entry.id.term);
        let is_purged = index < self.purged.next;
        in_memory.or_else(|| {
            let place = self.places.by_index.get(&index).filter(|_| !is_purged);
            place.map(|place| place.term)
        })
    }

    /// Takes the queued writes. [`State::written`] or [`State::fail`] must follow.
    pub(super) fn take_queue(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.queue)
    }

    /// Takes note of a durable write. Removes old entries from memory if they take too much.
    pub(super) fn written(&mut self, written: Vec<Written>) {
        for change in written {
            self.places.apply(change);
        }
        // The entries from here on are not durable yet, or not in their places.
        let queued = self.queue.iter().filter_map(|command| match command {
            Command::Append(entries, _) => entries.first().map(|entry| entry.id.index),
            Command::Truncate(end) => Some(end.next),
            Command::Note(..) => None,
        });
        let durable = queued.min().unwrap_or(u64::MAX);
        while self.tail_bytes > self.tail_bytes_max
            && let Some(first) = self.tail.first_entry()
            && *first.key() < durable
        {
            self.tail_bytes -= size(&first.remove());
        }
    }

    /// Ends the log with an error. Returns the writes that were queued meanwhile.
    pub(super) fn fail(&mut self, error: &io::Error) -> Vec<Command> {
        self.failure = Some((error.kind(), error.to_string()));
        self.take_queue()
    }

    /// Fails if the log has failed.
    pub(super) fn check(&self) -> io::Result<()> {
        match &self.failure {
            Some((kind, what)) => Err(io::Error::new(*kind, what.clone())),
            None => Ok(()),
        }
    }
}

fn bytes(places: &BTreeMap<u64, Place>) -> u64 {
    places.values().map(|place| place.bytes as u64).sum()
}

/// Returns the memory that an entry takes, in bytes.
fn size(entry: &SharedEntry) -> usize {
    size_of::<SharedEntry>() + entry.payload.len()
}

fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, what)
}
