//! Makes the log continue the checkpoint, at each start. The two are separate files, so a crash can come between their writes.

use std::io;

use proposer_journal::internal::EntryKind;

use crate::storage::Storage;
use crate::storage::log_store::entry_id;
use crate::storage::state_machine::meta;

/// Removes the entries that the checkpoint has replaced. An interrupted call is completed by the next one.
pub(crate) fn align_log(storage: &Storage) -> io::Result<()> {
    let Some(saved) = storage.states.newest() else {
        return Ok(());
    };
    let (log, meta) = (&storage.log, meta(&saved)?);
    let entry_at = |index| log.read(index..index + 1, 1).map(|mut found| found.pop());

    // Raft's rule for a received state: a log without its last entry is too short, or differs from the committed one. In both cases, it has
    // no committed entry that the state lacks.
    if let Some(last) = meta.last_log_id.map(entry_id)
        && log.purged().is_none_or(|purged| purged.index < last.index)
    {
        match entry_at(last.index)? {
            Some(entry) if entry.id == last => {}
            Some(_) => log
                .truncate_after(last.index.checked_sub(1))
                .and_then(|()| log.purge_to(last))?,
            None => log.purge_to(last)?,
        }
    }

    // An adopted state attributes its members to the last entry of the journal. Today's program may be unable to read the entries up to
    // there, and they would not tell the other members who belongs to the cluster.
    if let Some(listed) = meta.last_membership.log_id().map(entry_id)
        && entry_at(listed.index)?.is_some_and(|entry| entry.kind != EntryKind::Membership)
    {
        log.purge_to(listed)?;
    }
    Ok(())
}
