//! The rows of the log. An entry takes one row, or several in a run, and is committed by its last one.
//!
//! A leader that is lost within an entry leaves an unfinished run. The next first part ends it, so every reader drops the same rows.
//! An entry may be empty. A new leader writes such a row to prove that it can.

use std::mem;
use std::sync::Arc;

use proposer::DatabaseProblem;
use proposer::Version;
use tokio_postgres::Row;

use crate::connection::{Statement, Target, statement};
use crate::error::{Error, Result};
use crate::tables::seal::{Seal, random};
use crate::tables::{FORMAT, entry, sql};

/// The most content that a row of the log or of a checkpoint has. So each statement ends within one deadline, however large a restore is.
pub(crate) const PART_BYTES: usize = 1 << 20;
/// A statement reads this many bytes of rows at most.
pub(crate) const READ_BYTES: i64 = 5 << 20;
/// What a row and its index entry take beside the data.
const ROW_BYTES: i64 = 100;
const ENTRY_BYTES_MAX: usize = 1 << 30;
const PURPOSE: &str = "log";

/// A row of the log, as the place after which to read or to append.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Cursor {
    /// Rows are numbered without gaps.
    pub(crate) seq: i64,
    /// Random. It tells apart two rows with one number, after the server has gone back in time.
    pub(crate) stamp: i64,
    /// The version of the last transaction up to this row.
    pub(crate) version: i64,
    /// The size of all rows up to this one.
    pub(crate) total: i64,
}

impl Cursor {
    pub(crate) fn of(row: &Row) -> Result<Self> {
        Ok(Self {
            seq: row.try_get("seq")?,
            stamp: row.try_get("stamp")?,
            version: row.try_get("version")?,
            total: row.try_get("total")?,
        })
    }

    fn numbers(self, part: i64, is_last: bool) -> [i64; 6] {
        [
            self.seq,
            self.stamp,
            self.version,
            self.total,
            part,
            is_last.into(),
        ]
    }

    /// Returns the data of a row in this place that has no entry.
    pub(crate) fn empty_data(self, seal: &Seal) -> Result<Vec<u8>> {
        seal.close(PURPOSE, &self.numbers(0, true), &[])
    }

    /// Returns the statement that reads the head, and the next rows.
    pub(crate) fn read(self, target: &Target) -> Statement {
        statement!(
            sql::READ,
            target.quoted_schema.clone(),
            self.seq,
            self.total + READ_BYTES
        )
        .frequent()
    }
}

/// A row that a leader is about to append.
pub(crate) struct NewRow {
    pub(crate) cursor: Cursor,
    pub(crate) is_last: bool,
    term: i64,
    previous_stamp: i64,
    part: usize,
}

impl NewRow {
    /// Returns the row for a part of an entry with this many bytes. `version` is that of the entry's last transaction, if it has one.
    pub(crate) fn after(
        previous: Cursor,
        term: i64,
        (part, bytes): (usize, usize),
        version: Option<Version>,
    ) -> Self {
        let rest = bytes - part * PART_BYTES;
        let is_last = rest <= PART_BYTES;
        let reached = version.filter(|_| is_last);
        let cursor = Cursor {
            seq: previous.seq + 1,
            stamp: random(),
            version: reached.map_or(previous.version, |it| it.get().cast_signed()),
            total: previous.total + ROW_BYTES + signed(rest.min(PART_BYTES)),
        };
        Self {
            cursor,
            is_last,
            term,
            previous_stamp: previous.stamp,
            part,
        }
    }

    /// Returns the statement that appends it, given its whole entry. If the repair is on, it also returns the row.
    pub(crate) fn statement(
        &self,
        target: &Target,
        seal: &Seal,
        entry: &[u8],
    ) -> Result<(Statement, Option<StoredRow>)> {
        let rest = &entry[self.part * PART_BYTES..];
        let part = signed(self.part);
        let numbers = self.cursor.numbers(part, self.is_last);
        let data = seal.close(PURPOSE, &numbers, &rest[..rest.len().min(PART_BYTES)])?;
        let stored = target.options.repair_window.map(|_| StoredRow {
            cursor: self.cursor,
            part,
            is_last: self.is_last,
            data: data[..].into(),
        });
        let append = statement!(
            sql::APPEND,
            target.quoted_schema.clone(),
            !target.options.is_durable_without_fsync,
            self.term,
            self.previous_stamp,
            self.cursor.seq,
            self.cursor.stamp,
            self.cursor.version,
            self.cursor.total,
            part,
            self.is_last,
            data
        );
        Ok((append.frequent(), stored))
    }
}

pub(crate) fn signed(number: usize) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// What a read has seen beside the rows, in the same snapshot.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Head {
    pub(crate) term: i64,
    /// Zero if the leader has given up.
    pub(crate) leader: i64,
    pub(crate) is_in_place: bool,
    /// When the server has started, which tells servers apart.
    pub(crate) server: i64,
    /// Whether its commits wait for a standby.
    pub(crate) has_standbys: bool,
    pub(crate) checkpoint_seq: i64,
    pub(crate) last_seq: i64,
    /// The stamp of the row after which the statement has read, if that exists.
    pub(crate) own_stamp: Option<i64>,
}

impl Head {
    fn of(rows: &[Row], seal: &Seal) -> Result<Self> {
        let row = rows.first().ok_or_else(incomplete)?;
        // Such a server may lag, or have a successor. So it proves neither that a state is the newest, nor that rows are lost.
        if row.try_get("is_read_only")? {
            return Err(Error::read_only());
        }
        let format: i64 = row.try_get("format")?;
        if format != i64::from(FORMAT) {
            return Err(Error::incompatible(format!(
                "the tables now have format {format}, but this release reads format {FORMAT}; nothing is damaged, use a later release"
            )));
        }
        if row.try_get::<_, i64>("service")? != seal.service {
            return Err(Error::loss(
                DatabaseProblem::Unavailable,
                "the tables were replaced by those of another service",
                "A restart gives up that state, and continues with those tables",
            ));
        }
        Ok(Self {
            term: row.try_get("term")?,
            leader: row.try_get("leader")?,
            is_in_place: row.try_get("is_in_place")?,
            server: row.try_get("server")?,
            has_standbys: row.try_get("has_standbys")?,
            checkpoint_seq: row.try_get("checkpoint_seq")?,
            last_seq: row
                .try_get::<_, Option<i64>>("last_seq")?
                .ok_or_else(incomplete)?,
            own_stamp: row.try_get("own_stamp")?,
        })
    }
}

pub(crate) fn incomplete() -> Error {
    Error::loss(
        DatabaseProblem::Unavailable,
        "a table of the log is empty",
        "Then wait until its dump is restored, or create the log from a backup in another schema",
    )
}

pub(crate) fn missing(seq: i64) -> Error {
    Error::damaged(format_args!("row {seq} of the log is missing"))
}

/// A row as the table has it.
#[derive(Clone)]
pub(crate) struct StoredRow {
    pub(crate) cursor: Cursor,
    pub(crate) part: i64,
    pub(crate) is_last: bool,
    /// It is still sealed.
    pub(crate) data: Arc<[u8]>,
}

impl StoredRow {
    pub(crate) fn of(row: &Row) -> Result<Self> {
        Ok(Self {
            cursor: Cursor::of(row)?,
            part: row.try_get("part")?,
            is_last: row.try_get("is_last")?,
            data: row.try_get::<_, &[u8]>("data")?.into(),
        })
    }

    /// Returns the number of transactions that it commits. The versions do not tell, because they leap at an epoch.
    pub(crate) fn transactions(&self, seal: &Seal) -> usize {
        // Only a single proposal takes several rows.
        if self.part > 0 || !self.is_last {
            return self.is_last.into();
        }
        let numbers = self.cursor.numbers(self.part, self.is_last);
        let content = seal.open(PURPOSE, &numbers, &self.data).unwrap_or_default();
        let mut proposals = Vec::new();
        entry::split(&content, &mut proposals);
        proposals.len()
    }
}

/// A row whose checksum is right.
pub(crate) struct LogRow {
    pub(crate) cursor: Cursor,
    pub(crate) part: i64,
    pub(crate) is_last: bool,
    pub(crate) content: Vec<u8>,
}

/// The answer to [`Cursor::read`].
pub(crate) struct Batch {
    pub(crate) head: Head,
    pub(crate) rows: Vec<LogRow>,
    /// The same rows, if the caller has added them for the repair.
    pub(crate) stored: Vec<StoredRow>,
}

impl Batch {
    pub(crate) fn of(answer: &[Row], seal: &Seal) -> Result<Self> {
        let head = Head::of(answer, seal)?;
        let mut rows = Vec::with_capacity(answer.len());
        for row in answer {
            let Some(seq) = row.try_get::<_, Option<i64>>("seq")? else {
                break;
            };
            let cursor = Cursor::of(row)?;
            let part = row.try_get("part")?;
            let is_last = row.try_get("is_last")?;
            let content = seal.open(
                PURPOSE,
                &cursor.numbers(part, is_last),
                row.try_get("data")?,
            );
            let content = content.map_err(|flaw| flaw.of(&format!("row {seq} of the log")))?;
            rows.push(LogRow {
                cursor,
                part,
                is_last,
                content: content.into_owned(),
            });
        }
        Ok(Self {
            head,
            rows,
            stored: Vec::new(),
        })
    }
}

/// Checks that rows follow a cursor, and joins them to entries.
pub(crate) struct Reader {
    pub(crate) cursor: Cursor,
    /// The last row that has completed a transaction. A new reader may begin there.
    pub(crate) anchor: Cursor,
    /// The beginning of an entry, and the number of its parts.
    run: (Vec<u8>, i64),
}

impl Reader {
    pub(crate) fn after(anchor: Cursor) -> Self {
        Self {
            cursor: anchor,
            anchor,
            run: Default::default(),
        }
    }

    /// Returns the entries with transactions that a batch completes.
    pub(crate) fn take(&mut self, batch: Batch) -> Result<Vec<Vec<u8>>> {
        if batch.rows.is_empty() && self.cursor.seq != batch.head.last_seq {
            return Err(missing(self.cursor.seq + 1));
        }
        let mut entries = Vec::new();
        for LogRow {
            cursor,
            part,
            is_last,
            content,
        } in batch.rows
        {
            let seq = self.cursor.seq + 1;
            if cursor.seq != seq {
                return Err(missing(seq));
            }
            let (mut bytes, parts) = mem::take(&mut self.run);
            if part == 0 {
                bytes = content;
                if !is_last {
                    // Only a single proposal takes several rows.
                    let len = entry::first_len(&bytes).unwrap_or(0).min(ENTRY_BYTES_MAX);
                    bytes.reserve_exact(len.saturating_sub(bytes.len()));
                }
            } else if part == parts && bytes.len() + content.len() <= ENTRY_BYTES_MAX {
                bytes.extend_from_slice(&content);
            } else {
                return Err(Error::damaged(format_args!(
                    "row {seq} of the log continues no entry"
                )));
            }
            self.cursor = cursor;
            if !is_last {
                self.run = (bytes, part + 1);
            } else if !bytes.is_empty() {
                self.anchor = cursor;
                entries.push(bytes);
            }
        }
        Ok(entries)
    }
}

/// Returns the proposals in entries whose version is above `known`.
pub(crate) fn proposals_after(
    entries: &[Vec<u8>],
    known: Version,
) -> Result<Vec<entry::Encoded<'_>>> {
    let mut list = Vec::new();
    for bytes in entries {
        entry::split(bytes, &mut list)
            .ok_or_else(|| Error::damaged("an entry of the log is cut short"))?;
    }
    list.retain(|proposal| proposal.id.version > known);
    Ok(list)
}
