//! Applies the committed entries of the log at a start. openraft would do that, too, but it needs them decoded, on one thread.

use std::io;

use proposer::{LogPosition, Proposal};
use proposer_journal::internal::{EntryKind, SharedEntry};

use crate::base::codec::{Decoder, EncodedPayload};
use crate::storage::driver::Driver;
use crate::storage::log::Log;
use crate::storage::log_store::{decode, log_id};
use crate::storage::state_machine::StateMachine;

/// Encoded size of the entries that are read at once.
pub(super) const READ_BYTES: usize = 16 << 20;

/// Applies the entries after the checkpoint that are known to be committed. If some are missing, it leaves the error to openraft.
pub(crate) fn replay(machine: &mut StateMachine, driver: &Driver, log: &dyn Log) -> io::Result<()> {
    let committed = log.committed().map(|noted| Decoder(&noted).log_id());
    let Some(committed) = committed.transpose()?.flatten() else {
        return Ok(());
    };
    while machine.next_index() <= committed.index {
        let entries = log.read(machine.next_index()..committed.index + 1, READ_BYTES)?;
        if entries.first().map(|first| first.id.index) != Some(machine.next_index()) {
            break;
        }
        let mut rest = entries.as_slice();
        while !rest.is_empty() {
            let (replayed, is_declined) = replay_encoded(driver, rest)?;
            let (replayed, others) = rest.split_at(replayed);
            for entry in replayed {
                machine.pass(log_id(entry.id), entry.payload.len());
            }
            if is_declined {
                return Ok(());
            }
            rest = others;
            if let Some(next) = rest.split_off_first() {
                machine.apply_entries(vec![decode(next, &driver.shared.replica)?])?;
            }
        }
    }
    Ok(())
}

/// Offers the first entries to the replica, as far as they have nothing but accepted proposals of the current term. Returns how many it has
/// applied whole, and whether it has left some.
fn replay_encoded(driver: &Driver, entries: &[SharedEntry]) -> io::Result<(usize, bool)> {
    let (mut position, term) = driver.position();
    let (mut proposals, mut ends) = (Vec::new(), Vec::new());
    let mut is_accepted = |proposal: &Proposal<EncodedPayload>| {
        proposal.id.term == term && advance(&mut position, proposal)
    };
    for entry in entries {
        let is_group = entry.kind == EntryKind::Group && entry.id.term == term;
        match is_group
            .then(|| EncodedPayload::proposals_in(&entry.payload))
            .flatten()
        {
            Some(group) if group.iter().all(&mut is_accepted) => proposals.extend(group),
            _ => break,
        }
        ends.push(proposals.len());
    }
    let replayed = driver.replay(proposals)?;
    let whole = ends.partition_point(|end| *end <= replayed);
    Ok((whole, whole < ends.len()))
}

/// Moves a position past a proposal of its entry's term, as a replica would. Returns whether the proposal is accepted.
pub(crate) fn advance(position: &mut LogPosition, proposal: &Proposal<EncodedPayload>) -> bool {
    let is_accepted = position.is_continued_by(proposal.id);
    *position = if is_accepted {
        LogPosition::of(proposal)
    } else {
        position.having_skipped(proposal.id)
    };
    is_accepted
}
