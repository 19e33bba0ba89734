//! A disk that takes its time, may hang or fail, and forgets what it has not written when the power fails.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use std::{fs, io};

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use proposer::testing::Random;
use proposer_journal::JournalOptions;
use proposer_journal::internal::{EntryId, RaftLog, SharedEntry};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::base::sync::lock;
use crate::storage::log::{Log, MemoryLog, OnDurable};

/// Longest time of a flush in milliseconds, for different disks. Now and then one takes five times as long.
const FLUSH_MS_MAX: [usize; 3] = [2, 8, 60];
/// Interval at which to look whether a disk that hangs works again.
const HANG_POLL: Duration = Duration::from_millis(50);

/// The disk of one member. Its log is a real [`RaftLog`], which is opened again whenever the power returns.
pub(super) struct Disk {
    dir: TempDir,
    log: Arc<LateLog>,
}

/// A log whose writes become durable later, in order.
pub(super) struct LateLog {
    /// What the member reads: everything that it wrote.
    written: MemoryLog,
    durable: Mutex<Durable>,
}

#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
struct Durable {
    /// `None` without power.
    log: Option<RaftLog>,
    queue: VecDeque<Write>,
    is_flushing: bool,
    hangs: bool,
    hangs_after_vote: bool,
    fails: bool,
    flush_ms_max: usize,
    /// The time that every flush takes, besides its random time.
    delay: Duration,
    random: Random,
}

enum Write {
    Append(Vec<SharedEntry>, OnDurable),
    Truncate(Option<u64>),
    Purge(EntryId),
    Committed(Vec<u8>),
    Vote(Vec<u8>),
}

impl Disk {
    pub(super) fn new(random: Random) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let log = Arc::new(LateLog::open(&dir, random));
        Self { dir, log }
    }

    /// Returns a disk with the same durable content.
    pub(super) fn copy(&self) -> Self {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("log")).unwrap();
        for folder in ["", "log"] {
            for file in fs::read_dir(self.dir.path().join(folder)).unwrap() {
                let file = file.unwrap();
                if file.file_type().unwrap().is_file() {
                    fs::copy(file.path(), dir.path().join(folder).join(file.file_name())).unwrap();
                }
            }
        }
        let log = LateLog::open(&dir, lock(&self.log.durable).random.clone());
        let log = Arc::new(log);
        Self { dir, log }
    }

    pub(super) fn log(&self) -> Arc<LateLog> {
        Arc::clone(&self.log)
    }

    /// Completes no flush until [`resume`](Self::resume), or until the power fails.
    pub(super) fn hang(&self) {
        lock(&self.log.durable).hangs = true;
    }

    /// Stores one more vote, and then begins to [`hang`](Self::hang).
    pub(super) fn hang_after_vote(&self) {
        lock(&self.log.durable).hangs_after_vote = true;
    }

    /// Lets every flush take longer, until the power fails.
    pub(super) fn slow_down(&self, delay: Duration) {
        lock(&self.log.durable).delay = delay;
    }

    /// Lets the next flush fail and lose its data. The disk then refuses everything until the power has failed.
    pub(super) fn fail(&self) {
        lock(&self.log.durable).fails = true;
    }

    pub(super) fn resume(&self) {
        if std::mem::take(&mut lock(&self.log.durable).hangs) {
            self.log.flush();
        }
    }

    /// Loses the writes that are not durable, except for some of the first ones. A disk that [fails](Self::fail) loses all.
    pub(super) fn lose_power(&mut self) {
        let mut durable = lock(&self.log.durable);
        let kept_max = if durable.fails {
            0
        } else {
            durable.queue.len()
        };
        let kept = durable.random.below(kept_max + 1);
        let written = durable.flush(kept);
        (durable.log, durable.queue, durable.hangs) = (None, VecDeque::new(), false);
        let random = durable.random.clone();
        drop(durable);
        drop(written);
        self.log = Arc::new(LateLog::open(&self.dir, random));
    }
}

impl LateLog {
    fn open(dir: &TempDir, mut random: Random) -> Self {
        let log = RaftLog::open(dir.path(), &JournalOptions::default()).unwrap();
        let written = MemoryLog::default();
        if let Some(purged) = log.purged() {
            written.purge_to(purged).unwrap();
        }
        let entries = log.read_shared(0..u64::MAX, usize::MAX).unwrap();
        written.append(entries, Box::new(drop)).unwrap();
        if let Some(cluster) = log.cluster() {
            written.save_cluster(cluster).unwrap();
        }
        if let Some(vote) = log.vote() {
            written.save_vote(&vote).unwrap();
        }
        if let Some(committed) = log.committed() {
            written.save_committed(&committed).unwrap();
        }
        let durable = Mutex::new(Durable {
            log: Some(log),
            queue: VecDeque::new(),
            is_flushing: false,
            hangs: false,
            hangs_after_vote: false,
            fails: false,
            flush_ms_max: FLUSH_MS_MAX[random.below(FLUSH_MS_MAX.len())],
            delay: Duration::ZERO,
            random,
        });
        Self { written, durable }
    }

    /// Adds a write to the queue, unless the power is off.
    fn queue(&self, write: Write) -> io::Result<()> {
        let mut durable = lock(&self.durable);
        durable.log.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        durable.queue.push_back(write);
        Ok(())
    }

    /// Flushes until the queue is empty. A write that is queued during a flush waits for the next one.
    async fn flush_slowly(&self, delay: Duration) {
        let queued = || lock(&self.durable).queue.len();
        while let count @ 1.. = queued() {
            sleep(delay).await;
            self.flush_first(count);
        }
    }

    fn flush(&self) {
        self.flush_first(usize::MAX);
    }

    fn flush_first(&self, count: usize) {
        let mut durable = lock(&self.durable);
        if durable.fails {
            let lost = std::mem::take(&mut durable.queue);
            durable.log = None;
            drop(durable);
            for write in lost {
                if let Write::Append(_, on_durable) = write {
                    on_durable(Err(io::Error::other("the disk has failed")));
                }
            }
            return;
        }
        let count = if durable.hangs { 0 } else { count };
        let callbacks = durable.flush(count);
        drop(durable);
        for on_durable in callbacks {
            on_durable(Ok(()));
        }
    }
}

impl Durable {
    /// Makes the first `count` writes durable, and returns their callbacks.
    fn flush(&mut self, count: usize) -> Vec<OnDurable> {
        let Some(log) = &self.log else {
            return Vec::new();
        };
        let count = count.min(self.queue.len());
        let mut callbacks = Vec::new();
        for write in self.queue.drain(..count) {
            match write {
                Write::Append(entries, on_durable) => {
                    log.append_and_flush_shared(entries, drop).unwrap();
                    callbacks.push(on_durable);
                }
                Write::Truncate(last) => log.truncate_after(last).unwrap(),
                Write::Purge(last) => log.purge_to(last).unwrap(),
                Write::Committed(last) => log.save_committed(&last).unwrap(),
                Write::Vote(vote) => log.save_vote(&vote).unwrap(),
            }
        }
        callbacks
    }
}

/// The disk, as a member uses it.
pub(super) struct Connected(pub(super) Arc<LateLog>);

impl Log for Connected {
    fn last(&self) -> Option<EntryId> {
        self.0.written.last()
    }

    fn purged(&self) -> Option<EntryId> {
        self.0.written.purged()
    }

    fn append(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.0.queue(Write::Append(entries.clone(), on_durable))?;
        self.0.written.append(entries, Box::new(drop))?;
        let mut durable = lock(&self.0.durable);
        if !std::mem::replace(&mut durable.is_flushing, true) {
            let is_slow = durable.random.one_in(50);
            let ms_max = durable.flush_ms_max * if is_slow { 5 } else { 1 };
            let ms = durable.random.below(ms_max);
            let (log, delay) = (Arc::clone(&self.0), durable.delay);
            tokio::spawn(async move {
                sleep(Duration::from_millis(ms as u64)).await;
                if !delay.is_zero() {
                    log.flush_slowly(delay).await;
                }
                lock(&log.durable).is_flushing = false;
                log.flush();
            });
        }
        Ok(())
    }

    fn append_and_flush(&self, entries: Vec<SharedEntry>, on_durable: OnDurable) -> io::Result<()> {
        self.0.queue(Write::Append(entries.clone(), on_durable))?;
        self.0.written.append(entries, Box::new(drop))?;
        self.0.flush();
        Ok(())
    }

    fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>> {
        self.0.written.read(range, bytes)
    }

    fn truncate_after(&self, last: Option<u64>) -> io::Result<()> {
        self.0.queue(Write::Truncate(last))?;
        self.0.written.truncate_after(last)
    }

    fn purge_to(&self, last: EntryId) -> io::Result<()> {
        self.0.queue(Write::Purge(last))?;
        self.0.written.purge_to(last)
    }

    fn vote(&self) -> Option<Arc<[u8]>> {
        self.0.written.vote()
    }

    fn save_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.0.flush();
        let mut durable = lock(&self.0.durable);
        durable.hangs |= std::mem::take(&mut durable.hangs_after_vote);
        let log = durable.log.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        log.save_vote(vote)?;
        self.0.written.save_vote(vote)
    }

    fn queue_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.0.queue(Write::Vote(vote.to_vec()))?;
        self.0.written.save_vote(vote)
    }

    fn save_vote_aside(self: Arc<Self>, vote: Vec<u8>) -> BoxFuture<'static, io::Result<()>> {
        async move {
            let (ms, delay) = {
                let durable = &mut *lock(&self.0.durable);
                (durable.random.below(durable.flush_ms_max), durable.delay)
            };
            sleep(delay + Duration::from_millis(ms as u64)).await;
            while lock(&self.0.durable).hangs {
                sleep(HANG_POLL).await;
            }
            self.save_vote(&vote)
        }
        .boxed()
    }

    fn cluster(&self) -> Option<u64> {
        self.0.written.cluster()
    }

    fn save_cluster(&self, id: u64) -> io::Result<()> {
        let durable = lock(&self.0.durable);
        let log = durable.log.as_ref().ok_or(io::ErrorKind::BrokenPipe)?;
        log.save_cluster(id)?;
        self.0.written.save_cluster(id)
    }

    fn committed(&self) -> Option<Arc<[u8]>> {
        self.0.written.committed()
    }

    fn save_committed(&self, last: &[u8]) -> io::Result<()> {
        self.0.queue(Write::Committed(last.to_vec()))?;
        self.0.written.save_committed(last)
    }
}
