//! The rows of the log. An entry takes one row, or several in a run, and is committed by its last one.
//!
//! A leader that is lost within an entry leaves an unfinished run. The next first part ends it, so every reader drops the same rows.

use std::borrow::Cow;
use std::mem;

use proposer::DatabaseProblem;
use proposer::Version;
use tokio_postgres::Row;

use crate::connection::{Statement, Target, statement};
use crate::tables::seal::{Seal, random};
use crate::tables::{FORMAT, entry, sql};
use crate::trouble::{Result, Trouble};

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

    /// Returns the next row, and the statement that appends it. `reached` is the version of the entry, if this is its last part.
    pub(crate) fn append(
        self,
        (target, seal): (&Target, &Seal),
        term: i64,
        (part, content): (i64, &[u8]),
        reached: Option<Version>,
    ) -> Result<(Self, Statement)> {
        let next = Self {
            seq: self.seq + 1,
            stamp: random(),
            version: reached.map_or(self.version, |it| it.get().cast_signed()),
            total: self.total + ROW_BYTES + signed(content.len()),
        };
        let is_last = reached.is_some();
        let data = seal.close(PURPOSE, &next.numbers(part, is_last), content)?;
        let (home, needs_fsync) = (
            target.quoted_schema.clone(),
            !target.options.is_durable_without_fsync,
        );
        let Self {
            seq,
            stamp,
            version,
            total,
        } = next;
        let append = statement!(
            sql::APPEND,
            home,
            needs_fsync,
            term,
            self.stamp,
            seq,
            stamp,
            version,
            total,
            part,
            is_last,
            data
        );
        Ok((next, append))
    }

    /// Returns the statement that reads the head, and the next rows.
    pub(crate) fn read(self, target: &Target) -> Statement {
        statement!(
            sql::READ,
            target.quoted_schema.clone(),
            self.seq,
            self.total + READ_BYTES
        )
    }
}

pub(crate) fn signed(number: usize) -> i64 {
    number.try_into().unwrap_or(i64::MAX)
}

/// What a read has seen beside the rows, in the same snapshot.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Head {
    pub(crate) term: i64,
    /// Zero if the leader has given up.
    pub(crate) leader: i64,
    pub(crate) is_in_place: bool,
    pub(crate) checkpoint_seq: i64,
    pub(crate) last_seq: i64,
    /// The stamp of the row after which the statement has read, if that exists.
    pub(crate) own_stamp: Option<i64>,
}

impl Head {
    pub(crate) fn of(rows: &[Row], seal: &Seal) -> Result<Self> {
        let row = rows.first().ok_or_else(incomplete)?;
        let format: i64 = row.try_get("format")?;
        if format != i64::from(FORMAT) {
            return Err(Trouble::incompatible(format!(
                "the tables now have format {format}, but this release reads format {FORMAT}; nothing is damaged, use a later release"
            )));
        }
        if row.try_get::<_, i64>("service")? != seal.service {
            return Err(Trouble::loss(
                DatabaseProblem::Incompatible,
                "the tables were replaced by those of another service",
                "A restart gives up that state, and continues with those tables",
            ));
        }
        // A standby may lag, so it proves neither that a state is the newest, nor that rows are lost.
        if row.try_get("is_standby")? {
            return Err(Trouble::unavailable("the server is a standby"));
        }
        Ok(Self {
            term: row.try_get("term")?,
            leader: row.try_get("leader")?,
            is_in_place: row.try_get("is_in_place")?,
            checkpoint_seq: row.try_get("checkpoint_seq")?,
            last_seq: row
                .try_get::<_, Option<i64>>("last_seq")?
                .ok_or_else(incomplete)?,
            own_stamp: row.try_get("own_stamp")?,
        })
    }
}

pub(crate) fn incomplete() -> Trouble {
    Trouble::loss(
        DatabaseProblem::Unavailable,
        "a table of the log is empty",
        "Then wait until its dump is restored, or create the log from a backup in another schema",
    )
}

pub(crate) fn missing(seq: i64) -> Trouble {
    Trouble::damaged(format_args!("row {seq} of the log is missing"))
}

/// Checks the rows that follow a cursor, and joins them to entries.
#[derive(Default)]
pub(crate) struct Reader {
    pub(crate) cursor: Cursor,
    /// The beginning of an entry, and the number of its parts.
    run: (Vec<u8>, i64),
}

impl Reader {
    pub(crate) fn after(cursor: Cursor) -> Self {
        let run = Default::default();
        Self { cursor, run }
    }

    /// Takes the answer to [`Cursor::read`], and returns the entries that it completes.
    pub(crate) fn take<'a>(
        &mut self,
        rows: &'a [Row],
        head: &Head,
        seal: &Seal,
    ) -> Result<Vec<Cow<'a, [u8]>>> {
        let mut entries = Vec::new();
        if self.cursor.seq == head.last_seq {
            return Ok(entries);
        }
        for row in rows {
            let seq = self.cursor.seq + 1;
            if row.try_get::<_, Option<i64>>("seq")? != Some(seq) {
                return Err(missing(seq));
            }
            let (cursor, part, is_last) = (
                Cursor::of(row)?,
                row.try_get("part")?,
                row.try_get("is_last")?,
            );
            let content = seal.open(
                PURPOSE,
                &cursor.numbers(part, is_last),
                row.try_get("data")?,
            );
            let content = content.map_err(|flaw| flaw.of(&format!("row {seq} of the log")))?;
            let (mut bytes, parts) = mem::take(&mut self.run);
            if part == 0 && is_last {
                entries.push(content);
            } else {
                if part == 0 {
                    // Only a single proposal takes several rows.
                    bytes = Vec::with_capacity(
                        entry::first_len(&content).unwrap_or(0).min(ENTRY_BYTES_MAX),
                    );
                } else if part != parts || bytes.len() + content.len() > ENTRY_BYTES_MAX {
                    return Err(Trouble::damaged(format_args!(
                        "row {seq} of the log continues no entry"
                    )));
                }
                bytes.extend_from_slice(&content);
                if is_last {
                    entries.push(Cow::Owned(bytes));
                } else {
                    self.run = (bytes, part + 1);
                }
            }
            self.cursor = cursor;
        }
        Ok(entries)
    }
}

/// Returns the proposals in entries whose version is above `known`.
pub(crate) fn proposals_after<'a>(
    entries: &'a [Cow<'_, [u8]>],
    known: Version,
) -> Result<Vec<entry::Encoded<'a>>> {
    let mut list = Vec::new();
    for bytes in entries {
        entry::split(bytes, &mut list)
            .ok_or_else(|| Trouble::damaged("an entry of the log is cut short"))?;
    }
    list.retain(|proposal| proposal.id.version > known);
    Ok(list)
}
