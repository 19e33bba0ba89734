//! Finds the ID of a member that knows only its address.

use std::path::Path;

use proposer::{MemberId, StartError};
use proposer_journal::internal::{failed, has_log};

use super::{RaftBuilder, Settings, invalid, invalid_list};
use crate::raft::Raft;

impl Raft {
    /// Returns the builder of the member at this address in the [list](RaftBuilder::members). Prefer it to [`Raft::builder`] if members
    /// are replaced at the same address, as the pods of a `StatefulSet` are.
    ///
    /// A member without data takes its ID from the list. Give each new member a greater ID than all earlier ones. If the list is older than
    /// a member, that member then keeps the ID of its storage, and logs a warning. That needs all of this:
    ///
    /// - Its log records this address for that ID, so a copy of another member's directory is refused.
    /// - The list lacks that ID.
    /// - The list has a smaller ID at this address. If it lacks the address, all its IDs are smaller. So the directory of a member that the
    ///   list has replaced is refused.
    pub fn builder_at(address: impl Into<String>) -> RaftBuilder {
        let mut builder = Self::builder(MemberId::new(0));
        builder.settings.address = Some(address.into());
        builder
    }
}

impl Settings {
    /// Sets the ID of a member that is named by its address, and corrects that member's entry in the list.
    pub(super) fn find_id(&mut self) -> Result<(), StartError> {
        let Some(address) = self.address.take() else {
            return Ok(());
        };
        let members = self.members.take();
        let mut members = members.ok_or_else(|| invalid("`builder_at` needs `members`"))?;
        let entry = members.iter().position(|(_, listed)| *listed == address);
        let rivals = entry.map_or(&members[..], |entry| &members[entry..=entry]);
        let is_newer = |owner: &MemberId| rivals.iter().all(|(id, _)| id < owner);
        let owner = self.unlisted_owner(&members, &address)?.filter(is_newer);
        self.id = match (owner, entry) {
            (Some(owner), _) => {
                tracing::warn!(
                    "the list of members lacks member {owner}, whose data is here at {address}; it keeps that ID, but correct the list"
                );
                match entry {
                    Some(entry) => members[entry].0 = owner,
                    None => members.push((owner, address)),
                }
                owner
            }
            (None, Some(entry)) => members[entry].0,
            (None, None) => {
                return Err(invalid_list(format!(
                    "no member is at {address}; add one, with an ID that was never used"
                )));
            }
        };
        self.members = Some(members);
        Ok(())
    }

    /// Returns the member that the storage belongs to, if the list lacks it, and the log has this address for it. Creates no storage.
    fn unlisted_owner(
        &mut self,
        members: &[(MemberId, String)],
        address: &str,
    ) -> Result<Option<MemberId>, StartError> {
        let has_data = |dir: &&Path| has_log(dir) || has_log(&dir.join("log"));
        let dir = self.dir.as_deref().filter(has_data);
        self.opened = dir.map(|dir| self.open_storage(dir)).transpose()?;
        let Some(storage) = self.storage.as_ref().or(self.opened.as_ref()) else {
            return Ok(None);
        };
        let is_unlisted = |owner: &MemberId| members.iter().all(|(id, _)| id != owner);
        let Some(owner) = storage.owner.id().map(MemberId::new).filter(is_unlisted) else {
            return Ok(None);
        };
        let recorded = storage.address_of(owner);
        let recorded = recorded.map_err(failed(Path::new(&storage.name)))?;
        Ok((recorded.as_deref() == Some(address)).then_some(owner))
    }
}
