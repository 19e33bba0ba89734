//! A durable log of your own. The numbers in the comments are those of the duties in `docs/library/own-log.md`.
//!
//! `cargo run -p store-core --example own_log` runs the suites of `proposer` on it, and then a store.
#![expect(
    clippy::disallowed_methods,
    reason = "it uses only public items, and repeats no failed flush"
)]

use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Instant;

use proposer::kit::{Admission, CallingThread, Checkpointer, DiskBudget};
use proposer::process::Process;
use proposer::{
    AbortReason, Accepted, Caller, Change, Cluster, CompactionLimit, Epoch, FLUSH_OVERDUE_AFTER,
    HistoryError, Incarnation, Key, Limits, LogHealth, LogPosition, LogStats, Proposal, ProposalId,
    Proposer, Rejected, Replica, StartError, Tail, Term, Version,
};
use store_core::Read as _;

const ADMISSION: Admission = Admission {
    queued_max: 8_192,
    ..Admission::new(1 << 20)
};
const NOT_LEADER: AbortReason = AbortReason::NotLeader { leader: None };

struct FileLog {
    shared: Arc<Shared>,
    process: Process,
    is_started: AtomicBool,
    /// Locked during the start and the stop.
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// No lock in here is held during a call of the replica (12).
struct Shared {
    dir: PathBuf,
    compact_after: CompactionLimit,
    intake: Mutex<Intake>,
    has_work: Condvar,
    history: Mutex<Tail>,
    stats: Mutex<LogStats>,
    flushing_since: Mutex<Option<Instant>>,
    calling: CallingThread,
}

struct Intake {
    /// The term that the log leads, or why it rejects all proposals.
    role: Result<Term, AbortReason>,
    /// The position after all accepted proposals.
    tip: LogPosition,
    queue: Vec<Proposal>,
}

impl FileLog {
    fn new(dir: &Path, compact_after: CompactionLimit) -> Self {
        let intake = Intake {
            role: Err(NOT_LEADER),
            tip: LogPosition::default(),
            queue: Vec::new(),
        }; // 1
        let shared = Shared {
            dir: dir.to_owned(),
            compact_after,
            intake: Mutex::new(intake),
            has_work: Condvar::new(),
            history: Mutex::new(Tail::new(LogPosition::default(), 0, 0)),
            stats: Mutex::default(),
            flushing_since: Mutex::default(),
            calling: CallingThread::default(),
        };
        Self {
            shared: Arc::new(shared),
            process: Process::current(),
            is_started: false.into(),
            thread: Mutex::default(),
        }
    }
}

impl Proposer for FileLog {
    fn start(&self, replica: Arc<dyn Replica>) -> Result<(), StartError> {
        let (shared, mut thread) = (&self.shared, self.thread.lock().unwrap());
        if self.is_started.swap(true, Ordering::Relaxed) {
            return Err(StartError::Started); // 2
        }
        let path = shared.dir.display().to_string();
        let call = shared.calling.call();
        let (file, term) = shared
            .recover(&*replica)
            .map_err(|source| StartError::Io { path, source })?;
        // Open the intake first, because the replica may propose as soon as it leads.
        let tip = replica.log_position();
        *shared.intake.lock().unwrap() = Intake {
            role: Ok(term),
            tip,
            queue: Vec::new(),
        };
        replica.lead(term); // 3
        drop(call);
        let shared = Arc::clone(shared);
        *thread = Some(thread::spawn(move || shared.run(file, &*replica)));
        Ok(())
    }

    fn propose(&self, proposal: Proposal, _: Caller) -> Result<Accepted, Rejected> {
        let mut intake = self.shared.intake.lock().unwrap();
        let admitted = match &intake.role {
            Err(reason) => Err(reason.clone()),
            Ok(term) if *term != proposal.id.term => Err(NOT_LEADER),
            Ok(_) => ADMISSION.check(&proposal, intake.tip, intake.queue.len()), // 6, 7, 8
        };
        if let Err(reason) = admitted {
            return Err(Rejected { proposal, reason });
        }
        intake.tip = LogPosition::of(&proposal);
        intake.queue.push(proposal);
        self.shared.has_work.notify_one();
        Ok(Accepted::default())
    }

    fn history(
        &self,
        after: Version,
        through: Version,
        _: usize,
    ) -> Result<Vec<Change>, HistoryError> {
        self.shared.history.lock().unwrap().between(after, through) // 9, 10, 11
    }

    fn limits(&self) -> Limits {
        Limits {
            payload_bytes_max: Some(ADMISSION.payload_limit()),
            encodes_payloads: true,
            is_read_replica: false,
            process: Some(self.process),
        }
    }

    fn health(&self) -> LogHealth {
        let waited = self
            .shared
            .flushing_since
            .lock()
            .unwrap()
            .map(|since| since.elapsed());
        LogHealth {
            overdue_flush: waited.filter(|waited| *waited >= FLUSH_OVERDUE_AFTER),
            stats: Some(self.shared.stats.lock().unwrap().clone()),
        }
    }

    fn key(&self) -> Option<Key> {
        None
    }

    fn cluster(&self) -> Option<&dyn Cluster> {
        None
    }

    fn stop(&self) {
        // A forked child has none of the threads.
        if !self.process.is_current() {
            return;
        }
        let mut intake = self.shared.intake.lock().unwrap();
        if intake.role.is_ok() {
            intake.role = Err(AbortReason::Stopped);
        }
        drop(intake);
        self.shared.has_work.notify_one();
        if self.shared.calling.is_this_thread() {
            return; // 16
        }
        // The lock stays held, so that a second caller waits, too. A panic during the start has poisoned it.
        let mut thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(thread) = thread.take() {
            thread.join().unwrap(); // 15
        }
    }
}

impl Drop for FileLog {
    fn drop(&mut self) {
        self.stop();
    }
}

impl Shared {
    /// Gives the replica the checkpoint and the later transactions (18). Returns the log file, and a new term.
    fn recover(&self, replica: &dyn Replica) -> io::Result<(File, Term)> {
        let mut file = File::options()
            .read(true)
            .append(true)
            .create(true)
            .open(self.dir.join("log"))?;
        file.try_lock()?; // Only one process may write.
        if fs::exists(self.dir.join("checkpoint"))? {
            let mut checkpoint = io::BufReader::new(File::open(self.dir.join("checkpoint"))?);
            replica.restore(&mut checkpoint).map_err(io::Error::other)?;
        }
        let saved = replica.log_position();
        *self.history.lock().unwrap() = Tail::new(saved, 4_096, 16 << 20);

        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let mut rest = bytes.as_slice();
        while let Some((proposal, after)) = read_record(rest) {
            // A crash may leave transactions that the checkpoint already has.
            if proposal.id.version > saved.version {
                self.apply(replica, proposal)?;
            }
            rest = after;
        }
        // What remains is an interrupted write, which nobody was told about.
        file.set_len((bytes.len() - rest.len()) as u64)?;
        // The last process may have died before its flush.
        file.sync_all()?;

        // A term without transactions must not be used again either, so the term has a file of its own.
        let mut last = replica.log_position().term;
        if fs::exists(self.dir.join("term"))? {
            let stored = fs::read_to_string(self.dir.join("term"))?
                .parse()
                .map_err(io::Error::other)?;
            last = last.max(Term::new(stored));
        }
        self.replace("term", |out| write!(out, "{}", last.next().get()))?;
        Ok((file, last.next()))
    }

    /// The log's thread. It is the only one that calls the replica after the start (5).
    fn run(&self, file: File, replica: &dyn Replica) {
        let _call = self.calling.call();
        // The replica runs the program's code, which may panic.
        let failure = match catch_unwind(AssertUnwindSafe(|| self.commit_all(file, replica))) {
            Ok(Ok(())) => return,
            Ok(Err(error)) => AbortReason::Failed(error.to_string()),
            Err(_) => AbortReason::Failed("the replica has panicked".to_owned()),
        };
        // Never retry a flush that has failed: the system may have dropped the data.
        self.intake.lock().unwrap().role = Err(failure.clone());
        replica.end(failure); // 17
    }

    /// Commits proposals until the log is stopped, and the queue is empty.
    fn commit_all(&self, mut file: File, replica: &dyn Replica) -> io::Result<()> {
        let (mut budget, mut schedule) = (
            DiskBudget::new(self.compact_after, 0),
            Checkpointer::<()>::default(),
        );
        let (mut entries, mut checkpoint_bytes) = (0, 0);
        loop {
            let is_idle = |intake: &mut Intake| intake.queue.is_empty() && intake.role.is_ok();
            let group = std::mem::take(
                &mut self
                    .has_work
                    .wait_while(self.intake.lock().unwrap(), is_idle)
                    .unwrap()
                    .queue,
            );
            if group.is_empty() {
                return Ok(());
            }
            let began = Instant::now();
            *self.flushing_since.lock().unwrap() = Some(began);
            file.write_all(&group.iter().flat_map(record).collect::<Vec<_>>())?;
            file.sync_data()?; // The group is committed from here on.
            *self.flushing_since.lock().unwrap() = None;
            self.stats.lock().unwrap().record_flush(began.elapsed());
            for proposal in group {
                self.apply(replica, proposal)?; // 4
                entries += 1;
            }

            let log_bytes = file.metadata()?.len();
            self.stats.lock().unwrap().bytes = log_bytes;
            budget.observe(replica.state_bytes(), checkpoint_bytes);
            let is_log_long = budget.is_save_due(entries, log_bytes, CompactionLimit::Adaptive);
            if !schedule.is_due(is_log_long && !schedule.has_failed(), Instant::now()) {
                continue;
            }
            schedule.begin();
            budget.begin_save(0);
            let saved = self.replace("checkpoint", |out| replica.save(out).map(drop));
            self.stats
                .lock()
                .unwrap()
                .record_checkpoint(saved.as_ref().err());
            // Nobody waits for a checkpoint here, so the schedule returns no waiters.
            let Ok(bytes) = saved else {
                drop(schedule.fail(Instant::now()));
                continue;
            };
            drop(schedule.succeed());
            // Only now is the checkpoint durable.
            file.set_len(0)?;
            file.sync_all()?;
            (entries, checkpoint_bytes) = (0, bytes);
        }
    }

    /// Adds a durable transaction to the history, and then applies it (12).
    fn apply(&self, replica: &dyn Replica, proposal: Proposal) -> io::Result<()> {
        let id = proposal.id;
        if !replica.log_position().is_continued_by(id) {
            return Err(io::Error::other(format!(
                "the transaction before {id} is missing"
            )));
        }
        // Dropping a payload runs the program's code, so the evicted ones outlive the lock.
        let _evicted = self
            .history
            .lock()
            .unwrap()
            .push(Change::of(&proposal), proposal.payload.kept_len());
        replica
            .apply(proposal)
            .require_accepted(id)
            .map_err(io::Error::other)
    }

    /// Replaces a file atomically and durably, and returns its size.
    fn replace(
        &self,
        name: &str,
        write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<u64> {
        let mut out = io::BufWriter::new(File::create(self.dir.join("new"))?);
        write(&mut out)?;
        let file = out.into_inner()?;
        file.sync_all()?;
        fs::rename(self.dir.join("new"), self.dir.join(name))?;
        File::open(&self.dir)?.sync_all()?;
        Ok(file.metadata()?.len())
    }
}

/// Returns the record of a proposal: five numbers, the payload, and a checksum.
fn record(Proposal { id, epoch, payload }: &Proposal) -> Vec<u8> {
    let numbers = [
        id.version.get(),
        id.term.get(),
        id.incarnation.get(),
        epoch.get(),
        payload.encoded_len() as u64,
    ];
    let mut record = numbers.map(u64::to_le_bytes).concat();
    payload.encode(&mut record);
    record.extend(crc32fast::hash(&record).to_le_bytes());
    record
}

/// Returns the first record and the bytes after it, if that record is complete.
fn read_record(bytes: &[u8]) -> Option<(Proposal, &[u8])> {
    let (numbers, rest) = bytes.split_at_checked(40)?;
    let [version, term, incarnation, epoch, len] =
        numbers.as_chunks().0.first_chunk()?.map(u64::from_le_bytes);
    let (payload, rest) = rest.split_at_checked(len.try_into().ok()?)?;
    let (checksum, rest) = rest.split_first_chunk()?;
    if crc32fast::hash(&bytes[..40 + payload.len()]).to_le_bytes() != *checksum {
        return None;
    }
    let id = ProposalId {
        version: Version::new(version),
        term: Term::new(term),
        incarnation: Incarnation::new(incarnation),
    };
    Some((
        Proposal {
            id,
            epoch: Epoch::new(epoch),
            payload: Arc::new(payload.to_vec()),
        },
        rest,
    ))
}

#[derive(Debug, Default, serde::Serialize, serde::Deserialize, store_core::Object)]
struct Note {
    #[key]
    id: u64,
    meta: store_core::Meta,
}

store_core::schema! { struct Notes { Note } }

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let root = tempfile::tempdir()?;
    let new_dir = || tempfile::tempdir_in(&root).unwrap().keep();
    // With a small limit, the suites also meet checkpoints.
    let open = |dir: &Path| FileLog::new(dir, CompactionLimit::Fixed(20_000));
    proposer::testing::conformance(|| open(&new_dir()));
    let dir = new_dir();
    proposer::testing::durability(|| open(&dir));

    let dir = new_dir();
    let store = store_core::Store::<Notes>::new(open(&dir))?;
    store.update(|tx| tx.create(Note::default()))?;
    store.close();
    assert_eq!(
        store_core::Store::<Notes>::new(open(&dir))?
            .view()
            .len::<Note>(),
        1
    );
    Ok(())
}
