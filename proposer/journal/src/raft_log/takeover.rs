//! Continues the directory of a [`Journal`](crate::Journal) as the log of a member.
//!
//! A journal's history may begin before entry 0: release 0.1.0 did not number its entries, and a log that begins at a checkpoint
//! counts from there. Such a history reaches other members only in a checkpoint.

use std::io;
use std::sync::Arc;

use super::{Entry, EntryId, EntryKind, RaftLog};
use crate::JournalOptions;
use crate::disk::saved;
use crate::journal::recover::recover;
use proposer::internal::lock;
use proposer::{LogPosition, Replica, StartError, Term, Version};

impl RaftLog {
    /// Restores the checkpoint. Returns its position, or `None` if there is no checkpoint.
    ///
    /// # Errors
    /// If the checkpoint is damaged, or the replica rejects it.
    pub fn restore_state(&self, replica: &dyn Replica) -> Result<Option<LogPosition>, StartError> {
        let restored = saved::restore_newest(self.vault(), replica)?;
        match restored.damaged {
            Some((_, error)) => Err(error),
            None => Ok(restored.position),
        }
    }

    /// Restores the checkpoint of a journal and applies its log, with all the checks of a journal's start. Changes nothing on disk.
    ///
    /// # Errors
    /// If a part is damaged or missing, the replica rejects one, or this node has voted.
    pub fn replay_journal(&self, replica: &dyn Replica) -> Result<(), StartError> {
        let _no_writes = lock(&self.core.writer);
        recover(
            &self.core.state_dir,
            &JournalOptions::default(),
            replica,
            None,
        )
        .map(drop)
    }

    /// Removes the state that a [`Journal`](crate::Journal) saved here, and its history before entry 0. Call this once the member
    /// has saved its own state.
    ///
    /// # Errors
    /// If it cannot be removed, or the directory was moved.
    pub fn remove_journal_state(&self) -> io::Result<()> {
        let state_dir = &self.core.state_dir;
        state_dir.check()?;
        if self.has_unnumbered_history
            && let Some(first) = self.read(0..1, 1)?.first()
        {
            // As long as entry 0 exists, a leader sends a new member only the log.
            self.purge_to(first.id)?;
        }
        saved::remove_older(&state_dir.vault, Version::new(u64::MAX))
    }

    /// Writes entry 0 as the start of a journal would, so that a log with only unnumbered history does not look empty.
    pub(super) fn begin_numbering(&self, term: Term) -> io::Result<()> {
        let entry = Entry {
            id: EntryId { term, index: 0 },
            kind: EntryKind::Blank,
            payload: Arc::from([]),
        };
        self.append_and_flush(vec![entry], drop)
    }
}
