//! The durable log of one node.

mod applier;
mod bootstrap;
pub(crate) mod commands;
pub(crate) mod compaction;
mod history;
mod open;
pub(crate) mod recover;
pub(crate) mod salvage;
mod unapplied;
mod writer;

use std::panic::resume_unwind;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::{Duration, Instant};
use std::{fmt, io, thread};

use crossbeam_channel::{Sender, TrySendError, bounded};

use crate::disk::convert::convert;
use crate::disk::disk_space::DiskSpace;
use crate::disk::files::failed;
use crate::disk::log::Log;
use crate::disk::options::JournalOptions;
use crate::disk::reserve::{Reserve, is_full};
use crate::disk::saved;
use crate::disk::state_dir::StateDir;
use crate::disk::vault::Vault;
use crate::journal::bootstrap::{Source, bootstrap};
use crate::journal::commands::Command;
use crate::journal::compaction::Compaction;
use crate::journal::history::History;
use crate::journal::recover::{Recovered, recover_for_start};
use crate::journal::writer::{SharedWriter, Writer, caller};
use crate::running_time::RunningTime;
use proposer::internal::files::system_error;
use proposer::internal::limits::STANDSTILL_AFTER;
use proposer::internal::lock;
use proposer::internal::threads::{self, Joinable};
use proposer::kit::{CallingThread, Checkpointer, DiskBudget, WeakReplica};
use proposer::process::Process;
use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, FLUSH_OVERDUE_AFTER, HistoryError, Incarnation,
    Key, Limits, LogHealth, LogPosition, LogStats, Proposal, Proposer, Rejected, Replica,
    StartError, Tail, Term, Version,
};

/// A write-ahead log in a directory, for a single node, which is always the leader.
///
/// ```
/// # use proposer_journal::{Journal, JournalOptions};
/// # let dir = tempfile::tempdir()?;
/// // Pass the journal to `Store::new`, which replays the log.
/// let journal = Journal::open_or_create(&dir, JournalOptions::default())?;
/// assert!(Journal::open_or_create(&dir, JournalOptions::default()).is_err()); // The directory is locked.
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// ```
///
/// Each transaction is on disk before it is applied. Transactions that queue up while the disk is busy share the next `fsync` (group
/// commit). A background thread writes checkpoints so that the log can be compacted. The
/// [crate's page](crate#crash-recovery) describes crash recovery and disk use.
///
/// Only one process can use a directory at a time. Dropping a journal stops it.
///
/// The start opens the log, which then belongs to that process. In a forked child, all calls fail, and stopping or dropping the journal
/// touches no file. So a daemon forks first, and then opens the journal and its store.
pub struct Journal {
    shared: Arc<JournalState>,
    writer: Arc<SharedWriter>,
    thread: Mutex<Option<Arc<Joinable>>>,
    /// The backup with which the journal begins.
    backup: Option<Mutex<Source>>,
    /// Set by the start, which opens the log and creates the threads.
    process: OnceLock<Process>,
}

/// Counters of a journal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct JournalStats {
    /// Number of entries made durable since the start.
    pub entries: u64,
    /// Total size of their payloads in bytes.
    pub bytes: u64,
    /// Number of flushes that made them durable.
    pub flushes: u64,
    /// Number of entries that the start replayed after restoring the checkpoint.
    pub replayed: u64,
    /// Number of bytes that the start cut off, left by an interrupted write.
    pub torn_bytes: u64,
    /// The damaged files that the start could do without, each with what is wrong. No transaction is lost, but check the disk.
    pub damaged_files: Vec<String>,
    /// The last version that the start has [salvaged](Journal::bootstrap_from) from another directory, if it has.
    pub salvaged: Option<Version>,
    /// The last version that this other directory is known to have had, if it could not be salvaged.
    pub lost: Option<Version>,
    /// The version of the newest checkpoint; zero if there is none.
    pub saved: Version,
    /// Why the last attempt to save the state failed, if it did. The journal retries later.
    pub save_error: Option<String>,
    /// Why the journal has failed, if it has. It accepts no more proposals until it is started again.
    pub failure: Option<String>,
    /// How long the journal has been waiting for its disk, if the flush is [overdue](LogHealth::overdue_flush).
    pub overdue_flush: Option<Duration>,
}

/// State that the journal shares with its threads.
struct JournalState {
    options: JournalOptions,
    /// Decodes the history that is read from disk.
    replica: WeakReplica,
    state_dir: StateDir,
    /// Held while a thread of the user changes the key.
    key_change: Mutex<()>,
    intake: Mutex<Intake>,
    /// A proposal that its caller is about to commit, with the size of its payload. It comes before all in the queue.
    head: Mutex<Option<(Proposal, usize)>>,
    /// Number of accepted proposals that the replica has not begun to apply or drop. It falls only while `applying` is locked.
    in_flight: AtomicUsize,
    /// Whether the last group had several proposals. Their writers are about to propose again, and should share the next flush.
    has_many_writers: AtomicBool,
    /// Locked during calls of the replica. After an error, nothing more is applied.
    applying: Mutex<Result<(), String>>,
    calling_thread: CallingThread,
    history: History,
    stats: Mutex<JournalStats>,
    log_stats: Mutex<LogStats>,
    clock: Arc<RunningTime>,
    /// Since when, by `clock`, the writing thread has been working on the disk. `None` while it waits for proposals or for the replica.
    writing_since: Mutex<Option<Duration>>,
    /// Since when, by `clock`, a call of the replica has been running.
    calling_since: Mutex<Option<Duration>>,
    is_disk_full: AtomicBool,
    /// Set when the journal closes: the time at which it gives up a save.
    deadline: OnceLock<Instant>,
}

/// Accepts or rejects proposals. Locked while a proposal is added to the queue, so that the queue has the order of acceptance.
enum Intake {
    New,
    Open {
        term: Term,
        /// Position of the log after all accepted proposals.
        taken: LogPosition,
        /// The newest attempt of which transactions were dropped.
        dropped: Option<(Term, Incarnation)>,
        /// Whether transactions that grow the state are rejected, because the disk is full.
        is_full: bool,
        commands: Sender<Command>,
    },
    Closed(AbortReason),
}

impl Journal {
    #[doc(hidden)]
    pub fn in_vault(vault: Arc<Vault>, options: JournalOptions) -> Result<Self, StartError> {
        let state_dir = StateDir::of(vault)?;
        let shared = JournalState {
            history: History::new(Tail::new(LogPosition::default(), 0, 0)),
            options,
            replica: WeakReplica::default(),
            state_dir,
            key_change: Mutex::default(),
            intake: Mutex::new(Intake::New),
            head: Mutex::default(),
            in_flight: AtomicUsize::new(0),
            has_many_writers: AtomicBool::new(false),
            applying: Mutex::new(Ok(())),
            calling_thread: CallingThread::default(),
            stats: Mutex::default(),
            log_stats: Mutex::default(),
            clock: Arc::new(RunningTime::new(Instant::now)),
            writing_since: Mutex::default(),
            calling_since: Mutex::default(),
            is_disk_full: AtomicBool::new(false),
            deadline: OnceLock::new(),
        };
        Ok(Self {
            shared: Arc::new(shared),
            writer: Arc::default(),
            thread: Mutex::new(None),
            backup: None,
            process: OnceLock::new(),
        })
    }

    /// Returns the journal's counters.
    #[must_use]
    pub fn stats(&self) -> JournalStats {
        if let Err(reason) = self.check_process() {
            return JournalStats {
                failure: Some(reason.to_string()),
                ..JournalStats::default()
            };
        }
        let stats = lock(&self.shared.stats).clone();
        let save_error = lock(&self.shared.log_stats).checkpoint_error.clone();
        let failure = match &*lock(&self.shared.intake) {
            Intake::Closed(AbortReason::Failed(why)) => Some(why.clone()),
            _ => None,
        };
        let overdue_flush = self.overdue_flush();
        JournalStats {
            save_error,
            failure,
            overdue_flush,
            ..stats
        }
    }

    fn check_process(&self) -> Result<(), AbortReason> {
        self.process.get().map_or(Ok(()), |own| own.check())
    }

    fn overdue_flush(&self) -> Option<Duration> {
        self.check_process().ok()?;
        let since = lock(&self.shared.writing_since);
        let waited = self.shared.clock.elapsed().saturating_sub((*since)?);
        (waited >= FLUSH_OVERDUE_AFTER).then_some(waited)
    }

    /// Saves the state, removes the part of the log that is no longer needed, and returns the position of the checkpoint.
    ///
    /// # Errors
    /// If the journal is not running, or the state cannot be written. The log is then unchanged.
    ///
    /// # Blocking
    /// Blocks until the state is on disk. Commits continue meanwhile.
    pub fn compact_now(&self) -> io::Result<LogPosition> {
        self.ask(Command::Compact)
    }

    /// Changes the key, encrypts a plain directory, or with `None` decrypts it. Changing the key rewrites one small file.
    ///
    /// # Errors
    /// If the journal is not running, or the disk has no room for a copy of the largest file. Call it again then. After an error or a
    /// crash, either the old or the new key opens the directory.
    ///
    /// # Blocking
    /// Blocks until all files are converted. Commits continue meanwhile.
    pub fn set_key(&self, key: Option<&Key>) -> io::Result<()> {
        self.check_process().map_err(io::Error::other)?;
        let (state_dir, _change) = (&self.shared.state_dir, lock(&self.shared.key_change));
        if !self.shared.is_open() {
            return Err(not_running());
        }
        state_dir.check().map_err(system_error)?;
        let convert_files = || convert(state_dir, self.ask(Command::Rotate)?, |_, _| ());
        state_dir
            .vault
            .set_key(key, convert_files)
            .map_err(system_error)
    }

    /// Sends a command to the writing thread, and waits for the answer.
    fn ask<A>(&self, command: fn(Sender<io::Result<A>>) -> Command) -> io::Result<A> {
        self.check_process().map_err(io::Error::other)?;
        let (reply, answer) = bounded(1);
        let commands = self.shared.commands().ok_or_else(not_running)?;
        commands.send(command(reply)).map_err(|_| not_running())?;
        drop(commands);
        answer.recv().map_err(|_| not_running())?
    }

    fn start_here(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let mut thread = lock(&self.thread);
        let shared = &self.shared;
        if !matches!(*lock(&shared.intake), Intake::New) {
            return Err(StartError::Started);
        }
        let bootstrap = |source| bootstrap(&shared.state_dir, source, &*replica);
        let bootstrapped = self.backup.as_ref().map(bootstrap).transpose()?;
        let options = &shared.options;
        let (found, newest) = recover_for_start(&shared.state_dir, options, &*replica)?;
        *lock(&shared.stats) = JournalStats {
            replayed: found.replayed,
            torn_bytes: found.log.torn_bytes,
            damaged_files: found.damage.clone(),
            saved: found.saved,
            ..bootstrapped.unwrap_or_default()
        };
        shared.history.reset(newest, found.log.files.clone());

        // Free disk space first, then allocate some.
        let dir = shared.state_dir.path();
        saved::remove_part(dir).map_err(failed(dir))?;
        Log::remove(&shared.state_dir, &found.skipped).map_err(failed(dir))?;
        let kept = options.history_entries_kept;
        let kept_bytes = shared
            .drop_log(u64::MAX)
            .map_err(failed(shared.state_dir.log_path()))?;
        let state_bytes = saved::newest_bytes(dir).map_err(failed(dir))?;
        let mut budget = DiskBudget::new(options.compact_after_bytes, kept);
        budget.observe(replica.state_bytes(), state_bytes);
        let reserve = Arc::new(Reserve::of(&shared.state_dir));
        let term = found.end.led.next();
        let begin_log = || shared.begin_log(&found, term);
        let log = match begin_log() {
            Err(StartError::Io { source, .. }) if is_full(&source) => {
                reserve.release();
                begin_log()?
            }
            log => log?,
        };
        shared
            .finish_encrypting(&log, &reserve)
            .map_err(failed(dir))?;
        let last = found.log.last().map(|(file, _)| file.number);
        if last != Some(log.file().number) {
            let after = found.end.accepted.version;
            shared.history.add_file(after, log.file().clone());
        }
        shared.replica.connect(&replica);
        let (sender, commands) = bounded(options.queue_limit());
        let writer = Writer {
            log,
            shared: Arc::clone(shared),
            commands,
            compaction: Compaction {
                shared: Arc::clone(shared),
                replica,
                reserve: Arc::clone(&reserve),
                budget,
                bytes: found.unsaved_bytes,
                kept_bytes,
                earlier_bytes: 0,
                state_bytes,
                attempted: found.saved,
                saving: None,
                schedule: Checkpointer::default(),
            },
            disk_space: DiskSpace::new(reserve, &shared.state_dir, state_bytes),
            failure: None,
        };
        lock(&shared.log_stats).bytes = writer.compaction.log_bytes();
        // Accept proposals before the replica learns that it leads, because it may submit one immediately.
        *lock(&shared.intake) = Intake::Open {
            term,
            taken: found.end.accepted,
            dropped: None,
            is_full: false,
            commands: sender,
        };
        let (led, leads) = bounded(1);
        let spawned = shared.clock.keep_ticking().and_then(|ticker| {
            let (shared, place) = (Arc::clone(shared), Arc::clone(&self.writer));
            let run = move || {
                writer.run(&place, term, &led);
                drop(ticker);
                // A callback on this thread may have stopped the journal. A failed journal keeps its directory until it is stopped.
                if !shared.has_failed() {
                    shared.unlock();
                }
            };
            threads::builder("journal")
                .spawn(run)
                .map_err(threads::not_started)
        });
        match spawned {
            Ok(handle) => *thread = Some(Arc::new(Joinable::new(handle))),
            Err(error) => {
                shared.end(AbortReason::Failed(error.to_string()));
                return Err(failed(shared.state_dir.path())(error));
            }
        }
        // Released first, because the replica may stop the journal immediately.
        drop(thread);
        // An error here means that the replica panicked; the next proposal reports it.
        let _ = leads.recv();
        Ok(())
    }
}

impl Proposer for Journal {
    /// Uses another thread, because the caller may have a smaller stack than the writer of the objects had.
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let (state_dir, own) = (
            &self.shared.state_dir,
            self.process.get_or_init(Process::current),
        );
        own.check_start(state_dir.path().display())?;
        thread::scope(|scope| {
            let thread =
                threads::builder("journal-start").spawn_scoped(scope, || self.start_here(replica));
            let thread = thread
                .map_err(threads::not_started)
                .map_err(failed(state_dir.path()))?;
            thread.join().unwrap_or_else(|panic| resume_unwind(panic))
        })
    }

    fn propose(&self, proposal: Proposal, caller: Caller) -> Result<Accepted, Rejected> {
        let refused = |proposal, reason| Err(Rejected { proposal, reason });
        if let Err(reason) = self.check_process() {
            return refused(proposal, reason);
        }
        let id = proposal.id;
        let options = &self.shared.options;
        let mut intake = lock(&self.shared.intake);
        let (taken, commands) = match &mut *intake {
            Intake::New => return refused(proposal, AbortReason::NotLeader { leader: None }),
            Intake::Closed(reason) => return refused(proposal, reason.clone()),
            Intake::Open { term, .. } if *term != proposal.id.term => {
                return refused(proposal, AbortReason::NotLeader { leader: None });
            }
            // It was built on a dropped proposal. The replica is about to learn that both were dropped.
            Intake::Open { dropped, .. } if *dropped >= Some((id.term, id.incarnation)) => {
                return Ok(Accepted::default());
            }
            Intake::Open { is_full: true, .. } if proposal.payload.grows() => {
                let reason = self.shared.no_space(proposal.payload.encoded_len());
                return refused(proposal, reason);
            }
            Intake::Open {
                taken, commands, ..
            } => (taken, commands),
        };
        let size = match options.admission().check(&proposal, *taken, 0) {
            Ok(size) => size,
            Err(reason) => return refused(proposal, reason),
        };
        let position = LogPosition::of(&proposal);
        let is_head = caller == Caller::Blocking && self.shared.is_idle();
        self.shared.in_flight.fetch_add(1, Ordering::Relaxed);
        if is_head {
            let before = lock(&self.shared.head).replace((proposal, size));
            debug_assert!(before.is_none(), "a head counts as in flight");
            *taken = position;
            return Ok(Accepted {
                joins_previous: false,
                turn: Some(caller::turn(&self.shared, &self.writer)),
            });
        }
        let (back, reason) = match commands.try_send(Command::Commit(proposal, size)) {
            Ok(()) => {
                *taken = position;
                return Ok(Accepted::default());
            }
            Err(TrySendError::Full(back)) => {
                let queued = options.queue_limit();
                (back, AbortReason::Overloaded { queued })
            }
            Err(TrySendError::Disconnected(back)) => {
                let what = "the thread of the journal has died";
                (back, AbortReason::Failed(what.to_owned()))
            }
        };
        self.shared.in_flight.fetch_sub(1, Ordering::Relaxed);
        let Command::Commit(proposal, _) = back else {
            unreachable!("a channel gives back what it was given")
        };
        refused(proposal, reason)
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        bytes_max: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        let own = self.check_process();
        own.map_err(|reason| HistoryError::Failed(reason.to_string()))?;
        self.shared.history.between(
            &self.shared.state_dir.vault,
            after,
            through,
            bytes_max,
            &self.shared.replica,
        )
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: Some(self.shared.options.admission().payload_limit()),
            encodes_payloads: true,
            is_read_replica: false,
            process: self.process.get().copied(),
        }
    }

    fn health(&self) -> LogHealth {
        // In a forked child, a thread that no longer exists may hold the locks.
        if self.check_process().is_err() {
            return LogHealth::default();
        }
        LogHealth {
            overdue_flush: self.overdue_flush(),
            stats: Some(self.shared.log_stats()),
        }
    }

    fn key(&self) -> Option<Key> {
        self.shared.state_dir.vault.key()
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {
        // A child would release the lock of its parent.
        if self.check_process().is_err() {
            return;
        }
        // Dropping the only sender ends the thread, after it has processed the queue.
        self.shared.end(AbortReason::Stopped);
        if self.shared.calling_thread.is_this_thread() {
            // The thread waits for this call of the replica.
            return;
        }
        let thread = lock(&self.thread).clone();
        if let Some(thread) = thread {
            thread.join(|| self.shared.unlock());
        }
    }
}

impl Drop for Journal {
    fn drop(&mut self) {
        self.stop();
    }
}

impl fmt::Debug for Journal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Journal")
            .field("dir", &self.shared.state_dir.path())
            .field("stats", &self.stats())
            .finish_non_exhaustive()
    }
}

impl JournalState {
    /// Whether a blocking caller may commit its proposal itself. Call it while the intake is locked.
    fn is_idle(&self) -> bool {
        self.in_flight.load(Ordering::Acquire) == 0
            && !self.has_many_writers.load(Ordering::Relaxed)
    }

    /// Continues the log with a new leadership.
    fn begin_log(&self, found: &Recovered, term: Term) -> Result<Log, StartError> {
        let mut log = Log::open(&self.state_dir, &self.options, found.end, found.log.last())?;
        log.lead(term).map_err(failed(&log.file().path))?;
        Ok(log)
    }

    /// Encrypts the plain files of a directory that was opened with a key.
    fn finish_encrypting(&self, log: &Log, reserve: &Reserve) -> io::Result<()> {
        let vault = &self.state_dir.vault;
        vault.set_key(vault.key().as_ref(), || {
            reserve.release();
            convert(&self.state_dir, log.file().number, |_, _| ())
        })
    }

    /// Returns the queue of the writing thread, while the journal is running. The thread does not end before the returned sender
    /// is dropped.
    fn commands(&self) -> Option<Sender<Command>> {
        match &*lock(&self.intake) {
            Intake::Open { commands, .. } => Some(commands.clone()),
            Intake::New | Intake::Closed(_) => None,
        }
    }

    fn log_stats(&self) -> LogStats {
        let mut stats = lock(&self.log_stats).clone();
        let called = *lock(&self.calling_since);
        let lasted = called.map(|since| self.clock.elapsed().saturating_sub(since));
        stats.standstill = lasted.filter(|it| *it >= STANDSTILL_AFTER);
        let is_full = self.is_disk_full.load(Ordering::Relaxed);
        stats.full_disk = is_full.then(|| self.state_dir.path().display().to_string());
        stats
    }

    /// Makes the writing thread take a step. It takes one anyway if its queue is full, or the journal has ended.
    fn wake_writer(&self) {
        if let Some(commands) = self.commands() {
            let _ = commands.try_send(Command::Wake);
        }
    }

    /// Removes the log files before the checkpoint, except those with the entries to keep, up to `bytes_kept`. Returns the size
    /// of the files that it has kept.
    fn drop_log(&self, bytes_kept: u64) -> io::Result<u64> {
        // The path may lead to the directory of another process by now.
        self.state_dir.check()?;
        let saved = lock(&self.stats).saved;
        let entries_kept = self.options.history_entries_kept;
        let through = Version::new(saved.get().saturating_sub(entries_kept));
        let mut files = self.history.sizes_through(saved)?;
        let mut kept = 0;
        while let Some((_, bytes)) =
            files.pop_if(|(end, bytes)| *end > through && kept + *bytes <= bytes_kept)
        {
            kept += bytes;
        }
        Log::remove(&self.state_dir, &self.history.remove_oldest(files.len()))?;
        Ok(kept)
    }

    /// Returns the reason for rejecting a transaction of this size on a full disk.
    fn no_space(&self, bytes: usize) -> AbortReason {
        AbortReason::NoSpace {
            path: self.state_dir.path().display().to_string(),
            bytes,
        }
    }

    /// Lets others open the directory. Call it after the threads of the journal have stopped writing.
    fn unlock(&self) {
        let _no_change = lock(&self.key_change);
        self.state_dir.unlock();
    }

    fn is_open(&self) -> bool {
        matches!(*lock(&self.intake), Intake::Open { .. })
    }

    /// Whether the journal has failed. Queued proposals are then no longer written.
    fn has_failed(&self) -> bool {
        matches!(*lock(&self.intake), Intake::Closed(AbortReason::Failed(_)))
    }

    /// Stops accepting proposals, and drops the sender to the writing thread.
    fn end(&self, reason: AbortReason) {
        let mut intake = lock(&self.intake);
        if !matches!(*intake, Intake::Closed(_)) {
            *intake = Intake::Closed(reason);
        }
    }
}

fn not_running() -> io::Error {
    io::Error::new(io::ErrorKind::NotConnected, "the journal is not running")
}
