//! The writing thread: takes all queued proposals, makes them durable with one flush, and passes them to the applying thread.
//!
//! It writes the next group while the thread in `applier.rs` applies the previous one, so that the disk never waits for the replica.
//! While both threads are idle, a blocking caller may do their work: see `caller.rs`.
//!
//! After an error on either thread, nothing more is written. A full disk is not an error: see `full_disk.rs`.

pub(super) mod caller;
mod full_disk;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};

use crate::disk::disk_space::DiskSpace;
use crate::disk::log::{CHECK_INTERVAL, Log};
use crate::disk::notes::Notes;
use crate::disk::reserve::is_full;
use crate::journal::JournalState;
use crate::journal::applier::ApplierCommand;
use crate::journal::commands::{Command, Group, WriterResult, panicked};
use crate::journal::compaction::Compaction;
use crate::sync::lock;

/// The writer, while its thread runs. Lock order: this, then [`JournalState::applying`].
pub(super) type SharedWriter = Mutex<Option<Writer>>;

pub(super) struct Writer {
    /// Declared before `shared`, so that it is dropped first. Dropping `shared` may unlock the directory, and another process may
    /// then write there.
    pub(super) log: Log,
    pub(super) shared: Arc<JournalState>,
    pub(super) commands: Receiver<Command>,
    pub(super) applier: Sender<ApplierCommand>,
    pub(super) compaction: Compaction,
    pub(super) disk_space: DiskSpace,
    /// Why a write on the thread of a caller has failed.
    pub(super) failure: Option<String>,
}

impl Writer {
    /// Starts the writing thread, and the clock that times its flushes.
    pub(super) fn spawn(self, place: Arc<SharedWriter>) -> io::Result<JoinHandle<WriterResult>> {
        let ticker = self.shared.clock.keep_ticking()?;
        let thread = crate::threads::builder("journal-write");
        thread.spawn(move || {
            let _ticker = ticker;
            self.run(&place)
        })
    }

    /// Runs until the journal is stopped or fails.
    fn run(self, place: &SharedWriter) -> WriterResult {
        let commands = self.commands.clone();
        *lock(place) = Some(self);
        loop {
            let first = commands.recv_timeout(CHECK_INTERVAL);
            let mut held = lock(place);
            let writer = held
                .as_mut()
                .expect("a writer because only this thread removes it");
            let result = writer.on_disk(|writer| {
                // User code encodes the payloads. If it panics, waiters must still get an error.
                let step = AssertUnwindSafe(|| writer.step(first));
                catch_unwind(step).unwrap_or_else(|panic| Err(panicked(&*panic)))
            });
            if result != Ok(true) {
                let saving = writer.compaction.saving.take().map(|saving| saving.thread);
                *held = None;
                let failure = result.err();
                return WriterResult { failure, saving };
            }
        }
    }

    /// Commits the next group, and does what else is due. Returns whether to go on.
    fn step(&mut self, first: Result<Command, RecvTimeoutError>) -> Result<bool, String> {
        self.failure.take().map_or(Ok(()), Err)?;
        if self.shared.has_failed() {
            // Do not wait for the save: waiters must learn of the failure first.
            return Ok(false);
        }
        let is_stopped = matches!(first, Err(RecvTimeoutError::Disconnected));
        let mut group = Group::from_iter(lock(&self.shared.head).take());
        if !group.is_empty() {
            // Callers leave this to the writing thread.
            self.compact()?;
        }
        let next = self.collect(first.ok(), &mut group);
        if is_stopped {
            if !group.is_empty() {
                self.commit(group)?;
            }
            return self.end_save().map(|()| false);
        }
        self.commit(group)?;
        match next {
            None | Some(Command::Commit(..) | Command::Wake) => {}
            Some(Command::Compact(reply)) => self.compaction.next_waiters.push(reply),
            Some(Command::Rotate(reply)) => {
                if self.log.is_outdated(&self.shared.state_dir) {
                    self.rotate()?;
                }
                let _ = reply.send(self.log.first_converted(&self.shared.state_dir));
            }
        }
        self.compact().map(|()| true)
    }

    /// Ends a save that has a result, and begins the next one if it is due.
    fn compact(&mut self) -> Result<(), String> {
        if self.compaction.is_saved() {
            self.end_save()?;
        }
        self.compaction.follow_state(self.disk_space.free)?;
        if self.is_space_low().map_err(|error| error.to_string())? {
            self.free_space()?;
        } else if self.compaction.is_due(self.log.accepted().version) {
            self.begin_save(u64::MAX)?;
        }
        Ok(())
    }

    /// Counts the time of some work towards an overdue flush.
    fn on_disk<R>(&mut self, work: impl FnOnce(&mut Self) -> R) -> R {
        *lock(&self.shared.writing_since) = Some(self.shared.clock.elapsed());
        let result = work(self);
        *lock(&self.shared.writing_since) = None;
        result
    }

    /// Waits for something other than the disk, in the middle of [work on it](Self::on_disk).
    fn off_disk<R>(&self, wait: impl FnOnce() -> R) -> R {
        *lock(&self.shared.writing_since) = None;
        let result = wait();
        *lock(&self.shared.writing_since) = Some(self.shared.clock.elapsed());
        result
    }

    /// Moves all queued proposals to `group`, beginning with `next`. Returns the first command that is not a proposal, if any.
    fn collect(&self, mut next: Option<Command>, group: &mut Group) -> Option<Command> {
        let options = &self.shared.options;
        let mut bytes = 0;
        while let Some(Command::Commit(proposal, size)) = next {
            group.push_back((proposal, size));
            bytes += size;
            if group.len() >= options.group_entries_max || bytes >= options.group_bytes_max {
                return None;
            }
            next = self.commands.try_recv().ok();
        }
        next
    }

    /// Starts a save, after which at most `bytes_kept` of the earlier log stay.
    fn begin_save(&mut self, bytes_kept: u64) -> Result<(), String> {
        // Start a new file, so that all earlier ones can be removed once the state is saved.
        self.rotate()?;
        let (reply, applied) = bounded(1);
        self.send_to_applier(ApplierCommand::Reply(reply))?;
        let reached = self.log.accepted().version;
        self.compaction.begin(reached, applied, bytes_kept);
        Ok(())
    }

    fn end_save(&mut self) -> Result<(), String> {
        self.compaction.end()?;
        self.disk_space.measure(&self.shared.state_dir);
        Ok(())
    }

    /// Makes a group durable, and passes it on to be applied.
    fn commit(&mut self, group: Group) -> Result<(), String> {
        if group.is_empty() {
            return self.check().map_err(|error| error.to_string());
        }
        if self.write(&group)? {
            self.pass_on(group)
        } else {
            self.commit_on_full_disk(group)
        }
    }

    /// Passes a durable group on to be applied.
    pub(super) fn pass_on(&mut self, group: Group) -> Result<(), String> {
        // The group may have freed space, so accept transactions that grow the state again.
        self.accept_growth();
        self.send_to_applier(ApplierCommand::Apply(group))?;
        if self.log.is_file_full() {
            self.rotate()?;
        }
        Ok(())
    }

    pub(super) fn send_to_applier(&self, command: ApplierCommand) -> Result<(), String> {
        let sent = self.off_disk(|| self.applier.send(command));
        sent.map_err(|_| "the applying thread has died".to_owned())
    }

    /// Continues the log in a new file, if the disk has room for one.
    pub(super) fn rotate(&mut self) -> Result<(), String> {
        let next = self.log.rotate(&self.shared.state_dir, &Notes::default());
        if let Some((after, file)) = next.map_err(|error| error.to_string())? {
            self.shared.history.add_file(after, file);
        }
        Ok(())
    }

    /// Ensures that the next start will find what was written. At intervals, also checks how much of the disk is free.
    fn check(&mut self) -> io::Result<()> {
        if self.log.check(&self.shared.state_dir)? {
            self.check_space()?;
        }
        Ok(())
    }

    /// Makes a group durable. Returns false, and leaves the log unchanged, if the disk has no room for it.
    pub(super) fn write(&mut self, group: &Group) -> Result<bool, String> {
        if !self.may_grow() && group.iter().any(|(proposal, _)| proposal.payload.grows()) {
            return Ok(false);
        }
        let written = match self.try_write(group).and_then(|()| self.check()) {
            Err(error) if is_full(&error) => self.log.undo().map(|()| false),
            written => written.map(|()| true),
        };
        written.map_err(|error| error.to_string())
    }

    fn try_write(&mut self, group: &Group) -> io::Result<()> {
        let begin = self.log.next_offset();
        for (proposal, _) in group {
            self.log.append(proposal)?;
        }
        self.log.flush()?;
        let bytes = self.log.next_offset() - begin;
        self.compaction.bytes += bytes;
        self.disk_space.count_written(bytes);
        let mut stats = lock(&self.shared.stats);
        stats.flushes += 1;
        stats.entries += group.len() as u64;
        stats.bytes += group.iter().map(|(_, size)| *size as u64).sum::<u64>();
        Ok(())
    }
}
