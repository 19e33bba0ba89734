//! The writing thread: takes all queued proposals, makes them durable with one flush, and applies them.
//!
//! While it is idle, a blocking caller may do its work: see `caller.rs`.
//!
//! After an error, nothing more is written. A full disk is not an error: see `full_disk.rs`.

pub(super) mod caller;
mod full_disk;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Instant;
use std::{io, mem};

use crossbeam_channel::{Receiver, RecvTimeoutError, Sender};

use crate::disk::disk_space::DiskSpace;
use crate::disk::log::{CHECK_INTERVAL, Log};
use crate::disk::notes::Notes;
use crate::disk::reserve::is_full;
use crate::journal::JournalState;
use crate::journal::applier::{self, ApplierCommand, perform};
use crate::journal::commands::{Command, Group, panicked};
use crate::journal::compaction::Compaction;
use proposer::internal::lock;
use proposer::{Replica, Term};

/// The writer, while its thread runs. Lock order: this, then [`JournalState::applying`].
pub(super) type SharedWriter = Mutex<Option<Writer>>;

pub(super) struct Writer {
    /// Declared before `shared`, so that it is dropped first. Dropping `shared` may unlock the directory, and another process may
    /// then write there.
    pub(super) log: Log,
    pub(super) shared: Arc<JournalState>,
    pub(super) commands: Receiver<Command>,
    pub(super) compaction: Compaction,
    pub(super) disk_space: DiskSpace,
    /// Why a write has failed.
    pub(super) failure: Option<String>,
}

/// Applies the group that a writer has just flushed. Unlocks the writer first, so that a caller whom this wakes finds it free.
fn apply_unlocked(
    shared: &JournalState,
    replica: &dyn Replica,
    held: MutexGuard<'_, Option<Writer>>,
    group: Group,
) {
    let mut applying = lock(&shared.applying);
    drop(held);
    perform(shared, replica, &mut applying, ApplierCommand::Apply(group));
}

impl Writer {
    /// Makes the replica the leader, and then runs until the journal is stopped or fails.
    pub(super) fn run(self, place: &SharedWriter, term: Term, led: &Sender<()>) {
        const PRESENT: &str = "a writer because only this thread removes it";
        let (shared, commands) = (Arc::clone(&self.shared), self.commands.clone());
        let replica = Arc::clone(&self.compaction.replica);
        perform(
            &shared,
            &*replica,
            &mut lock(&shared.applying),
            ApplierCommand::Lead(term),
        );
        *lock(place) = Some(self);
        // Fails only if the thread that starts the journal has died.
        let _ = led.send(());
        let step = || {
            let first = commands.recv_timeout(CHECK_INTERVAL);
            let is_stopped = matches!(first, Err(RecvTimeoutError::Disconnected));
            let mut held = lock(place);
            let write = |writer: &mut Self| writer.write_next(first.ok(), is_stopped);
            let (durable, next) = held.as_mut().expect(PRESENT).on_disk(write)?;
            if !durable.is_empty() {
                apply_unlocked(&shared, &*replica, held, durable);
                held = lock(place);
                held.as_mut()
                    .expect(PRESENT)
                    .on_disk(Self::rotate_if_full)?;
            }
            let writer = held.as_mut().expect(PRESENT);
            if is_stopped {
                writer.on_disk(Self::close).and(None)
            } else {
                writer.on_disk(|writer| writer.maintain(next))
            }
        };
        while step().is_some() {}
        let mut writer = lock(place).take().expect(PRESENT);
        let (failure, saving) = (writer.failure.take(), writer.compaction.saving.take());
        drop(writer);
        // Waiters must learn of a failure before the save ends.
        applier::end(&shared, &*replica, failure);
        drop(commands);
        if let Some(saving) = saving {
            let _ = saving.thread.join();
        }
    }

    /// Flushes the next group. Returns it if it has yet to be applied, and the command that follows it.
    fn write_next(
        &mut self,
        first: Option<Command>,
        is_stopped: bool,
    ) -> Result<(Group, Option<Command>), String> {
        let mut group = Group::from_iter(lock(&self.shared.head).take());
        if !group.is_empty() {
            // Callers leave this to the writing thread.
            self.compact()?;
        }
        let next = self.collect(first, &mut group);
        if group.is_empty() {
            if !is_stopped {
                self.check().map_err(|error| error.to_string())?;
            }
        } else if !self.write(&group)? {
            self.commit_on_full_disk(mem::take(&mut group))?;
        } else {
            // The group may have freed space, so accept transactions that grow the state again.
            self.accept_growth();
        }
        Ok((group, next))
    }

    /// Performs a command, and does what else is due.
    fn maintain(&mut self, next: Option<Command>) -> Result<(), String> {
        match next {
            None | Some(Command::Commit(..) | Command::Wake) => {}
            Some(Command::Compact(reply)) => self.compaction.schedule.request(reply),
            Some(Command::Rotate(reply)) => {
                if self.log.is_outdated(&self.shared.state_dir) {
                    self.rotate()?;
                }
                let _ = reply.send(self.log.first_converted(&self.shared.state_dir));
            }
        }
        self.compact()?;
        self.note_space();
        Ok(())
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

    /// Does some work, and counts its time towards an overdue flush. Returns `None` if it fails, or the journal has failed before.
    fn on_disk<R>(&mut self, work: impl FnOnce(&mut Self) -> Result<R, String>) -> Option<R> {
        if self.failure.is_some() || self.shared.has_failed() {
            return None;
        }
        *lock(&self.shared.writing_since) = Some(self.shared.clock.elapsed());
        // User code encodes the payloads. If it panics, waiters must still get an error.
        let result = catch_unwind(AssertUnwindSafe(|| work(self)));
        *lock(&self.shared.writing_since) = None;
        let result = result.unwrap_or_else(|panic| Err(panicked(&*panic)));
        result.map_err(|what| self.failure = Some(what)).ok()
    }

    /// Calls the replica, in the middle of [work on the disk](Self::on_disk).
    fn tell_replica(&self, command: ApplierCommand) -> Result<(), String> {
        *lock(&self.shared.writing_since) = None;
        let mut applying = lock(&self.shared.applying);
        perform(
            &self.shared,
            &*self.compaction.replica,
            &mut applying,
            command,
        );
        *lock(&self.shared.writing_since) = Some(self.shared.clock.elapsed());
        applying.clone()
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
        // A caller may still be applying its transaction. An earlier state would not replace the last log file, however large that is.
        self.tell_replica(ApplierCommand::Nothing)?;
        let reached = self.log.accepted().version;
        self.compaction.begin(reached, bytes_kept);
        Ok(())
    }

    /// Ends the save in progress, and makes a last one if the log is long.
    fn close(&mut self) -> Result<(), String> {
        self.compaction.begin_closing();
        self.end_save()?;
        if self.compaction.is_due_at_close() {
            self.begin_save(u64::MAX)?;
        }
        self.compaction.end()
    }

    fn end_save(&mut self) -> Result<(), String> {
        self.compaction.end()?;
        self.disk_space.measure(&self.shared.state_dir);
        Ok(())
    }

    fn rotate_if_full(&mut self) -> Result<(), String> {
        if self.log.is_file_full() {
            self.rotate()?;
        }
        Ok(())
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
        let written = match self.try_write(group) {
            Err(error) if is_full(&error) => self.log.undo().map(|()| false),
            // The group is durable, so no error of the check may lead to another attempt.
            written => written.and_then(|()| self.check()).map(|()| true),
        };
        written.map_err(|error| error.to_string())
    }

    fn try_write(&mut self, group: &Group) -> io::Result<()> {
        let begin = self.log.next_offset();
        for (proposal, _) in group {
            self.log.append(proposal)?;
        }
        let flushing = Instant::now();
        self.log.flush()?;
        let bytes = self.log.next_offset() - begin;
        self.compaction.bytes += bytes;
        self.disk_space.count_written(bytes);
        let mut log_stats = lock(&self.shared.log_stats);
        log_stats.record_flush(flushing.elapsed());
        log_stats.bytes = self.compaction.log_bytes();
        drop(log_stats);
        let mut stats = lock(&self.shared.stats);
        stats.flushes += 1;
        stats.entries += group.len() as u64;
        stats.bytes += group.iter().map(|(_, size)| *size as u64).sum::<u64>();
        Ok(())
    }
}
