//! Gives openraft its log: a [`Log`] of records, and the newest entries decoded in memory.
//!
//! The leader reads each entry once per follower and once to apply it. Nearly all of these reads are served from memory.

use std::collections::VecDeque;
use std::fmt::{Debug, Display};
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, stream};
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend};
use proposer::kit::WeakReplica;
use proposer::{Proposal, ProposalId, Term};
use proposer_journal::internal::{self as log, EntryId, EntryKind};
use tokio::time::sleep;

use crate::base::blocking::with_descriptors;
use crate::base::codec::{Decoder, Encode, decode_content, encode_content, malformed};
use crate::base::large::{freed_aside, is_large};
use crate::base::sync::lock;
use crate::base::types::{Entry, Group, LogId, Types, Vote};
use crate::shared::MemberState;
use crate::storage::log::Log;

/// Encoded size of the entries to keep in memory: as much as a journal keeps. One larger entry may come on top.
const MEMORY_BYTES_MAX: usize = 16 << 20;
/// Minimum time for which they stay there, within that size.
const MEMORY_TIME: Duration = Duration::from_secs(2);
/// Encoded size after which a message to a follower is full; a single entry may be larger.
const MESSAGE_BYTES_MAX: usize = 1 << 20;

/// Clones share the log.
#[derive(Clone)]
pub(crate) struct LogStore {
    log: Arc<dyn Log>,
    shared: Arc<MemberState>,
    newest: Arc<Mutex<Newest>>,
    /// Encoded size of the entries appended since the committed position was saved.
    appended_bytes: usize,
    /// The last entry that is known to be committed. Only debug assertions read it.
    committed: Option<LogId>,
}

/// The newest entries of the log, each with its encoded size.
struct Newest {
    entries: VecDeque<(Entry, usize)>,
    bytes: usize,
}

impl LogStore {
    pub(crate) fn new(log: Arc<dyn Log>, shared: Arc<MemberState>) -> Self {
        shared.peers.hold(log.last().map(log_id));
        let newest = Newest {
            entries: VecDeque::new(),
            bytes: 0,
        };
        Self {
            log,
            shared,
            newest: Arc::new(Mutex::new(newest)),
            appended_bytes: 0,
            committed: None,
        }
    }

    /// Evicts entries after a moment, again and again. Decoded, they take many times their size, and keep deleted objects in memory.
    ///
    /// `applied` returns the index of the last applied entry. Reading a later one back would make a second copy of its objects.
    pub(crate) async fn evict_old(self, applied: impl Fn() -> Option<u64>) {
        loop {
            let last = self.log.last();
            sleep(MEMORY_TIME).await;
            if let Some(last) = last.map(|last| last.index).min(applied()) {
                self.evict_through(last);
            }
        }
    }

    fn evict_through(&self, index: u64) {
        let mut newest = lock(&self.newest);
        let evicted = newest
            .entries
            .partition_point(|(entry, _)| entry.log_id.index <= index);
        let places = evicted..newest.entries.len();
        let evicted = newest.keep(places);
        drop(newest);
        drop(evicted);
    }

    /// Returns the entries of a range until their encoded size reaches `bytes`; at least one, if there is any.
    async fn read(
        &self,
        range: impl RangeBounds<u64>,
        bytes: usize,
        convert: fn(&log::SharedEntry, &WeakReplica) -> io::Result<Entry>,
    ) -> io::Result<Vec<Entry>> {
        let start = match range.start_bound() {
            Bound::Included(start) => *start,
            Bound::Excluded(before) => before + 1,
            Bound::Unbounded => 0,
        };
        let end = match range.end_bound() {
            Bound::Included(last) => last + 1,
            Bound::Excluded(end) => *end,
            Bound::Unbounded => u64::MAX,
        };
        let range = start..end;
        // Clone them first, because they may be evicted while older ones are read.
        let (in_memory, newest) = lock(&self.newest).range(&range);
        let mut size = 0;
        let mut entries = Vec::new();
        if range.start < in_memory {
            let (log, older) = (Arc::clone(&self.log), range.start..range.end.min(in_memory));
            for mut entry in with_descriptors(move || log.read(older, bytes)).await? {
                entry.payload = freed_aside(entry.payload);
                size += entry.payload.len();
                entries.push(convert(&entry, &self.shared.replica)?);
            }
        }
        for (entry, len) in newest {
            if size >= bytes {
                break;
            }
            size += len;
            entries.push(entry);
        }
        Ok(entries)
    }
}

impl Newest {
    /// Returns the index of the oldest entry, and the entries in a range.
    fn range(&self, range: &Range<u64>) -> (u64, Vec<(Entry, usize)>) {
        let Some((oldest, _)) = self.entries.front() else {
            return (u64::MAX, Vec::new());
        };
        let oldest = oldest.log_id.index;
        let place =
            |index: u64| usize::try_from(index.saturating_sub(oldest)).unwrap_or(usize::MAX);
        let end = place(range.end).min(self.entries.len());
        let entries = self.entries.range(place(range.start).min(end)..end);
        (oldest, entries.cloned().collect())
    }

    /// Keeps the entries at these places, and returns the others. Drop them without the lock, because payloads are user code.
    fn keep(&mut self, places: Range<usize>) -> impl Drop + use<> {
        let mut removed = self.entries.split_off(places.end);
        removed.extend(self.entries.drain(..places.start));
        self.bytes -= removed
            .iter()
            .map(|(_, bytes)| counted(*bytes))
            .sum::<usize>();
        removed
    }
}

impl RaftLogReader<Types> for LogStore {
    async fn try_get_log_entries<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> io::Result<Vec<Entry>> {
        self.read(range, usize::MAX, decode).await
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        self.read(start..end, MESSAGE_BYTES_MAX, stored).await
    }

    async fn entries_stream<R: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: R,
    ) -> impl Stream<Item = io::Result<Entry>> + OptionalSend {
        stream::iter(match self.read(range, usize::MAX, stored).await {
            Ok(entries) => entries.into_iter().map(Ok).collect(),
            Err(error) => vec![Err(error)],
        })
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let vote = self.log.vote();
        vote.map(|vote| Decoder(&vote).vote()).transpose()
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        Ok(LogState {
            last_purged_log_id: self.log.purged().map(log_id),
            last_log_id: self.log.last().map(log_id),
        })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        let mut encoded = Vec::new();
        encoded.vote(vote);
        // First, so that a leader that votes for its successor takes no more proposals, even if its disk hangs.
        self.shared.note_vote(vote);
        // openraft stands still during this call, and a new leader must send heartbeats at once. Raft needs only the term and the
        // candidate on disk, not that the candidate has won. No entry was appended since they were stored.
        let stored = self.read_vote().await?;
        debug_assert!(
            stored <= Some(*vote),
            "votes only grow, but {vote} follows {stored:?}"
        );
        if vote.committed && stored.is_some_and(|stored| stored.leader_id == vote.leader_id) {
            return self.log.queue_vote(&encoded);
        }
        let _flush = self.shared.peers.flushes.begin(0);
        let saved = Arc::clone(&self.log).save_vote_aside(encoded).await;
        let timeout = self.shared.options.election_timeout;
        self.shared.campaign.postpone(timeout);
        saved
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        let before = std::mem::replace(&mut self.committed, committed);
        debug_assert!(
            before <= committed,
            "the committed position only grows, but {committed:?} follows {before:?}"
        );
        // A lone member applies its whole log before it leads. But openraft reads all entries after the saved position at once.
        if self.shared.is_alone() && self.appended_bytes < MEMORY_BYTES_MAX {
            return Ok(());
        }
        self.appended_bytes = 0;
        let mut encoded = Vec::new();
        encoded.log_id(committed.as_ref());
        self.log.save_committed(&encoded)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        let committed = self.log.committed();
        let stored = committed.map_or(Ok(None), |committed| Decoder(&committed).log_id())?;
        self.committed = self.committed.max(stored);
        Ok(stored)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let (mut encoded, mut largest, mut before_oversized) = (Vec::new(), 0, 0);
        let mut newest = lock(&self.newest);
        for entry in entries {
            debug_assert!(
                self.committed < Some(entry.log_id),
                "{} would replace a committed entry",
                entry.log_id
            );
            self.shared.peers.hold(Some(entry.log_id));
            encoded.push(encode(&entry));
            let len = encoded.last().map_or(0, |entry| entry.payload.len());
            self.appended_bytes += len;
            largest = largest.max(len);
            if len > MEMORY_BYTES_MAX {
                before_oversized = newest.entries.len();
            }
            newest.bytes += counted(len);
            newest.entries.push_back((entry, len));
        }
        let mut bytes = newest.bytes;
        let evicted = newest.entries.iter().take_while(|(_, len)| {
            let is_over = bytes > MEMORY_BYTES_MAX;
            bytes -= counted(*len);
            is_over
        });
        let places = evicted.count().max(before_oversized)..newest.entries.len();
        let evicted = newest.keep(places);
        drop(newest);
        drop(evicted);
        let flush = self.shared.peers.flushes.begin(largest);
        let on_durable = Box::new(move |result: io::Result<()>| {
            drop(flush);
            callback.io_completed(result.map_err(unwritable));
        });
        if self.shared.is_alone() {
            // Nobody else waits for this thread, and another one would take longer to wake than the rest of the work.
            return self
                .log
                .append_and_flush(encoded, on_durable)
                .map_err(unwritable);
        }
        self.log.append(encoded, on_durable)
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let end = self.log.last().map(|last| last.index);
        let last = last.map(|last| last.index).min(end);
        let committed = self.committed.map(|committed| committed.index).min(end);
        debug_assert!(
            last >= committed,
            "nothing committed is truncated, but {committed:?} lies after {last:?}"
        );
        self.log.truncate_after(last)?;
        let mut newest = lock(&self.newest);
        let kept = newest
            .entries
            .partition_point(|(entry, _)| Some(entry.log_id.index) <= last);
        let removed = newest.keep(0..kept);
        drop(newest);
        drop(removed);
        Ok(())
    }

    async fn purge(&mut self, last: LogId) -> io::Result<()> {
        self.log.purge_to(entry_id(last))?;
        self.evict_through(last.index);
        Ok(())
    }
}

/// Returns how much of [`MEMORY_BYTES_MAX`] an entry takes. An oversized entry evicts all earlier ones instead.
const fn counted(bytes: usize) -> usize {
    if bytes > MEMORY_BYTES_MAX { 0 } else { bytes }
}

fn unwritable(error: impl Display) -> io::Error {
    io::Error::other(format!("cannot write to the disk: {error}"))
}

pub(crate) fn encode(entry: &Entry) -> log::SharedEntry {
    let (kind, payload) = match &entry.payload {
        EntryPayload::Blank => (EntryKind::Blank, Bytes::new()),
        EntryPayload::Normal(group) => (EntryKind::Group, group.encoded().clone()),
        content @ EntryPayload::Membership(_) => (EntryKind::Membership, encode_content(content)),
    };
    let id = entry_id(entry.log_id);
    log::SharedEntry { id, kind, payload }
}

/// Like [`decode`], but leaves proposals encoded. A leader that decoded the backlog of a follower would have no time for its writers.
fn stored(entry: &log::SharedEntry, replica: &WeakReplica) -> io::Result<Entry> {
    if entry.kind != EntryKind::Group {
        return decode(entry, replica);
    }
    let payload = EntryPayload::Normal(Group::stored(entry.payload.clone()));
    let log_id = log_id(entry.id);
    Ok(Entry { log_id, payload })
}

/// Decodes an entry. The proposals of a large one stay encoded until it is applied.
pub(crate) fn decode(entry: &log::SharedEntry, replica: &WeakReplica) -> io::Result<Entry> {
    let payload = match entry.kind {
        EntryKind::Blank => EntryPayload::Blank,
        // Written by a journal, before this node became a member of a cluster.
        EntryKind::Transaction {
            version,
            epoch,
            incarnation,
        } => {
            let id = ProposalId {
                term: entry.id.term,
                incarnation,
                version,
            };
            let payload = replica.decode(&entry.payload).map_err(malformed)?;
            EntryPayload::Normal(Group::new(vec![Proposal { id, epoch, payload }]))
        }
        EntryKind::Group | EntryKind::Membership => match decode_content(entry.payload.clone())? {
            EntryPayload::Normal(group) if !is_large(entry.payload.len()) => {
                EntryPayload::Normal(group.decoded(replica)?)
            }
            content => content,
        },
    };
    let log_id = log_id(entry.id);
    Ok(Entry { log_id, payload })
}

pub(crate) const fn log_id(id: EntryId) -> LogId {
    let leader_id = openraft::vote::leader_id_std::CommittedLeaderId {
        term: id.term.get(),
    };
    LogId {
        leader_id,
        index: id.index,
    }
}

pub(crate) const fn entry_id(id: LogId) -> EntryId {
    EntryId {
        term: Term::new(id.leader_id.term),
        index: id.index,
    }
}
