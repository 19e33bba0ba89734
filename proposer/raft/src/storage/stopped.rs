//! Replays the directory of a stopped member, for `store-cli`. It holds no election, so it applies only what is known to be committed.

use std::fs::File;
use std::io;
use std::ops::Range;

use openraft::EntryPayload;
use proposer::{LogPosition, Proposal, Replica, StartError, Version};
use proposer_journal::internal::{
    EntryKind, SharedEntry, StoppedDir, StoppedLog, advise, damaged, failed,
};

use crate::base::codec::{Decoder, EncodedPayload, decode_content, malformed};
use crate::storage::STATES;
use crate::storage::checkpoints::{Checkpoint, NAME};
use crate::storage::replay::{READ_BYTES, advance};
use crate::storage::state_machine::meta;

/// Replays a member's log until it has reached `last`. Returns the version at which the replay has begun, and the number of entries with
/// transactions that are not known to be committed. Returns `None` for the directory of a journal.
///
/// # Errors
/// Like a start. The replica then has what precedes the error.
#[doc(hidden)]
pub fn replay_stopped(
    dir: &StoppedDir,
    replica: &dyn Replica,
    last: Option<Version>,
) -> Result<Option<(Version, u64)>, StartError> {
    let path = dir.vault().dir();

    let (mut log, file) = (dir.log(), path.join(STATES).join(NAME));
    let mut replay = Replay {
        replica,
        last,
        accepted: LogPosition::default(),
        members: 0,
    };
    // Until its vote, a member leaves a journal as it is.
    if !log.has_vote() && (!path.join(STATES).is_dir() || is_journal(&log).map_err(failed(path))?) {
        return Ok(None);
    }
    let mut next = 0;
    if file.exists() {
        let saved = File::open(&file).and_then(|file| Checkpoint::read(file, &dir.vault().mode()));
        let saved = saved.map_err(failed(&file)).map_err(advise)?;
        let restored = replica.restore(&mut saved.state());
        replay.accepted = restored.map_err(|source| StartError::Restore {
            path: file.display().to_string(),
            source,
        })?;
        replay.members = meta(&saved)
            .map_err(failed(&file))?
            .last_membership
            .nodes()
            .count();
        next = saved.last_index() + 1;
        log = log.after_state(next);
    }
    let first = replay.accepted.version;
    let left_out = if log.entries.start > next {
        log.error
            .get_or_insert_with(|| damaged(file.display(), "the state before the log is missing"));
        0
    } else {
        replay.committed(&log, next).map_err(failed(path))?
    };
    match log.error {
        Some(error) if !replay.is_done() => Err(error),
        _ if replay.members == 0 => Err(StartError::Incomplete {
            path: path.display().to_string(),
            what: "this member has no state yet; check the path and that its volume is mounted, or read another member".to_owned(),
        }),
        _ => Ok(Some((first, left_out))),
    }
}

fn is_journal(log: &StoppedLog<'_>) -> io::Result<bool> {
    let first = log.read(log.entries.clone(), 1)?;
    Ok(log.entries.end > 0
        && first
            .first()
            .is_none_or(|first| first.kind != EntryKind::Membership))
}

struct Replay<'a> {
    replica: &'a dyn Replica,
    last: Option<Version>,
    accepted: LogPosition,
    /// The size of the newest membership so far.
    members: usize,
}

impl Replay<'_> {
    fn is_done(&self) -> bool {
        self.last.is_some_and(|last| self.accepted.version >= last)
    }

    /// Applies the committed entries from `next` on, and returns how many of the others have transactions.
    fn committed(&mut self, log: &StoppedLog<'_>, next: u64) -> io::Result<u64> {
        let noted = log
            .committed()
            .map(|noted| Decoder(&noted).log_id())
            .transpose()?
            .flatten();
        let end = log.entries.end.max(next);
        let unsure = noted.map_or(0, |noted| noted.index + 1).clamp(next, end);
        self.visit(log, next..unsure, Self::apply)?;
        let (members, mut left_out) = (self.members, 0);
        self.visit(log, unsure..end, |_, entries| {
            left_out += entries
                .iter()
                .filter(|it| it.kind == EntryKind::Group)
                .count() as u64;
            Ok(())
        })?;
        if self.members != 1 {
            self.members = members;
            return Ok(left_out);
        }
        // A lone member commits its whole log, and rarely notes that.
        self.visit(log, unsure..end, Self::apply).map(|()| 0)
    }

    fn visit(
        &mut self,
        log: &StoppedLog<'_>,
        mut range: Range<u64>,
        mut visit: impl FnMut(&mut Self, &[SharedEntry]) -> io::Result<()>,
    ) -> io::Result<()> {
        while !range.is_empty() {
            let entries = log.read(range.clone(), READ_BYTES)?;
            range.start += entries.len() as u64;
            for entry in entries
                .iter()
                .filter(|entry| entry.kind == EntryKind::Membership)
            {
                if let EntryPayload::Membership(members) = decode_content(entry.payload.clone())? {
                    self.members = members.nodes().count();
                }
            }
            visit(self, &entries)?;
        }
        Ok(())
    }

    /// Applies the proposals that every member accepts.
    fn apply(&mut self, entries: &[SharedEntry]) -> io::Result<()> {
        let mut accepted = Vec::new();
        for entry in entries {
            if self.is_done() || matches!(entry.kind, EntryKind::Blank | EntryKind::Membership) {
                continue;
            }
            let group = EncodedPayload::proposals_in(&entry.payload)
                .filter(|_| entry.kind == EntryKind::Group);
            let group = group.ok_or_else(|| {
                malformed(format!(
                    "log entry {} is no entry of a member of this release",
                    entry.id.index
                ))
            })?;
            for proposal in group.into_iter().filter(|it| it.id.term == entry.id.term) {
                if !self.is_done() && advance(&mut self.accepted, &proposal) {
                    accepted.push(proposal);
                }
            }
        }
        let encoded = accepted.iter().map(|it| Proposal {
            id: it.id,
            epoch: it.epoch,
            payload: it.payload.bytes(),
        });
        let encoded: Vec<_> = encoded.collect();
        for &Proposal { id, epoch, payload } in &encoded[self.replica.replay(&encoded)..] {
            let payload = self.replica.decode(payload).map_err(|error| {
                malformed(format!(
                    "this program cannot read transaction {id}: {error}"
                ))
            })?;
            let applied = self.replica.apply(Proposal { id, epoch, payload });
            applied.require_accepted(id).map_err(malformed)?;
        }
        Ok(())
    }
}
