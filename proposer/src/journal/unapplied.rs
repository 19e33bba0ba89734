//! Entries that a start has read from the log, and has yet to apply.
//!
//! The replica gets many entries as one group, so that a store publishes fewer states. Other threads decode a large group ahead
//! of the replica. The first entry that cannot be decoded or applied ends the start, as if each entry were applied alone.

use std::ops::Range;
use std::path::{Path, PathBuf};
use std::{iter, thread};

use crate::ahead::Ahead;
use crate::disk::record::Record;
use crate::erased::{AnyPayload, Decode, Proposal, Replica};
use crate::tail::Tail;
use crate::{Applied, Change, Epoch, ProposalId, StartError};

/// A group ends with the entry that reaches this size in bytes, or with its file.
const GROUP_BYTES: usize = 32 << 20;
/// From this size of a group on, other threads decode it.
const THREADED_BYTES_MIN: usize = 4 << 20;
/// A thread decodes about this many bytes.
const JOB_BYTES: usize = 256 << 10;

pub(super) struct Unapplied<'a> {
    replica: &'a Replica,
    decode: Decode,
    /// The newest entries that were applied.
    pub(super) tail: Tail<AnyPayload>,
    /// The file of the entries.
    path: PathBuf,
    /// Each with the place of its payload.
    entries: Vec<(ProposalId, Epoch, Range<usize>)>,
    payloads: Vec<u8>,
}

impl<'a> Unapplied<'a> {
    pub(super) fn new(replica: &'a Replica, decode: Decode, tail: Tail<AnyPayload>) -> Self {
        Self {
            replica,
            decode,
            tail,
            path: PathBuf::new(),
            entries: Vec::new(),
            payloads: Vec::new(),
        }
    }

    /// Applies all entries, and names the file of the next ones.
    pub(super) fn begin_file(&mut self, path: &Path) -> Result<(), StartError> {
        self.apply()?;
        path.clone_into(&mut self.path);
        Ok(())
    }

    /// Adds an entry, and applies the group if that is full.
    pub(super) fn add(&mut self, id: ProposalId, record: &Record) -> Result<(), StartError> {
        let start = self.payloads.len();
        self.payloads.extend_from_slice(&record.payload);
        let place = start..self.payloads.len();
        self.entries.push((id, record.position.epoch, place));
        if self.payloads.len() < GROUP_BYTES {
            return Ok(());
        }
        self.apply()
    }

    /// Applies all entries. None is left, even after an error.
    pub(super) fn apply(&mut self) -> Result<(), StartError> {
        if self.entries.is_empty() {
            return Ok(());
        }
        let applied = self.apply_group();
        self.entries.clear();
        self.payloads.clear();
        applied.map_err(|what| StartError::Incompatible {
            path: self.path.display().to_string(),
            what,
        })
    }

    fn apply_group(&mut self) -> Result<(), String> {
        let (decode, payloads) = (self.decode, self.payloads.as_slice());
        let decode = move |(_, _, place): &(_, _, Range<usize>)| {
            decode(&payloads[place.clone()]).map_err(|error| error.to_string())
        };
        let parts = self
            .entries
            .chunks(self.entries.len().div_ceil(payloads.len() / JOB_BYTES + 1));
        let mut jobs = parts.map(|part| move || part.iter().map(decode).collect::<Vec<_>>());
        let unthreaded = if payloads.len() < THREADED_BYTES_MIN {
            usize::MAX
        } else {
            0
        };
        let (mut last, mut unreadable) = (None, None);
        let applied = thread::scope(|scope| {
            let mut ahead = Ahead::new(scope, unthreaded);
            let decoded = iter::from_fn(|| ahead.next_of(&mut jobs)).flatten();
            let proposals = self.entries.iter().zip(decoded);
            let proposals = proposals.map_while(|(&(id, epoch, ref place), payload)| {
                let error = |error| format!("this program cannot read transaction {id}: {error}");
                let payload = payload
                    .map_err(|cause| unreadable = Some(error(cause)))
                    .ok()?;
                let change = Change {
                    version: id.version,
                    epoch,
                    payload: payload.clone(),
                };
                drop(self.tail.push(change, place.len()));
                last = Some(id);
                Some(Proposal { id, epoch, payload })
            });
            self.replica.apply_group(&mut proposals.fuse())
        });
        match (applied, last, unreadable) {
            (Applied::Skipped, Some(id), _) => Err(format!("the replica skipped transaction {id}")),
            (Applied::Diverged(what), Some(id), _) => {
                Err(format!("the replica refused transaction {id}: {what}"))
            }
            (_, _, Some(what)) => Err(what),
            (Applied::Accepted, ..) if last == self.entries.last().map(|(id, ..)| *id) => Ok(()),
            _ => Err("the replica applied only a part of a group".to_owned()),
        }
    }
}
