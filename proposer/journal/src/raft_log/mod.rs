//! The log of a cluster member on disk, for an implementation of Raft.
//!
//! It stores entries with opaque payloads, and knows nothing of elections or replication. It shares the files, checksums and
//! guards of [`Journal`](crate::Journal), and can continue its log; the crate's page describes them.
//!
//! # Order
//! All writes are durable in the order of the calls. Those that queue up while the disk is busy share the next flush.
//!
//! # Failure
//! After an error of the disk, the log accepts no more writes until it is opened again. What failed may or may not be durable.
//! No write needs a free descriptor: without one, the log stays in its current file.

mod damage;
mod entry;
mod read;
mod recover;
mod state;
mod stopped;
mod takeover;
mod writer;

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread::{self, JoinHandle};
use std::{fmt, io, mem};

use bytes::Bytes;

use self::entry::converted;
use self::recover::recover;
use self::state::{Command, OnDurable, State};
use self::writer::{REMOVED_BYTES_MAX, Writer};
use crate::JournalOptions;
use crate::disk::convert::convert;
use crate::disk::disk_space::DiskSpace;
use crate::disk::head::Boundary;
use crate::disk::log::{CHECK_INTERVAL, Log};
use crate::disk::record::Kind;
use crate::disk::reserve::{Reserve, is_full};
use crate::disk::saved;
use crate::disk::state_dir::StateDir;
use proposer::Key;
use proposer::StartError;
use proposer::internal::lock;
use proposer::kit::DiskBudget;
use proposer::process::Process;

pub use crate::disk::files::{failed, io_failed, paths_in};
pub use crate::disk::mode::Mode;
pub use crate::disk::state_dir::{has_data, has_log};
pub use crate::disk::stored_file::{NewFile, StoredFile};
pub use crate::disk::vault::Vault;
pub use crate::journal::commands::panicked;
pub use crate::running_time::{RunningTime, Ticker};
pub use damage::{ADVICE, advise, advise_io, damaged};
pub use entry::{Entry, EntryId, EntryKind, SharedEntry};
pub use stopped::{StoppedDir, StoppedLog};

/// Free disk space below which the disk counts as full: as much as may be written before the next check.
const FREE_BYTES_MIN: u64 = 1 << 20;

/// Disk space that a restore must leave for the heads of records and files, and for votes.
const SPARE_BYTES: u64 = 256 << 10;

/// The log of a cluster member, in a directory that only one process can use at a time. Dropping it flushes everything.
pub struct RaftLog {
    core: Arc<LogCore>,
    /// Whether a journal committed transactions before entry 0.
    has_unnumbered_history: bool,
    /// Wakes the log thread, which ends when this is dropped.
    wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

/// Lock order: `writer`, `reserve`, the names of the vault, `state`.
struct LogCore {
    /// Held during a flush and its callbacks.
    writer: Mutex<Writer>,
    reserve: Arc<Reserve>,
    /// Held only briefly.
    state: Mutex<State>,
    /// The size at which the budget wants a new file. The options may want it earlier.
    file_bytes_max: AtomicU64,
    free_bytes: AtomicU64,
    is_disk_low: AtomicBool,
    is_disk_full: Arc<AtomicBool>,
    state_dir: Arc<StateDir>,
    /// Last, so that the files are closed before the directory is unlocked.
    owner: Owner,
}

/// The process that has opened the log, and the directory that it has locked.
struct Owner(Process, Arc<StateDir>);

impl Drop for Owner {
    /// Closing the file would not end the lock while a forked child has a copy of the descriptor.
    fn drop(&mut self) {
        if self.0.is_current() {
            self.1.unlock();
        }
    }
}

impl RaftLog {
    /// Opens the log in a directory, and creates both if necessary. Of the options, only those for files and for the bytes in memory
    /// apply.
    ///
    /// # Errors
    /// If another process uses the directory, or the log is damaged or incomplete. Nothing on disk was changed then.
    pub fn open(dir: impl AsRef<Path>, options: &JournalOptions) -> Result<Self, StartError> {
        Self::in_vault(
            &Vault::open(dir.as_ref(), None, &[]).map_err(advise)?,
            options,
        )
    }

    /// Like [`open`](Self::open), with the keys of the directory. Plain files stay until [`set_key`](Self::set_key).
    ///
    /// # Errors
    /// Like [`open`](Self::open).
    pub fn in_vault(vault: &Arc<Vault>, options: &JournalOptions) -> Result<Self, StartError> {
        let state_dir = Arc::new(StateDir::of(Arc::clone(vault)).map_err(advise)?);
        let found = recover(&state_dir, options.memory_bytes_max).map_err(advise)?;
        let path = state_dir.path();
        saved::remove_part(path).map_err(failed(path))?;
        let reserve = Arc::new(Reserve::of(&state_dir));
        let open = || {
            let log = Log::open(&state_dir, options, found.end, found.files.last())?;
            if log.has_old_format() {
                // This file cannot number entries.
                return Err(failed(path)(log.rotation_error()));
            }
            Ok(log)
        };
        let log = match open() {
            Err(StartError::Io { source, .. }) if is_full(&source) => {
                reserve.release();
                open()?
            }
            log => log?,
        };
        let state_bytes = saved::newest_bytes(path).map_err(failed(path))?;
        let disk_space = DiskSpace::new(Arc::clone(&reserve), &state_dir, state_bytes);
        let current = log.file().number;
        let files = found.files.files.into_iter().map(|(_, file)| file);
        let mut notes = found.state.notes.clone();
        // Every new file says what was purged. Otherwise a missing file before it could not be noticed.
        notes.set(Kind::Purge, found.state.purged.encode().as_slice().into());
        let core = Arc::new(LogCore {
            writer: Mutex::new(Writer {
                log,
                disk_space,
                is_reserve_used: false,
                notes,
                old_files: files.filter(|file| file.number < current).collect(),
                first_needed: 0,
                state_dir: Arc::clone(&state_dir),
            }),
            reserve,
            state: Mutex::new(found.state),
            file_bytes_max: AtomicU64::new(u64::MAX),
            free_bytes: AtomicU64::new(0),
            is_disk_low: AtomicBool::new(false),
            is_disk_full: Arc::default(),
            owner: Owner(Process::current(), Arc::clone(&state_dir)),
            state_dir,
        });
        core.note_disk_space(&lock(&core.writer));
        // The receiver of `crossbeam_channel` yields the processor several times before it sleeps, which delays the next flush.
        let (wake, woken) = sync_channel(1);
        let of_thread = Arc::clone(&core);
        let thread = proposer::internal::threads::builder("raft-log")
            .spawn(move || of_thread.run(&woken))
            .map_err(proposer::internal::threads::not_started)
            .map_err(failed(vault.dir()))?;
        let log = Self {
            core,
            has_unnumbered_history: found.has_unnumbered_history,
            wake: Some(wake),
            thread: Some(thread),
        };
        if found.is_journal && log.last().is_none() {
            let begun = log.begin_numbering(found.end.led.next());
            begun.map_err(failed(vault.dir()))?;
        }
        Ok(log)
    }

    /// Returns the keys of the directory.
    #[must_use]
    pub fn vault(&self) -> &Vault {
        &self.core.state_dir.vault
    }

    /// Like [`Journal::set_key`](crate::Journal::set_key). `convert_states` must make the member's checkpoints fit the mode.
    ///
    /// # Errors
    /// If the log has failed, or a file cannot be converted.
    pub fn set_key(
        &self,
        key: Option<&Key>,
        convert_states: impl Fn() -> io::Result<()>,
    ) -> io::Result<()> {
        let LogCore {
            state,
            state_dir,
            writer,
            ..
        } = &*self.core;
        state_dir.check()?;
        let set = self.vault().set_key(key, || {
            // A flush ends in a new file if the current one is outdated.
            self.core.flush()?;
            let current = lock(writer).log.first_converted(state_dir)?;
            convert(state_dir, current, |file, offsets| {
                lock(state).places.relocate(file, offsets);
            })?;
            convert_states()
        });
        set.map_err(|error| advise_io(None, error))
    }

    /// Returns the last entry; the last purged one if there are no others, and `None` if there never was one.
    #[must_use]
    pub fn last(&self) -> Option<EntryId> {
        id_before(lock(&self.core.state).end)
    }

    /// Returns the last purged entry.
    #[must_use]
    pub fn purged(&self) -> Option<EntryId> {
        id_before(lock(&self.core.state).purged)
    }

    /// Appends entries, which can be read immediately. Another thread makes them durable, then calls `on_durable`.
    ///
    /// Callbacks run in the order of the calls. They must not wait for the log: they may read and append, but not call
    /// [`append_and_flush`](Self::append_and_flush) or [`save_vote`](Self::save_vote).
    ///
    /// # Errors
    /// If the log has failed, or the entries do not follow its last one. `on_durable` is then not called.
    pub fn append(
        &self,
        entries: Vec<Entry>,
        on_durable: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        self.append_shared(converted(entries, Bytes::from_owner), on_durable)
    }

    /// Like [`append`](Self::append), for entries as the log keeps them.
    ///
    /// # Errors
    /// Like that method.
    pub fn append_shared(
        &self,
        entries: Vec<SharedEntry>,
        on_durable: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        self.queue(|state| state.append(entries, Box::new(on_durable)))
    }

    /// Like [`append`](Self::append), but makes the entries durable on this thread, and calls `on_durable` before it returns.
    /// Saves a context switch.
    ///
    /// # Errors
    /// Like [`append`](Self::append). An error of the disk is passed to `on_durable` and returned.
    ///
    /// # Blocking
    /// Blocks until the entries are on disk.
    pub fn append_and_flush(
        &self,
        entries: Vec<Entry>,
        on_durable: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        self.append_and_flush_shared(converted(entries, Bytes::from_owner), on_durable)
    }

    /// Like [`append_and_flush`](Self::append_and_flush), for entries as the log keeps them.
    ///
    /// # Errors
    /// Like that method.
    pub fn append_and_flush_shared(
        &self,
        entries: Vec<SharedEntry>,
        on_durable: impl FnOnce(io::Result<()>) + Send + 'static,
    ) -> io::Result<()> {
        lock(&self.core.state).append(entries, Box::new(on_durable))?;
        self.core.flush()
    }

    /// Removes all entries after the one with the index `last`, or all if `last` is `None`. It is durable before any later write.
    ///
    /// # Errors
    /// If the log has failed, or does not contain that entry.
    pub fn truncate_after(&self, last: Option<u64>) -> io::Result<()> {
        self.queue(|state| state.truncate_after(last))
    }

    /// Removes all entries up to and including `id`. If the log ends before `id`, it continues after it.
    ///
    /// The entries are gone immediately, their files later. Call this only after a state that includes them was saved.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn purge_to(&self, id: EntryId) -> io::Result<()> {
        self.queue(|state| state.purge_to(id))
    }

    /// Returns the existing entries of a range, but stops once the size of their payloads reaches `bytes`. Returns at least one
    /// entry, if there is any.
    ///
    /// # Errors
    /// If a file cannot be read.
    ///
    /// # Blocking
    /// Reads old entries from disk.
    pub fn read(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<Entry>> {
        Ok(converted(self.read_shared(range, bytes)?, |payload| {
            (*payload).into()
        }))
    }

    /// Like [`read`](Self::read), for entries as the log keeps them.
    ///
    /// # Errors
    /// Like that method.
    pub fn read_shared(&self, range: Range<u64>, bytes: usize) -> io::Result<Vec<SharedEntry>> {
        read::entries(&self.core.state_dir, &self.core.state, range, bytes)
    }

    /// Saves the vote of this node, durably. Everything written before is durable, too.
    ///
    /// # Errors
    /// If the log has failed.
    ///
    /// # Blocking
    /// Blocks until the vote is on disk.
    pub fn save_vote(&self, vote: &[u8]) -> io::Result<()> {
        lock(&self.core.state).note(Kind::Vote, vote.into())?;
        self.core.flush()
    }

    /// Like [`save_vote`](Self::save_vote), but does not wait for the disk. The vote is durable before any later write.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn queue_vote(&self, vote: &[u8]) -> io::Result<()> {
        self.queue(|state| state.note(Kind::Vote, vote.into()))
    }

    /// Returns the newest vote.
    #[must_use]
    pub fn vote(&self) -> Option<Arc<[u8]>> {
        lock(&self.core.state).notes.get(Kind::Vote).cloned()
    }

    /// Saves the ID of the cluster that this node belongs to, durably.
    ///
    /// # Errors
    /// If the log has failed.
    ///
    /// # Blocking
    /// Blocks until it is on disk.
    pub fn save_cluster(&self, id: u64) -> io::Result<()> {
        let id = id.to_le_bytes().as_slice().into();
        lock(&self.core.state).note(Kind::Cluster, id)?;
        self.core.flush()
    }

    /// Returns the ID of the cluster, if the node belongs to one.
    #[must_use]
    pub fn cluster(&self) -> Option<u64> {
        lock(&self.core.state).cluster()
    }

    /// Saves how far the log is known to be committed; opaque to the log. It is durable before any later write.
    ///
    /// # Errors
    /// If the log has failed.
    pub fn save_committed(&self, last: &[u8]) -> io::Result<()> {
        lock(&self.core.state).note(Kind::Committed, last.into())
    }

    /// Returns how far the log is known to be committed.
    #[must_use]
    pub fn committed(&self) -> Option<Arc<[u8]>> {
        lock(&self.core.state).notes.get(Kind::Committed).cloned()
    }

    /// Calls `write`, which writes a state to the directory. If the disk is full, frees the reserved space and calls it again.
    ///
    /// # Errors
    /// If the state cannot be written, or the directory was moved.
    pub fn with_reserve<S>(&self, write: impl Fn() -> io::Result<S>) -> io::Result<S> {
        let LogCore {
            writer, state_dir, ..
        } = &*self.core;
        state_dir.check()?;
        match write() {
            Err(error) if is_full(&error) => {}
            written => return written,
        }
        lock(writer).with_all_room(|writer| {
            writer.is_reserve_used = true;
            Ok(())
        })?;
        let written = write();
        lock(writer).is_reserve_used = false;
        written
    }

    /// Reserves disk space for the next checkpoint, given the size of the newest one. Writes continue meanwhile.
    pub fn reserve(&self, state_bytes: u64) {
        let core = &self.core;
        core.reserve.resize(state_bytes);
        lock(&core.writer).disk_space.measure(&core.state_dir);
    }

    /// Adapts the size of the log files to a budget. If they exceed it together, returns the index up to which to purge the log.
    #[must_use]
    pub fn fit(&self, budget: &DiskBudget) -> Option<u64> {
        let LogCore {
            state,
            file_bytes_max,
            ..
        } = &*self.core;
        file_bytes_max.store(budget.file_bytes_max(), Ordering::Relaxed);
        lock(state).places.surplus(budget.log_bytes_max())
    }

    /// Returns the size of the records in the log files, in bytes.
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        lock(&self.core.state).places.file_bytes()
    }

    /// Returns the free space of the disk at the last flush, in bytes.
    #[must_use]
    pub fn free_bytes(&self) -> u64 {
        self.core.free_bytes.load(Ordering::Relaxed)
    }

    /// Whether the disk has room for an entry, and then for a checkpoint. Both may use the reserve, and the state may also use the space
    /// of the present log, which a member purges on a full disk. True if the free space is unknown.
    #[must_use]
    pub fn has_room(&self, entry_bytes: u64, state_bytes: u64) -> bool {
        let needed = entry_bytes + state_bytes.saturating_sub(self.file_bytes()) + SPARE_BYTES;
        let Ok(free) = self.core.state_dir.free_bytes() else {
            return true;
        };
        free.saturating_add(self.core.reserve.held_bytes()) >= needed
    }

    /// Whether to save the state and purge the log now, because the disk may soon have no room for both.
    #[must_use]
    pub fn is_disk_low(&self) -> bool {
        self.core.is_disk_low.load(Ordering::Relaxed)
    }

    /// Returns a flag that is set while the disk may have no room for the next checkpoint. The leader should then reject
    /// transactions that grow the state. The flag does not keep the directory locked.
    #[must_use]
    pub fn disk_full_flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.core.is_disk_full)
    }

    /// Adds a command to the queue, and wakes the log thread.
    fn queue(&self, add: impl FnOnce(&mut State) -> io::Result<()>) -> io::Result<()> {
        add(&mut lock(&self.core.state))?;
        if let Some(wake) = &self.wake {
            // If the channel is full, the thread is about to look at the queue anyway.
            let _ = wake.try_send(());
        }
        Ok(())
    }
}

impl LogCore {
    /// Flushes queued writes until the sender is dropped.
    fn run(&self, woken: &Receiver<()>) {
        loop {
            let next = woken.recv_timeout(CHECK_INTERVAL);
            // Callbacks and later calls report an error.
            let _ = self.flush();
            if next == Err(RecvTimeoutError::Disconnected) {
                // The next start removes what is left after an error.
                let _ = lock(&self.writer).remove_purged(u64::MAX);
                return;
            }
        }
    }

    /// Makes all queued writes durable, and calls their callbacks.
    fn flush(&self) -> io::Result<()> {
        let mut writer = lock(&self.writer);
        let mut commands = {
            let mut state = lock(&self.state);
            state.check()?;
            state.take_queue()
        };
        let written = caught(|| writer.write(&commands));
        let result = match written.map_err(|error| advise_io(None, error)) {
            Ok(written) => {
                lock(&self.state).written(written);
                Ok(())
            }
            Err(error) => {
                commands.extend(lock(&self.state).fail(&error));
                Err(error)
            }
        };
        self.note_disk_space(&writer);
        let is_purged = commands.iter().any(Command::is_purge);
        for command in commands {
            if let Command::Append(_, on_durable) = command {
                notify(on_durable, &result);
            }
        }
        result?;
        let freed = caught(|| self.free_files(&mut writer, is_purged));
        let freed = freed.map_err(|error| advise_io(None, error));
        if let Err(error) = &freed {
            for command in lock(&self.state).fail(error) {
                if let Command::Append(_, on_durable) = command {
                    notify(on_durable, &freed);
                }
            }
        }
        freed
    }

    /// Notes how full the disk is. The state has grown at most by the size of the log since it was saved.
    fn note_disk_space(&self, writer: &Writer) {
        let log_bytes = lock(&self.state).places.bytes() + FREE_BYTES_MIN;
        self.free_bytes
            .store(writer.disk_space.free, Ordering::Relaxed);
        let has_room = |bytes| writer.disk_space.has_room(bytes);
        self.is_disk_low
            .store(!has_room(log_bytes * 2), Ordering::Relaxed);
        self.is_disk_full
            .store(!has_room(log_bytes), Ordering::Relaxed);
    }

    /// Removes some of the files that a purge has left without entries, and continues in a new file if the current one is full or outdated.
    fn free_files(&self, writer: &mut Writer, is_purged: bool) -> io::Result<()> {
        if is_purged {
            let first = lock(&self.state).places.first();
            writer.first_needed = first.map_or(writer.log.file().number, |(_, place)| place.file);
        }
        writer.remove_purged(REMOVED_BYTES_MAX)?;
        let is_large = writer.log.next_offset() >= self.file_bytes_max.load(Ordering::Relaxed);
        if is_large || writer.log.is_file_full() || writer.log.is_outdated(&self.state_dir) {
            writer.rotate()?;
        }
        Ok(())
    }
}

impl Drop for RaftLog {
    fn drop(&mut self) {
        if !self.core.owner.0.is_current() {
            // A forked child has no thread to wake or to join. That thread's share of the core keeps the files from being cut.
            return mem::forget((self.wake.take(), self.thread.take()));
        }
        self.wake = None;
        if let Some(thread) = self.thread.take()
            // A callback on the log thread may drop the log.
            && thread.thread().id() != thread::current().id()
        {
            let _ = thread.join();
        }
    }
}

impl fmt::Debug for RaftLog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RaftLog")
            .field("purged", &self.purged())
            .field("last", &self.last())
            .finish_non_exhaustive()
    }
}

/// Turns a panic into an error, which fails the log. If the thread ended instead, its flush would look like a disk that hangs.
fn caught<T>(work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|it| Err(io::Error::other(panicked(&*it))))
}

/// Calls a callback. A panic there must not stop the log thread.
fn notify(on_durable: OnDurable, result: &io::Result<()>) {
    let result = match result {
        Ok(()) => Ok(()),
        Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
    };
    let _ = catch_unwind(AssertUnwindSafe(|| on_durable(result)));
}

/// Returns the entry before a boundary.
fn id_before(boundary: Boundary) -> Option<EntryId> {
    let index = boundary.next.checked_sub(1)?;
    let term = boundary.term;
    Some(EntryId { term, index })
}
