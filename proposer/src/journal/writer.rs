//! The writing thread: takes all queued proposals, makes them durable with one flush, and passes them to the applying thread.
//!
//! Only this thread writes to the log. It writes the next group while the thread in `applier.rs` applies the previous one, so
//! that the disk never waits for the replica.
//!
//! After an error on either thread, nothing more is written. A full disk is not an error: see `full_disk.rs`.

mod full_disk;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Arc;
use std::thread::{self, JoinHandle};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender, bounded};

use crate::disk::disk_space::DiskSpace;
use crate::disk::log::{CHECK_INTERVAL, Log};
use crate::disk::notes::Notes;
use crate::disk::reserve::is_full;
use crate::journal::JournalState;
use crate::journal::applier::ApplierCommand;
use crate::journal::commands::{Command, Group, WriterResult, panicked};
use crate::journal::compaction::Compaction;
use crate::running_time::Ticker;
use crate::sync::lock;

pub(super) struct Writer {
    /// Declared before `shared`, so that it is dropped first. Dropping `shared` may unlock the directory, and another process may
    /// then write there.
    pub(super) log: Log,
    pub(super) shared: Arc<JournalState>,
    pub(super) commands: Receiver<Command>,
    pub(super) applier: Sender<ApplierCommand>,
    pub(super) compaction: Compaction,
    pub(super) disk_space: DiskSpace,
}

impl Writer {
    /// Starts the writing thread, and the clock that times its flushes.
    pub(super) fn spawn(self) -> io::Result<JoinHandle<WriterResult>> {
        let ticker = self.shared.clock.keep_ticking()?;
        thread::Builder::new()
            .name("journal-write".to_owned())
            .spawn(move || self.run(ticker))
    }

    /// Runs until the journal is stopped or fails.
    fn run(mut self, _ticker: Ticker) -> WriterResult {
        // User code encodes the payloads. If it panics, waiters must still get an error.
        let work = AssertUnwindSafe(|| self.work());
        let ended = catch_unwind(work).unwrap_or_else(|panic| Err(panicked(&*panic)));
        *lock(&self.shared.writing_since) = None;
        WriterResult {
            failure: ended.err(),
            saving: self.compaction.saving.take().map(|saving| saving.thread),
        }
    }

    fn work(&mut self) -> Result<(), String> {
        loop {
            let mut group = Group::new();
            let next = match self.off_disk(|| self.collect(&mut group)) {
                Ok(next) => next,
                Err(RecvTimeoutError::Timeout) => None,
                Err(RecvTimeoutError::Disconnected) => break,
            };
            if self.shared.has_failed() {
                break;
            }
            self.commit(group)?;
            match next {
                None | Some(Command::Commit(..) | Command::Saved) => {}
                Some(Command::Compact(reply)) => self.compaction.next_waiters.push(reply),
                Some(Command::Rotate(reply)) => {
                    if self.log.is_outdated(&self.shared.state_dir) {
                        self.rotate()?;
                    }
                    let _ = reply.send(self.log.first_converted(&self.shared.state_dir));
                }
            }
            if self.compaction.is_saved() {
                self.end_save()?;
            }
            self.compaction.follow_state(self.disk_space.free)?;
            if self.is_space_low().map_err(|error| error.to_string())? {
                self.free_space()?;
            } else if self.compaction.is_due(self.log.accepted().version) {
                self.begin_save(u64::MAX)?;
            }
        }
        if self.shared.has_failed() {
            // Do not wait for the save: waiters must learn of the failure first.
            return Ok(());
        }
        self.end_save()
    }

    /// Waits for something other than the disk. All other time of this thread counts towards an overdue flush.
    fn off_disk<R>(&self, wait: impl FnOnce() -> R) -> R {
        *lock(&self.shared.writing_since) = None;
        let result = wait();
        *lock(&self.shared.writing_since) = Some(self.shared.clock.elapsed());
        result
    }

    /// Waits for a command, then moves all queued proposals to `group`. Returns the first command that is not a proposal, if any.
    ///
    /// # Errors
    /// If no command arrives in time, or all senders were dropped.
    fn collect(&self, group: &mut Group) -> Result<Option<Command>, RecvTimeoutError> {
        let options = &self.shared.options;
        let mut bytes = 0;
        let mut next = Some(self.commands.recv_timeout(CHECK_INTERVAL)?);
        while let Some(Command::Commit(proposal, size)) = next {
            group.push_back((proposal, size));
            bytes += size;
            if group.len() >= options.group_entries_max || bytes >= options.group_bytes_max {
                return Ok(None);
            }
            next = self.commands.try_recv().ok();
        }
        Ok(next)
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
