//! Entries that a start has read from the log, and has yet to apply.
//!
//! One thread reads the log, and another gives it to the replica in large groups. The replica may take the entries as bytes, except for the
//! newest ones, which the journal keeps in memory. Other threads decode the rest ahead of the replica. The first entry that cannot be decoded
//! or applied ends the start, as if each entry were applied alone.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{Receiver, SyncSender};
use std::{iter, mem, thread};

use crate::disk::options::JournalOptions;
use crate::disk::read::Fault;
use crate::disk::record::Record;
use proposer::internal::ahead::Ahead;
use proposer::{Change, Epoch, LogPosition, ProposalId, StartError};
use proposer::{Proposal, Replica, Tail};

/// A group ends with the entry that reaches this size in bytes, or with its file.
const GROUP_BYTES: usize = 16 << 20;

/// Consecutive entries of one file.
#[derive(Default)]
pub(super) struct Group {
    path: PathBuf,
    /// Each with the place of its payload.
    entries: Vec<(ProposalId, Epoch, Range<usize>)>,
    payloads: Vec<u8>,
}

/// The side of the reading thread.
pub(super) struct Unapplied {
    group: Group,
    /// `None` after the last entry.
    full: Option<SyncSender<Group>>,
}

impl Unapplied {
    pub(super) fn new(full: SyncSender<Group>) -> Self {
        let (group, full) = (Group::default(), Some(full));
        Self { group, full }
    }

    /// Passes all entries on, and names the file of the next ones.
    pub(super) fn begin_file(&mut self, path: &Path) -> Result<(), Fault> {
        let next = Group {
            path: path.to_owned(),
            ..Group::default()
        };
        let group = mem::replace(&mut self.group, next);
        if group.entries.is_empty()
            || self
                .full
                .as_ref()
                .is_some_and(|full| full.send(group).is_ok())
        {
            return Ok(());
        }
        Err(Fault::Rejected("an earlier entry has failed".to_owned()))
    }

    /// Adds an entry, and passes the group on if that is full.
    pub(super) fn add(&mut self, id: ProposalId, record: Record) -> Result<(), Fault> {
        let len = record.payload.len();
        if len < GROUP_BYTES {
            let payloads = &mut self.group.payloads;
            if payloads.len() >= GROUP_BYTES / 16 {
                // All that the group can need, because growing in steps would leave the smaller blocks in the heap.
                payloads.reserve_exact(2 * GROUP_BYTES - payloads.len());
            }
            payloads.extend_from_slice(&record.payload);
        } else {
            // The entry of a restore is too large to copy.
            self.pass_on()?;
            self.group.payloads = record.payload;
        }
        let end = self.group.payloads.len();
        self.group
            .entries
            .push((id, record.position.epoch, end - len..end));
        if end < GROUP_BYTES {
            return Ok(());
        }
        self.pass_on()
    }

    fn pass_on(&mut self) -> Result<(), Fault> {
        self.begin_file(&self.group.path.clone())
    }

    /// Passes the last entries on, unless an earlier one has failed.
    pub(super) fn end(&mut self) {
        if let Some(full) = self.full.take() {
            drop(full.send(mem::take(&mut self.group)));
        }
    }
}

/// The side of the applying thread.
pub(super) struct Applying<'a> {
    pub(super) replica: &'a dyn Replica,
    pub(super) options: &'a JournalOptions,
}

impl Applying<'_> {
    /// Applies all groups to a replica that is at `position`. Returns the newest entries.
    pub(super) fn all(
        &self,
        position: LogPosition,
        groups: Receiver<Group>,
    ) -> Result<Tail, StartError> {
        let (mut tail, mut groups) = (self.tail_after(position), groups.into_iter().peekable());
        while let Some(group) = groups.next() {
            let applied = self.apply(&group, self.old_entries(&group, groups.peek()), &mut tail);
            applied.map_err(|what| StartError::Incompatible {
                path: group.path.display().to_string(),
                what,
            })?;
        }
        Ok(tail)
    }

    fn tail_after(&self, position: LogPosition) -> Tail {
        Tail::new(
            position,
            self.options.memory_entries_max,
            self.options.memory_bytes_max,
        )
    }

    /// Returns how many of the first entries of a group the tail would evict by the end of the next group.
    fn old_entries(&self, group: &Group, next: Option<&Group>) -> usize {
        let entries = group.entries.len() + next.map_or(0, |next| next.entries.len());
        let bytes = group.payloads.len() + next.map_or(0, |next| next.payloads.len());
        let by_bytes = group
            .entries
            .partition_point(|(.., place)| bytes - place.start > self.options.memory_bytes_max);
        entries
            .saturating_sub(self.options.memory_entries_max)
            .clamp(by_bytes, group.entries.len())
    }

    fn apply(&self, group: &Group, old: usize, tail: &mut Tail) -> Result<(), String> {
        let encoded = group.entries.iter().map(|&(id, epoch, ref place)| {
            let payload = &group.payloads[place.clone()];
            Proposal { id, epoch, payload }
        });
        let encoded: Vec<_> = encoded.collect();
        let (replayed, encoded) = encoded.split_at(self.replica.replay(&encoded[..old]));
        if let Some(last) = replayed.last() {
            *tail = self.tail_after(LogPosition::of(last));
        }
        if encoded.is_empty() {
            return Ok(());
        }
        let replica = self.replica;
        let decode = move |next: &Proposal<&[u8]>| {
            replica
                .decode(next.payload)
                .map_err(|error| error.to_string())
        };
        let (mut last, mut unreadable) = (None, None);
        let applied = thread::scope(|scope| {
            let (mut ahead, parts) = Ahead::for_log(scope, encoded);
            let mut jobs = parts.map(|part| move || part.iter().map(decode).collect::<Vec<_>>());
            let decoded = iter::from_fn(|| ahead.next_of(&mut jobs)).flatten();
            let proposals = encoded.iter().zip(decoded).map_while(|(next, payload)| {
                let (id, epoch) = (next.id, next.epoch);
                let error = |error| format!("this program cannot read transaction {id}: {error}");
                let payload = payload
                    .map_err(|cause| unreadable = Some(error(cause)))
                    .ok()?;
                let proposal = Proposal { id, epoch, payload };
                drop(tail.push(Change::of(&proposal), next.payload.len()));
                last = Some(id);
                Some(proposal)
            });
            self.replica.apply_group(&mut proposals.fuse())
        });
        if let Some(id) = last {
            applied.require_accepted(id)?;
        }
        if let Some(what) = unreadable {
            return Err(what);
        }
        if last != encoded.last().map(|last| last.id) {
            return Err("the replica applied only a part of a group".to_owned());
        }
        Ok(())
    }
}
