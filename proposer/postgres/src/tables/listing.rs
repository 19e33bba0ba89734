//! A heartbeat, and the list of instances with which the server answers it.

use std::time::{Duration, SystemTime};

use proposer::DatabaseProblem;
use tokio_postgres::Row;

use crate::connection::{Statement, Target, statement};
use crate::error::{Error, Result};
use crate::options::millis;
use crate::tables::row::Cursor;
use crate::tables::sql;

/// What an instance says about itself.
#[derive(Clone, Debug, Default)]
pub(crate) struct Heartbeat {
    pub(crate) id: i64,
    pub(crate) name: String,
    /// The formats in which it writes.
    pub(crate) formats: Vec<u8>,
    /// The instances with other formats that it can read.
    pub(crate) reads: Vec<i64>,
    /// Its build; `None` for release 0.2. The table has no column for it, so its complement follows the positive IDs of `reads`.
    pub(crate) build: Option<u64>,
    /// Whether it could do the work of a leader.
    pub(crate) is_able: bool,
}

/// Another instance that runs.
pub(crate) struct Listed {
    pub(crate) heartbeat: Heartbeat,
    /// Below zero if it has rows that the server lacks.
    pub(crate) lag: i64,
    pub(crate) lease_left: Duration,
}

#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Listing {
    pub(crate) term: i64,
    pub(crate) leader: i64,
    pub(crate) is_in_place: bool,
    /// The formats of the last leader.
    pub(crate) leader_formats: Vec<u8>,
    pub(crate) own_lag: i64,
    /// Whether the log ends with the newest row that this instance has.
    pub(crate) is_at_end: bool,
    pub(crate) has_mail: bool,
    /// Whether this instance has been in contact for a whole lease, so that all others have had the time to report.
    pub(crate) is_settled: bool,
    pub(crate) others: Vec<Listed>,
    /// The size of the rows that checkpoints have removed from the log.
    pub(crate) removed_total: i64,
    pub(crate) checkpoint_at: Option<SystemTime>,
    /// The versions of the rescued states, in ascending order.
    pub(crate) rescued: Vec<i64>,
    /// When an epoch has last begun without the leader before it.
    pub(crate) unwitnessed_at: Option<SystemTime>,
}

impl Heartbeat {
    /// `cursor` is the newest row that the instance has.
    pub(crate) fn statement(&self, cursor: Cursor, service: i64, target: &Target) -> Statement {
        let options = &target.options;
        // After two missed heartbeats, the lease of an instance with the same outage may have ended.
        let gap_max = options.heartbeat() * 5 / 2;
        let build = self.build.map(|build| !(build.cast_signed() & i64::MAX));
        statement!(
            sql::HEARTBEAT,
            self.id,
            self.name.clone(),
            self.formats.clone(),
            Vec::from_iter(self.reads.iter().copied().chain(build)),
            self.is_able,
            cursor.seq,
            millis(options.lease),
            service,
            millis(gap_max),
            target.quoted_schema.clone(),
            cursor.stamp,
            millis(options.timeout)
        )
        .frequent()
    }
}

impl Listing {
    pub(crate) fn of(rows: &[Row], own: &Heartbeat) -> Result<Self> {
        let head = rows.first().ok_or_else(|| {
            Error::loss(
                DatabaseProblem::Unavailable,
                "the tables lack the head of this service",
                "Then check whether somebody has emptied or replaced them",
            )
        })?;
        let formats = |row: &Row, column| {
            let other = row.try_get::<_, Option<Vec<u8>>>(column);
            other.map(|it| it.unwrap_or_else(|| own.formats.clone()))
        };
        let mut others = Vec::new();
        for row in rows {
            let Some(id) = row.try_get("id")? else { break };
            let left = row.try_get::<_, i64>("left_ms")?.unsigned_abs();
            let mut reads: Vec<i64> = row.try_get("reads")?;
            let build = reads.pop_if(|it| *it < 0).map(|it| (!it).cast_unsigned());
            others.push(Listed {
                heartbeat: Heartbeat {
                    id,
                    name: row.try_get("name")?,
                    formats: formats(row, "formats")?,
                    reads,
                    build,
                    is_able: row.try_get("is_able")?,
                },
                lag: row.try_get("lag")?,
                lease_left: Duration::from_millis(left),
            });
        }
        Ok(Self {
            term: head.try_get("term")?,
            leader: head.try_get("leader")?,
            is_in_place: head.try_get("is_in_place")?,
            leader_formats: formats(head, "leader_formats")?,
            own_lag: head.try_get("own_lag")?,
            is_at_end: head.try_get("is_at_end")?,
            has_mail: head.try_get("has_mail")?,
            is_settled: head.try_get("is_settled")?,
            others,
            removed_total: head.try_get("removed_total")?,
            checkpoint_at: head.try_get("checkpoint_at")?,
            rescued: head.try_get("rescued")?,
            unwitnessed_at: head.try_get("unwitnessed_at")?,
        })
    }
}
