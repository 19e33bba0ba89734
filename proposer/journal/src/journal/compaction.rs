//! Saves the state on a separate thread, then removes the part of the log that is no longer needed.
//!
//! That thread also removes the old checkpoint and resizes the reserve. So the writing thread does no work that grows with the state.

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, bounded};

use crate::disk::reserve::Reserve;
use crate::disk::saved;
use crate::journal::JournalState;
use crate::journal::commands::panicked;
use proposer::internal::lock;
use proposer::kit::{Checkpointer, DiskBudget};
use proposer::{CompactionLimit, LogPosition, Replica, Version};

/// How long a closing journal writes checkpoints. Service managers wait for ten seconds or more.
const CLOSE_TIME: Duration = Duration::from_secs(2);
/// A larger state would not be saved in that time.
const CLOSE_BYTES_MAX: u64 = 512 << 20;

/// Decides when to save the state, and notifies the callers that wait for it.
pub(super) struct Compaction {
    pub(super) shared: Arc<JournalState>,
    pub(super) replica: Arc<dyn Replica>,
    pub(super) reserve: Arc<Reserve>,
    pub(super) budget: DiskBudget,
    /// Number of bytes written since the last save began.
    pub(super) bytes: u64,
    /// Number of bytes written before that, until a save succeeds.
    pub(super) earlier_bytes: u64,
    /// The size of the log files that end before the newest checkpoint, in bytes.
    pub(super) kept_bytes: u64,
    /// The size of the newest checkpoint in bytes.
    pub(super) state_bytes: u64,
    /// The version at the last attempt to save the state.
    pub(super) attempted: Version,
    pub(super) saving: Option<Saving>,
    pub(super) schedule: Checkpointer<Sender<io::Result<LogPosition>>>,
}

/// A save in progress.
pub(super) struct Saving {
    pub(super) thread: JoinHandle<()>,
    result: Receiver<io::Result<Saved>>,
}

/// What a successful save has left on disk.
struct Saved {
    position: LogPosition,
    state_bytes: u64,
    /// The size of the log files that end before the state, or why the others could not be removed.
    kept_bytes: io::Result<u64>,
}

impl Compaction {
    /// Adapts the budget to the state and the disk, and removes the oldest log file if the kept ones exceed it.
    pub(super) fn follow_state(&mut self, free_bytes: u64) -> Result<(), String> {
        self.budget.observe_disk(free_bytes);
        self.budget
            .observe(self.replica.state_bytes(), self.state_bytes);
        if self.saving.is_none() && self.kept_bytes > self.kept_bytes_max() {
            // One file at a time, because commits wait meanwhile.
            self.drop_log(self.kept_bytes - 1)?;
        }
        Ok(())
    }

    fn kept_bytes_max(&self) -> u64 {
        let unsaved = self.unsaved_bytes();
        self.budget.log_bytes_max().saturating_sub(unsaved)
    }

    /// Removes the log before the checkpoint, except the entries to keep, up to `bytes_kept`. No save may be in progress.
    pub(super) fn drop_log(&mut self, bytes_kept: u64) -> Result<(), String> {
        let kept = self.shared.drop_log(bytes_kept);
        self.kept_bytes = kept.map_err(|error| error.to_string())?;
        lock(&self.shared.log_stats).bytes = self.log_bytes();
        Ok(())
    }

    /// Whether to save the state now.
    pub(super) fn is_due(&mut self, reached: Version) -> bool {
        let entries = reached.get().saturating_sub(self.attempted.get());
        let limit = self.shared.options.compact_after_entries;
        let is_log_long = self.budget.is_save_due(entries, self.bytes, limit);
        let now = Instant::now();
        let is_early = self.may_save_early() && self.budget.is_save_due_in_lull(self.bytes, now);
        self.schedule.is_due(is_log_long || is_early, now) && self.shared.is_open()
    }

    /// Whether to save the state although the journal closes.
    pub(super) fn is_due_at_close(&self) -> bool {
        let fits_in_time = self
            .replica
            .state_bytes()
            .is_some_and(|it| it <= CLOSE_BYTES_MAX);
        fits_in_time && self.may_save_early() && self.budget.is_save_due_at_close(self.bytes)
    }

    /// The budget knows only the limit in bytes.
    fn may_save_early(&self) -> bool {
        self.shared.options.compact_after_entries == CompactionLimit::Adaptive
    }

    /// Lets every save fail that takes longer than the journal may take to close.
    pub(super) fn begin_closing(&self) {
        self.shared
            .deadline
            .get_or_init(|| Instant::now() + CLOSE_TIME);
    }

    /// Whether the last save has replaced the log up to `reached`, so that another one would free nothing.
    pub(super) fn covers(&self, reached: Version) -> bool {
        !self.schedule.has_failed() && reached <= self.attempted.min(lock(&self.shared.stats).saved)
    }

    /// Returns the most that the state can have grown since it was saved, in bytes.
    pub(super) const fn unsaved_bytes(&self) -> u64 {
        self.earlier_bytes + self.bytes
    }

    /// Returns the size of the records in all log files, in bytes.
    pub(super) const fn log_bytes(&self) -> u64 {
        self.kept_bytes + self.unsaved_bytes()
    }

    /// Whether the save in progress has a result, so that [`end`](Self::end) does not wait.
    pub(super) fn is_saved(&self) -> bool {
        let saving = self.saving.as_ref();
        saving.is_some_and(|saving| !saving.result.is_empty())
    }

    /// Starts to save the state, which has reached this version. At most `bytes_kept` of the log before the state stay.
    pub(super) fn begin(&mut self, reached: Version, bytes_kept: u64) {
        self.budget.begin_save(self.bytes);
        self.earlier_bytes += std::mem::take(&mut self.bytes);
        self.attempted = reached;
        self.schedule.begin();
        let (shared, replica) = (Arc::clone(&self.shared), Arc::clone(&self.replica));
        let (reserve, mut budget) = (Arc::clone(&self.reserve), self.budget);
        let (report, result) = bounded(1);
        let thread = proposer::internal::threads::builder("journal-save");
        let spawned = thread.spawn(move || {
            let work = AssertUnwindSafe(|| {
                let (position, state_bytes) = replace_state(&shared, &*replica)?;
                budget.observe(replica.state_bytes(), state_bytes);
                let kept_bytes = shared.drop_log(bytes_kept.min(budget.log_bytes_max()));
                if kept_bytes.is_ok() {
                    reserve.resize(state_bytes);
                }
                Ok(Saved {
                    position,
                    state_bytes,
                    kept_bytes,
                })
            });
            let saved =
                catch_unwind(work).unwrap_or_else(|panic| Err(io::Error::other(panicked(&*panic))));
            let _ = report.send(saved);
            shared.wake_writer();
        });
        match spawned.map_err(proposer::internal::threads::not_started) {
            Ok(thread) => self.saving = Some(Saving { thread, result }),
            Err(error) => self.record(&Err(error)),
        }
    }

    /// Waits for the save in progress. Reports an error of the save to its waiters; the save is retried later.
    ///
    /// # Errors
    /// If removing the log has failed.
    pub(super) fn end(&mut self) -> Result<(), String> {
        let Some(Saving { thread, result }) = self.saving.take() else {
            return Ok(());
        };
        thread.join().map_err(|panic| panicked(&*panic))?;
        match result.recv().map_err(|error| error.to_string())? {
            Ok(saved) => {
                self.kept_bytes = saved.kept_bytes.map_err(|error| error.to_string())?;
                (self.state_bytes, self.earlier_bytes) = (saved.state_bytes, 0);
                self.record(&Ok(saved.position));
            }
            Err(error) => self.record(&Err(error)),
        }
        Ok(())
    }

    /// Records the result of a save, and notifies its waiters.
    fn record(&mut self, result: &io::Result<LogPosition>) {
        let waiters = match result {
            Ok(_) => self.schedule.succeed(),
            Err(_) => self.schedule.fail(Instant::now()),
        };
        let mut stats = lock(&self.shared.log_stats);
        let before = stats.checkpoint_error.take();
        stats.record_checkpoint(result.as_ref().err());
        stats.bytes = self.log_bytes();
        let news = stats
            .checkpoint_error
            .clone()
            .filter(|why| before.as_ref() != Some(why));
        drop(stats);
        if let Some(why) = news.filter(|_| self.shared.deadline.get().is_none()) {
            tracing::warn!("cannot save the state, so the log keeps growing; retrying: {why}");
        }
        for waiter in waiters {
            let result = match result {
                Ok(position) => Ok(*position),
                Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
            };
            let _ = waiter.send(result);
        }
    }
}

/// Saves the state, and removes the previous one. Returns the position of the new state, and its size in bytes.
fn replace_state(shared: &JournalState, replica: &dyn Replica) -> io::Result<(LogPosition, u64)> {
    let state_dir = &shared.state_dir;
    state_dir.check()?;
    let save = |out: &mut dyn io::Write| replica.save(&mut UntilDeadline(out, &shared.deadline));
    let position = saved::write(&state_dir.vault, save).inspect_err(|_| {
        // On a full disk, the next attempt needs the space of the unfinished file.
        let _ = saved::remove_part(state_dir.path());
    })?;
    // The path may lead to the directory of another process by now.
    state_dir.check()?;
    saved::remove_older(&state_dir.vault, position.version)?;
    let state_bytes = saved::newest_bytes(state_dir.path())?;
    lock(&shared.stats).saved = position.version;
    Ok((position, state_bytes))
}

/// Fails each write after a deadline, which may be set later.
struct UntilDeadline<'a>(&'a mut dyn io::Write, &'a OnceLock<Instant>);

impl io::Write for UntilDeadline<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self
            .1
            .get()
            .is_some_and(|deadline| Instant::now() >= *deadline)
        {
            return Err(io::Error::new(
                io::ErrorKind::TimedOut,
                "the journal has closed",
            ));
        }
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
