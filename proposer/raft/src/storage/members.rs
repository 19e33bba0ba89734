//! Reads the members from a storage whose member does not run yet.

use std::io;

use openraft::EntryPayload;
use proposer_journal::internal::{EntryKind, SharedEntry};

use crate::base::cluster_id::ClusterId;
use crate::base::codec::decode_content;
use crate::base::types::Membership;
use crate::storage::Storage;
use crate::storage::state_machine::meta;

/// Encoded size of the entries to read at once.
const READ_BYTES: usize = 4 << 20;

impl Storage {
    /// Visits each log entry, and returns the newest members. After an interrupted force, those are still the members of the old cluster.
    pub(crate) fn read_members(
        &self,
        visit: &mut dyn FnMut(&SharedEntry),
    ) -> io::Result<Option<Membership>> {
        let saved = self.states.newest();
        let saved = saved.as_ref().map(meta).transpose()?;
        let mut members = saved.map(|saved| saved.last_membership.membership().clone());
        let is_interrupted = self.cluster_id().is_some_and(ClusterId::is_ending);
        let mut next = self.log.purged().map_or(0, |purged| purged.index + 1);
        loop {
            let entries = self.log.read(next..u64::MAX, READ_BYTES)?;
            let Some(last) = entries.last() else {
                return Ok(members);
            };
            next = last.id.index + 1;
            for entry in entries {
                visit(&entry);
                if entry.kind == EntryKind::Membership
                    && let EntryPayload::Membership(newer) = decode_content(entry.payload.clone())?
                    && !(is_interrupted && members.is_some() && newer.nodes().count() == 1)
                {
                    members = Some(newer);
                }
            }
        }
    }
}
