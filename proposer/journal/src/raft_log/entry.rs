//! The entries of a replicated log.

use std::sync::Arc;

use bytes::Bytes;

use crate::disk::record::{Kind, Record};
use proposer::{Epoch, Incarnation, LogPosition, Term, Version};

/// The ID of an entry. If two logs have an entry with the same ID, they are equal up to that entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EntryId {
    /// The term of the leader that created it.
    pub term: Term,
    /// Its number in the log. The first entry has number 0.
    pub index: u64,
}

/// An entry of a replicated log. Clones share the payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry<P = Arc<[u8]>> {
    /// Its ID.
    pub id: EntryId,
    /// What the payload is.
    pub kind: EntryKind,
    /// Opaque to the log. At most 1 GiB.
    pub payload: P,
}

/// An entry as the log keeps it. A vector becomes its payload without a copy, which matters for the entry of a restore.
pub type SharedEntry = Entry<Bytes>;

/// Converts the payloads of entries.
pub(super) fn converted<P, Q>(entries: Vec<Entry<P>>, convert: fn(P) -> Q) -> Vec<Entry<Q>> {
    let one = |Entry { id, kind, payload }| Entry {
        id,
        kind,
        payload: convert(payload),
    };
    entries.into_iter().map(one).collect()
}

/// What the payload of an entry is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    /// Nothing: the entry begins a leadership.
    Blank,
    /// One transaction, which a leader submitted in the term of the entry. [`Journal`](crate::Journal) writes the same entries, so
    /// a replicated log can continue a journal.
    Transaction {
        /// The version that the transaction has if it is accepted.
        version: Version,
        /// The history that it belongs to.
        epoch: Epoch,
        /// The attempt within the term.
        incarnation: Incarnation,
    },
    /// Several transactions.
    Group,
    /// The members of the cluster from here on.
    Membership,
}

impl SharedEntry {
    pub(super) const fn record_kind(&self) -> Kind {
        match self.kind {
            EntryKind::Blank => Kind::Lead,
            EntryKind::Transaction { .. } => Kind::Entry,
            EntryKind::Group => Kind::Group,
            EntryKind::Membership => Kind::Membership,
        }
    }

    /// Returns the position to store with the entry, given that of the log before it.
    pub(super) const fn position(&self, before: LogPosition) -> LogPosition {
        let term = self.id.term;
        match self.kind {
            EntryKind::Transaction {
                version,
                epoch,
                incarnation,
            } => LogPosition {
                version,
                epoch,
                term,
                incarnation,
            },
            _ => LogPosition { term, ..before },
        }
    }

    /// Returns the entry in a record; `None` if the record is not an entry.
    pub(super) fn of_record(record: Record, index: u64) -> Option<Self> {
        let LogPosition {
            version,
            epoch,
            term,
            incarnation,
        } = record.position;
        Some(Self {
            id: EntryId { term, index },
            kind: match record.kind {
                Kind::Lead => EntryKind::Blank,
                Kind::Entry => EntryKind::Transaction {
                    version,
                    epoch,
                    incarnation,
                },
                Kind::Group => EntryKind::Group,
                Kind::Membership => EntryKind::Membership,
                _ => return None,
            },
            payload: record.payload.into(),
        })
    }
}
