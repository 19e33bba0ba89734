//! Receipts: the outcomes of the newest commands that had a request ID.
//!
//! A receipt commits in the transaction of its command, so every later leader has both or neither. The same transaction deletes the oldest
//! receipts, so the limits need no clock and no background work.
//!
//! Receipts do not count towards the store's quota. Otherwise, deleting small objects would never make room.

use std::sync::Arc;
use std::time::SystemTime;

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use store_core::{Kind, Meta, Object, Query, Read, Schema, WriteError, WriteTx};

use crate::command::{CommandOptions, REPLY_BYTES_MAX};
use crate::evicted::{Evicted, Id, Leadership, Past};
use crate::fingerprint::Fingerprint;
use crate::message::{Answer, Decision, Outcome, Request};
use crate::request_id::RequestId;
use crate::result::Notes;

/// Approximate encoded size of a receipt without its ID and outcome.
const OVERHEAD_BYTES: usize = 128;

/// The outcome of a command with a request ID. List it in your `schema!`, and leave its table to [`Commands`](crate::Commands).
#[derive(Debug, Serialize, Deserialize, Object)]
#[object(table = "command_receipt", outside_quota)]
pub struct Receipt {
    /// The total size of all earlier receipts, including deleted ones.
    #[key]
    offset: u64,
    #[unique]
    id: String,
    #[serde(with = "serde_bytes")]
    pub(crate) command: Fingerprint,
    outcome: Outcome,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) refusal: Option<ByteBuf>,
    /// Whether it is from a program that names callers, but has no caller. A retry with a caller then cannot be meant for it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_private: bool,
    pub(crate) meta: Meta,
}

impl Receipt {
    pub(crate) fn find<S: Schema>(
        state: &impl Read<Schema = S>,
        id: &RequestId,
    ) -> Option<Arc<Self>>
    where
        Self: Kind<S>,
    {
        state.find(Self::BY_ID.eq(id.as_str())).next().cloned()
    }

    pub(crate) fn decision(&self) -> Decision {
        (self.outcome.clone(), self.refusal.clone())
    }

    /// Returns the fingerprint that the command has with sorted fields, as far as this receipt knows it.
    pub(crate) fn sorted_command(&self) -> Fingerprint {
        let result = match &self.outcome {
            Outcome::Reply(bytes) => Some(bytes.as_slice()),
            Outcome::Refused(_) => self.refusal.as_ref().map(|bytes| bytes.as_slice()),
        };
        let noted = result.and_then(|result| Notes::of(result).ok()?.sorted);
        noted.unwrap_or(self.command)
    }

    /// Returns when the oldest receipt was written.
    pub(crate) fn oldest_time<S: Schema>(state: &impl Read<Schema = S>) -> Option<SystemTime>
    where
        Self: Kind<S>,
    {
        Self::oldest(state)?.meta.created
    }

    /// Checks that the command of an ID without a receipt has not run before. Returns the answer if it has, or may have.
    pub(crate) fn check_unused<S: Schema>(
        tx: &WriteTx<'_, S>,
        request: &Request,
        id: Id<'_>,
        leadership: Leadership,
        evicted: &mut Evicted,
    ) -> Result<(), Answer>
    where
        Self: Kind<S>,
    {
        let Some(oldest) = Self::catch_up(tx, leadership, evicted) else {
            return Ok(());
        };
        let are_kept =
            oldest.offset == 0 || oldest.meta.version.get() <= request.since.saturating_add(1);
        match (evicted.past_of(id, tx.now()), request.may_be_retry) {
            (Past::Used, true) => Err(Answer::AlreadyRun),
            // A member that has stopped leading has dropped its memory, which says nothing about the leader's.
            (Past::Unknown, true) if leadership.0.is_none() => {
                Err(Answer::Retry("this member does not lead".to_owned()))
            }
            (Past::Unknown, true) => Err(Answer::Unprotected),
            // The caller has taken a retry for a new ID. It may run release 0.2.14, which knows only this answer.
            (Past::Used, false) => Err(Answer::Forgotten),
            _ if !are_kept => Err(Answer::Forgotten),
            _ => Ok(()),
        }
    }

    /// Brings the memory of evicted IDs in line with the table, and returns the oldest receipt. It must precede [`Receipt::trim`].
    pub(crate) fn catch_up<S: Schema>(
        tx: &WriteTx<'_, S>,
        leadership: Leadership,
        evicted: &mut Evicted,
    ) -> Option<Arc<Self>>
    where
        Self: Kind<S>,
    {
        let oldest = Self::oldest(tx)?;
        evicted.catch_up(leadership, (oldest.offset, oldest.time()), tx.now());
        Some(oldest)
    }

    /// Adds a receipt, and [trims](Self::trim) the table.
    pub(crate) fn add<S: Schema>(
        tx: &mut WriteTx<'_, S>,
        (id, is_private): (&RequestId, bool),
        command: Fingerprint,
        (outcome, refusal): Decision,
        limits: &CommandOptions,
        evicted: &mut Evicted,
    ) -> Result<bool, WriteError>
    where
        Self: Kind<S>,
    {
        let offset = Self::newest(tx).map_or(0, |newest| newest.end());
        let (id, meta) = (id.to_string(), Meta::default());
        tx.create(Self {
            offset,
            id,
            command,
            outcome,
            refusal,
            is_private,
            meta,
        })?;
        Self::trim(tx, limits, evicted)
    }

    /// Deletes some of the receipts beyond the limits, but never the newest. Returns false if the transaction has no room for the next.
    pub(crate) fn trim<S: Schema>(
        tx: &mut WriteTx<'_, S>,
        limits: &CommandOptions,
        evicted: &mut Evicted,
    ) -> Result<bool, WriteError>
    where
        Self: Kind<S>,
    {
        let Some(newest) = Self::newest(tx) else {
            return Ok(true);
        };
        // A transaction deletes more than it has added, but stays short after the limits were lowered.
        let (mut deleted, deleted_max) = (
            0,
            2 * (newest.end() - newest.offset).max(REPLY_BYTES_MAX as u64),
        );
        while deleted < deleted_max
            && let Some(oldest) = Self::oldest(tx).filter(|oldest| oldest.offset < newest.offset)
            && (tx.len::<Self>() > limits.receipts_max
                || newest.end() - oldest.offset > limits.receipt_bytes_max)
        {
            if !oldest.can_be_deleted_in(tx) {
                return Ok(false);
            }
            tx.delete::<Self>(&oldest.offset)?;
            let id = Id {
                text: &oldest.id,
                is_private: oldest.is_private,
            };
            evicted.add(id, oldest.end(), oldest.time(), tx.now());
            deleted += oldest.end() - oldest.offset;
        }
        Ok(true)
    }

    fn newest<S: Schema>(state: &impl Read<Schema = S>) -> Option<Arc<Self>>
    where
        Self: Kind<S>,
    {
        state
            .find(Query::<Self>::all().rev().limit(1))
            .next()
            .cloned()
    }

    fn oldest<S: Schema>(state: &impl Read<Schema = S>) -> Option<Arc<Self>>
    where
        Self: Kind<S>,
    {
        state.find(Query::<Self>::all().limit(1)).next().cloned()
    }

    /// Whether a transaction has room for the deletion, which the log stores with the whole receipt.
    fn can_be_deleted_in<S: Schema>(&self, tx: &WriteTx<'_, S>) -> bool {
        // The size is an estimate, so leave a margin.
        let bytes = self.end() - self.offset + (tx.bytes() + OVERHEAD_BYTES) as u64;
        tx.changes().is_empty() || tx.bytes_max().is_none_or(|max| bytes <= max as u64)
    }

    fn time(&self) -> SystemTime {
        self.meta.created.unwrap_or(SystemTime::UNIX_EPOCH)
    }

    /// Returns the offset of the next receipt.
    fn end(&self) -> u64 {
        let outcome = match &self.outcome {
            Outcome::Reply(bytes) => bytes.len(),
            Outcome::Refused(text) => text.len(),
        };
        let refusal = self.refusal.as_ref().map_or(0, |bytes| bytes.len());
        self.offset + (OVERHEAD_BYTES + self.id.len() + outcome + refusal) as u64
    }
}

#[cfg(test)]
mod tests {
    use store_core::Encoding as _;

    use super::*;

    #[test]
    fn a_private_receipt_keeps_its_format() {
        let bytes = include_bytes!("../tests/fixtures/private-receipt-1");
        let (receipt, mut again) = (Receipt::decode(bytes).unwrap(), Vec::new());
        receipt.encode(&mut again);
        assert!(receipt.is_private);
        assert_eq!(again, bytes);
    }
}
