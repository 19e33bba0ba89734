//! What an instance finds out about a server whose head is out of place, or which lacks its rows.

use std::fmt;
use std::time::Duration;

use proposer::LogPosition;
use tokio_postgres::Row;

use crate::connection::{Location, Statement, statement};
use crate::error::{Origin, Result};
use crate::tables::row::{Cursor, incomplete};
use crate::tables::sql;

/// The numbers that a physical copy of the tables keeps, and a logical one does not.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Identity {
    pub(crate) system: i64,
    pub(crate) database: i64,
    pub(crate) table: i64,
}

/// Where the last election was.
#[derive(Clone, Debug, Default)]
pub(crate) struct Home {
    pub(crate) identity: Identity,
    pub(crate) location: Location,
}

#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent facts")]
pub(crate) struct Findings {
    pub(crate) service: i64,
    pub(crate) term: i64,
    /// The term of the last election. A repair or a halt raises only `term`.
    pub(crate) elected_term: i64,
    pub(crate) server: i64,
    /// The host of the URL through which the instance has reached the server.
    pub(crate) host: String,
    pub(crate) identity: Identity,
    /// `None` if release 0.2.14 has won the last election.
    pub(crate) home: Option<Home>,
    pub(crate) is_in_place: bool,
    /// Whether the head has arrived physically, and nobody else has written it.
    pub(crate) is_signed: bool,
    /// Whether the server was a standby since its start.
    pub(crate) has_streamed: bool,
    pub(crate) has_recovery_target: bool,
    /// Why the server does not tell those two facts, if it refuses to.
    pub(crate) origin_refusal: Option<String>,
    /// The host of another server that takes writes, and that nothing tells from this one.
    pub(crate) twin: Option<String>,
    /// Whether logical replication still writes the head.
    pub(crate) is_subscribed: bool,
    pub(crate) uptime: Duration,
    pub(crate) last: Cursor,
    pub(crate) checkpoint_version: i64,
    /// The greatest version for which an instance has halted the log since the last election, or zero.
    pub(crate) lost_version: i64,
    /// Whether that instance runs.
    pub(crate) is_holder_running: bool,
    /// Whether an epoch has leapt over the version of this instance.
    pub(crate) is_skipped: bool,
    /// Whether a rescued state has all that this instance has.
    pub(crate) is_rescued: bool,
}

/// Why a log allows no election and no linearizable read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Halt {
    /// The log ends at the first version, and an instance had the second.
    Loss(i64, i64),
    /// The tables are a logical copy, or the service has moved on.
    Copy(Location),
    /// The server may be a physical copy.
    OtherHost(String, Location),
    /// The servers at these two hosts take writes, and no election has happened since one was a standby of the other.
    Twins(String, String),
}

impl Findings {
    /// `applied` is the position of the instance's state.
    pub(crate) fn statement(applied: LogPosition) -> Statement {
        statement!(
            sql::halt::INSPECT,
            applied.epoch.get().cast_signed(),
            applied.version.get().cast_signed()
        )
    }

    pub(crate) fn of(rows: &[Row], host: &str) -> Result<Self> {
        let row = rows.first().ok_or_else(incomplete)?;
        let identity = |[system, database, table]: [&str; 3]| -> Result<_> {
            Ok(Identity {
                system: row.try_get(system)?,
                database: row.try_get(database)?,
                table: row.try_get(table)?,
            })
        };
        let home = |hosts| -> Result<_> {
            Ok(Home {
                identity: identity(["home_system_id", "home_database_oid", "home_table_oid"])?,
                location: Location {
                    hosts,
                    database: row.try_get("database_name")?,
                    schema: row.try_get("schema_name")?,
                },
            })
        };
        let uptime = row.try_get::<_, i64>("uptime_ms")?.try_into();
        Ok(Self {
            service: row.try_get("service")?,
            term: row.try_get("term")?,
            elected_term: row.try_get("elected_term")?,
            server: row.try_get("server")?,
            host: host.to_owned(),
            identity: identity(["system_id", "database_oid", "table_oid"])?,
            home: row
                .try_get::<_, Option<_>>("hosts")?
                .map(home)
                .transpose()?,
            is_in_place: row.try_get("is_in_place")?,
            is_signed: row.try_get("is_signed")?,
            has_streamed: false,
            has_recovery_target: false,
            origin_refusal: None,
            twin: None,
            is_subscribed: row.try_get("is_subscribed")?,
            uptime: Duration::from_millis(uptime.unwrap_or(0)),
            last: Cursor::of(row)?,
            checkpoint_version: row.try_get("checkpoint_version")?,
            lost_version: row.try_get("lost_version")?,
            is_holder_running: row.try_get("is_holder_running")?,
            is_skipped: row.try_get("is_skipped")?,
            is_rescued: row.try_get("is_rescued")?,
        })
    }

    /// Adds the answer to [`sql::halt::ORIGIN`]. A server that refuses it does not count as promoted.
    pub(crate) fn add_origin(&mut self, answer: Result<Vec<Row>>) -> Result {
        match answer {
            Ok(rows) => {
                let row = rows.first().ok_or_else(incomplete)?;
                self.has_streamed = row.try_get("has_streamed")?;
                self.has_recovery_target = row.try_get("has_target")?;
            }
            Err(error) if error.origin == Origin::Statement => {
                self.origin_refusal = Some(error.what);
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Whether the tables are other ones than those of the last election. `pg_upgrade` changes the system, and keeps the signature. So does
    /// `pg_createsubscriber`.
    pub(crate) fn is_copy(&self) -> bool {
        self.home
            .as_ref()
            .is_some_and(|Home { identity: home, .. }| {
                let here = self.identity;
                if self.is_subscribed {
                    true
                } else if home.system == here.system {
                    *home != here
                } else {
                    home.table != here.table || !self.is_signed
                }
            })
    }

    /// Only its address gives a physical copy away. `has_served` says that the instance has seen the log without a halt, so that its URL is
    /// known to be right.
    pub(crate) fn halt(&self, has_served: bool) -> Option<Halt> {
        match self.home.as_ref().map(|it| &it.location) {
            Some(home) if self.is_copy() => Some(Halt::Copy(home.clone())),
            _ if self.last.version < self.lost_version => {
                Some(Halt::Loss(self.last.version, self.lost_version))
            }
            _ if let Some(twin) = self.twin.as_ref().filter(|_| !self.is_in_place) => {
                Some(Halt::Twins(self.host.clone(), twin.clone()))
            }
            Some(home) if !(has_served || self.is_in_place || home.has_host(&self.host)) => {
                Some(Halt::OtherHost(self.host.clone(), home.clone()))
            }
            _ => None,
        }
    }

    /// Whether the server is a standby that has taken over, and neither a restored dump nor a recovery to a target. It may still have
    /// started from an old backup, which only its uptime shows.
    pub(crate) fn is_promoted(&self) -> bool {
        !self.is_in_place && self.has_streamed && self.is_signed && !self.has_recovery_target
    }

    /// Whether another server may as well have the service. More rows prove nothing, because an old primary has those, too.
    pub(crate) fn is_twin_of(&self, other: &Self) -> bool {
        let history = |it: &Self| {
            (
                it.service,
                it.elected_term,
                it.term,
                it.is_in_place || it.is_copy(),
            )
        };
        self.server != other.server && history(self) == history(other) && !history(self).3
    }

    /// Of several servers that take writes, the greatest one has the service. A halt or a repair has raised its term.
    pub(crate) fn rank(&self) -> impl Ord + use<> {
        (
            !self.is_copy(),
            self.elected_term,
            self.is_in_place,
            self.term,
            self.last.version,
        )
    }
}

impl Halt {
    /// Whether the service may belong in another place.
    pub(crate) const fn is_elsewhere(&self) -> bool {
        !matches!(self, Self::Loss(..))
    }
}

impl fmt::Display for Halt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the log is halted, because ")?;
        match self {
            Self::Loss(end, held) => write!(
                f,
                "the database has gone back in time: it ends at version {end}, and an instance had version {held}"
            ),
            Self::Copy(home) => write!(
                f,
                "these tables are a copy, a restored dump, or were left by a move: the service has last run in other tables, in {home}"
            ),
            Self::Twins(one, other) => write!(
                f,
                "the servers at {one} and {other} both take writes, and one may be an old primary. Stop the one that is not the primary now, \
                 or remove it from the URL. The instances then go on by themselves"
            ),
            Self::OtherHost(host, home) => write!(
                f,
                "the server at {host} may be a copy: it has restarted or was replaced, and the service has last run in {home}"
            ),
        }
    }
}
