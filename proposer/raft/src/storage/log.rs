//! The log of a member: on disk, or in memory behind the same interface.

use std::collections::VecDeque;
use std::io;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use proposer_journal::internal::{EntryId, RaftLog, SharedEntry};

use crate::base::blocking::blocking;
use crate::base::sync::lock;

/// Called when entries are durable, or cannot be written.
pub(crate) type OnDurable = Box<dyn FnOnce(io::Result<()>) + Send>;

/// What a member needs of its log. [`RaftLog`] describes the methods.
pub(crate) trait Log: Send + Sync + 'static {
    fn last(&self) -> Option<EntryId>;
    fn purged(&self) -> Option<EntryId>;
    fn append(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()>;
    fn append_and_flush(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()>;
    fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>>;
    fn truncate_after(&self, last: Option<u64>) -> io::Result<()>;
    fn purge_to(&self, last: EntryId) -> io::Result<()>;
    fn vote(&self) -> Option<Arc<[u8]>>;
    fn save_vote(&self, vote: &[u8]) -> io::Result<()>;
    fn cluster(&self) -> Option<u64>;
    fn save_cluster(&self, id: u64) -> io::Result<()>;
    fn committed(&self) -> Option<Arc<[u8]>>;
    fn save_committed(&self, last: &[u8]) -> io::Result<()>;

    fn queue_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.save_vote(vote)
    }

    /// Saves a vote on another thread. If the disk hangs, the member's thread must go on to report that.
    fn save_vote_aside(self: Arc<Self>, vote: Vec<u8>) -> BoxFuture<'static, io::Result<()>> {
        async move { blocking(move || self.save_vote(&vote)).await? }.boxed()
    }
}

impl Log for RaftLog {
    fn last(&self) -> Option<EntryId> {
        self.last()
    }

    fn purged(&self) -> Option<EntryId> {
        self.purged()
    }

    fn append(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.append_shared(entries, on_durable)
    }

    fn append_and_flush(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.append_and_flush_shared(entries, on_durable)
    }

    fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>> {
        self.read_shared(range, bytes)
    }

    fn truncate_after(&self, last: Option<u64>) -> io::Result<()> {
        self.truncate_after(last)
    }

    fn purge_to(&self, last: EntryId) -> io::Result<()> {
        self.purge_to(last)
    }

    fn vote(&self) -> Option<Arc<[u8]>> {
        self.vote()
    }

    fn save_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.save_vote(vote)
    }

    fn queue_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.queue_vote(vote)
    }

    fn cluster(&self) -> Option<u64> {
        self.cluster()
    }

    fn save_cluster(&self, id: u64) -> io::Result<()> {
        self.save_cluster(id)
    }

    fn committed(&self) -> Option<Arc<[u8]>> {
        self.committed()
    }

    fn save_committed(&self, last: &[u8]) -> io::Result<()> {
        self.save_committed(last)
    }
}

/// A log in memory. Entries count as durable immediately.
#[derive(Debug, Default)]
pub(crate) struct MemoryLog(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    purged: Option<EntryId>,
    entries: VecDeque<SharedEntry>,
    vote: Option<Arc<[u8]>>,
    cluster: Option<u64>,
    committed: Option<Arc<[u8]>>,
}

impl Log for MemoryLog {
    fn last(&self) -> Option<EntryId> {
        let state = lock(&self.0);
        state.entries.back().map(|last| last.id).or(state.purged)
    }

    fn purged(&self) -> Option<EntryId> {
        lock(&self.0).purged
    }

    fn append(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        lock(&self.0).entries.extend(entries);
        on_durable(Ok(()));
        Ok(())
    }

    fn append_and_flush(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.append(entries, on_durable)
    }

    fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>> {
        let state = lock(&self.0);
        let place = |index| {
            state
                .entries
                .partition_point(|entry| entry.id.index < index)
        };
        let (start, end) = (place(range.start), place(range.end));
        let mut size = 0;
        let entries = state
            .entries
            .range(start..end.max(start))
            .take_while(|entry| {
                let has_room = size < bytes;
                size += entry.payload.len();
                has_room
            });
        Ok(entries.cloned().collect())
    }

    fn truncate_after(&self, last: Option<u64>) -> io::Result<()> {
        let mut state = lock(&self.0);
        let kept = state
            .entries
            .partition_point(|entry| Some(entry.id.index) <= last);
        state.entries.truncate(kept);
        Ok(())
    }

    fn purge_to(&self, last: EntryId) -> io::Result<()> {
        let mut state = lock(&self.0);
        let purged = state
            .entries
            .partition_point(|entry| entry.id.index <= last.index);
        state.entries.drain(..purged);
        state.purged = Some(last);
        Ok(())
    }

    fn vote(&self) -> Option<Arc<[u8]>> {
        lock(&self.0).vote.clone()
    }

    fn save_vote(&self, vote: &[u8]) -> io::Result<()> {
        lock(&self.0).vote = Some(vote.into());
        Ok(())
    }

    fn cluster(&self) -> Option<u64> {
        lock(&self.0).cluster
    }

    fn save_cluster(&self, id: u64) -> io::Result<()> {
        lock(&self.0).cluster = Some(id);
        Ok(())
    }

    fn committed(&self) -> Option<Arc<[u8]>> {
        lock(&self.0).committed.clone()
    }

    fn save_committed(&self, last: &[u8]) -> io::Result<()> {
        lock(&self.0).committed = Some(last.into());
        Ok(())
    }
}
