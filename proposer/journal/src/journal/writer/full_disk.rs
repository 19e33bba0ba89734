//! What the writing thread does when the disk is full, or nearly full.
//!
//! 1. While the disk still has room for the state, including possible growth, the writer saves the state and removes the log
//!    before it.
//! 2. If a group does not fit, the writer commits its transactions one by one. If one does not fit, it saves the state and
//!    removes the log. If that does not help and the transaction does not grow the state, it writes a shorter form of the
//!    transaction, and releases the reserve if necessary.
//! 3. If a transaction still does not fit, the writer drops it and all that were built on it. The journal then rejects
//!    transactions that grow the state, until another one is committed or the next check finds free space.
//!
//! Invariant: transactions that grow the state are written only while space for the next checkpoint is reserved, or if the file
//! system cannot reserve space.

use std::io;
use std::mem;
use std::sync::atomic::Ordering;
use std::time::Instant;

use crate::journal::Intake;
use crate::journal::applier::ApplierCommand;
use crate::journal::commands::{Command, Group};
use crate::journal::writer::Writer;
use proposer::Proposal;
use proposer::internal::lock;

/// The state is not saved for less log than this, even if the disk is nearly full. The log writes as many zeros ahead.
const SAVE_BYTES_MIN: u64 = 64 << 10;

impl Writer {
    /// Whether to save the state now, before the log fills the space that the state needs. The state has grown at most by the
    /// bytes written, and as many may be written before the next check.
    pub(super) fn is_space_low(&mut self) -> io::Result<bool> {
        let grown = self.compaction.unsaved_bytes();
        let is_worthwhile = self.compaction.bytes >= SAVE_BYTES_MIN
            || self.compaction.schedule.is_retry_due(Instant::now());
        if !is_worthwhile || grown.saturating_mul(2) <= self.disk_space.free {
            return Ok(false);
        }
        self.check_space()?;
        Ok(grown.saturating_mul(2) > self.disk_space.free)
    }

    /// Whether the state may grow. After a failed save, growth must leave room for the next attempt.
    pub(super) fn may_grow(&self) -> bool {
        if self.compaction.schedule.has_failed() {
            return self.disk_space.has_room(self.compaction.unsaved_bytes());
        }
        !self.disk_space.reserve.is_short()
    }

    /// Tells the statistics whether the disk is full.
    pub(super) fn note_space(&self) {
        let is_full = !self.may_grow() || !self.disk_space.has_room(SAVE_BYTES_MIN);
        self.shared.is_disk_full.store(is_full, Ordering::Relaxed);
    }

    /// Checks how much of the disk is free.
    pub(super) fn check_space(&mut self) -> io::Result<()> {
        self.disk_space.check(&self.shared.state_dir)?;
        self.accept_growth();
        Ok(())
    }

    /// Saves the state and removes the whole log before it. Nothing is written meanwhile.
    pub(super) fn free_space(&mut self) -> Result<(), String> {
        self.compaction.end()?;
        // The state may need the space of the entries that are kept for readers of the history.
        self.compaction.drop_log(0)?;
        let reached = self.log.accepted().version;
        if !self.compaction.covers(reached) {
            self.disk_space.reserve.release();
            self.begin_save(0)?;
            self.compaction.end()?;
        }
        self.disk_space.refill(&self.shared.state_dir);
        Ok(())
    }

    /// Commits the transactions of a group one by one. Drops the first that does not fit, with all that follow.
    pub(super) fn commit_on_full_disk(&mut self, mut group: Group) -> Result<(), String> {
        while let Some(next) = group.pop_front() {
            let grows = next.0.payload.grows();
            let mut one = Group::from([next]);
            let mut fits = self.write(&one)?;
            if !fits {
                self.free_space()?;
                fits = self.write(&one)?;
            }
            if !fits && !grows {
                fits = self.write_shortened(&one[0].0)?;
            }
            if !fits {
                one.append(&mut group);
                return self.give_up(one);
            }
            self.accept_growth();
            self.tell_replica(ApplierCommand::Apply(one))?;
            self.rotate_if_full()?;
        }
        Ok(())
    }

    /// Writes a transaction that does not grow the state in its shortest form. Uses the reserve if necessary.
    fn write_shortened(&mut self, proposal: &Proposal) -> Result<bool, String> {
        let payload = proposal.payload.shortened();
        let payload = payload.unwrap_or_else(|| proposal.payload.clone());
        let size = payload.encoded_len();
        let short = Group::from([(
            Proposal {
                payload,
                ..*proposal
            },
            size,
        )]);
        if self.write(&short)? {
            return Ok(true);
        }
        self.disk_space.reserve.release();
        self.write(&short)
    }

    /// Drops transactions, and all that are queued behind them.
    fn give_up(&mut self, mut group: Group) -> Result<(), String> {
        let reason = self.shared.no_space(group[0].1);
        let mut intake = lock(&self.shared.intake);
        for command in self.commands.try_iter() {
            match command {
                Command::Commit(proposal, size) => group.push_back((proposal, size)),
                Command::Compact(reply) => self.compaction.schedule.request(reply),
                Command::Rotate(reply) => drop(reply.send(Err(io::ErrorKind::StorageFull.into()))),
                Command::Wake => {}
            }
        }
        let ids: Vec<_> = group.iter().map(|(proposal, _)| proposal.id).collect();
        if let Intake::Open {
            taken,
            dropped,
            is_full,
            ..
        } = &mut *intake
        {
            let accepted = self.log.accepted();
            *taken = ids
                .iter()
                .fold(accepted, |position, id| position.having_skipped(*id));
            *dropped = ids.iter().map(|id| (id.term, id.incarnation)).max();
            *is_full = true;
            self.disk_space.rejects_growth = true;
        }
        drop(intake);
        self.tell_replica(ApplierCommand::Drop(ids, reason))
    }

    /// Accepts transactions that grow the state again.
    pub(super) fn accept_growth(&mut self) {
        if mem::take(&mut self.disk_space.rejects_growth)
            && let Intake::Open { is_full, .. } = &mut *lock(&self.shared.intake)
        {
            *is_full = false;
        }
    }
}
