//! Turns the directory of a [`Journal`](proposer_journal::Journal) into that of a cluster's first member, in place.
//!
//! A journal numbers its entries as Raft does, but has neither votes nor members. So the state is saved once with the first members, and
//! the next term follows those of the journal. The journal's checkpoint and entries are removed afterwards. An interrupted adoption is
//! repeated at the next start; until the vote is saved, a journal can also continue.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use proposer_journal::internal::{EntryKind, RaftLog};

use crate::base::codec::Encode;
use crate::base::types::{LogId, Vote};
use crate::storage::Storage;
use crate::storage::driver::Driver;
use crate::storage::first_state::describe;

impl Storage {
    /// Returns whether the directory still belongs to a [`Journal`](proposer_journal::Journal): one has used it, and
    /// no member has [taken it over](crate::RaftBuilder::take_over_from) yet.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub fn is_journal(&self) -> io::Result<bool> {
        Ok(journal(self)?.is_some())
    }
}

/// Returns the log if only a journal wrote it.
///
/// A member saves a vote before its first entry, except for the entry with which it begins a cluster: that one has the members.
pub(crate) fn journal(storage: &Storage) -> io::Result<Option<&Arc<RaftLog>>> {
    let unvoted = |log: &&Arc<RaftLog>| log.last().is_some() && log.vote().is_none();
    let Some(log) = storage.disk.as_ref().filter(unvoted) else {
        return Ok(None);
    };
    let first = log.read_shared(0..u64::MAX, 1)?;
    let is_journal = first
        .first()
        .is_none_or(|first| first.kind != EntryKind::Membership);
    Ok(is_journal.then_some(log))
}

/// Saves the state of a journal as that of a cluster with these members. The replica must have replayed the journal, and the log must
/// have the ID of the cluster.
pub(crate) fn adopt(
    storage: &Storage,
    driver: &Driver,
    members: BTreeMap<u64, String>,
) -> io::Result<()> {
    let Some(last) = storage.log.last() else {
        return Ok(());
    };
    // The journal's store has used this token, so the first leader needs a greater one.
    let token = last
        .term
        .fencing_token(driver.replica.log_position().version);
    let last = LogId::new_term_index(last.term.get(), last.index);
    let description = describe(last, members)?;
    let save = |out: &mut dyn io::Write| driver.replica.save(out).map(drop);
    storage.states.save(last.index, &description, save)?;
    // The vote last: without it, the next start begins again.
    let mut vote = Vec::new();
    vote.vote(&Vote::new(token.get(), driver.shared.id));
    storage.log.save_vote(&vote)
}
