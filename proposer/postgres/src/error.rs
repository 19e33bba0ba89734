//! Why a step has failed, and whether the instance can go on.

use std::fmt::{self, Write as _};
use std::time::Duration;

use proposer::DatabaseProblem;
use tokio_postgres::error::{Severity, SqlState};

pub(crate) type Result<T = ()> = std::result::Result<T, Error>;

/// An instance cannot rescue its state into tables that are gone or damaged, so this step must come before all others.
const RESCUE: &str = "Each instance that still runs may have the only copy of the newest writes, so first save its state with `backup --allow-stale`";
const IF_MISSING: &str = "Check the host, the database and the schema, because a wrong one looks like this. If the log is lost, create it \
    from the newest backup, which gives up all later writes. Create an empty log only if the service has never existed";

#[derive(Clone, Debug)]
pub(crate) struct Error {
    pub(crate) problem: DatabaseProblem,
    pub(crate) what: String,
    pub(crate) origin: Origin,
    /// Whether a statement has waited for too long, for a lock or for its commit.
    is_wait: bool,
}

/// What an error says about its connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The server has rolled the statement back, and the connection works.
    Statement,
    /// Nothing has run, because a pooler has lost a prepared statement. No further one is prepared.
    LostStatement,
    /// The server has refused a login, or has ended the connection.
    Refusal,
    Timeout,
    ReadOnly,
    /// The replica has refused the state with which it was to start.
    Replica,
    /// The network, or this process.
    Other,
}

impl Error {
    pub(crate) fn new(problem: DatabaseProblem, what: impl Into<String>) -> Self {
        let what = what.into();
        Self {
            problem,
            what,
            origin: Origin::Other,
            is_wait: false,
        }
    }

    pub(crate) fn settings(what: impl Into<String>) -> Self {
        Self::new(DatabaseProblem::Settings, what)
    }

    pub(crate) fn unavailable(what: impl Into<String>) -> Self {
        Self::new(DatabaseProblem::Unavailable, what)
    }

    pub(crate) fn refused_state(what: String) -> Self {
        Self {
            origin: Origin::Replica,
            ..Self::incompatible(what)
        }
    }

    pub(crate) fn incompatible(what: impl Into<String>) -> Self {
        Self::new(DatabaseProblem::Incompatible, what)
    }

    /// Reports that the database lacks data, or has older data. Each such error must be made here.
    pub(crate) fn loss(problem: DatabaseProblem, what: impl fmt::Display, then: &str) -> Self {
        Self::new(problem, format!("{what}. {RESCUE}. {then}"))
    }

    pub(crate) fn damaged(what: impl fmt::Display) -> Self {
        let then = "Do not change the tables, and do not restart those instances. Create the log from that backup in another schema. If \
            no instance runs, use the newest backup, which gives up all later writes";
        Self::loss(DatabaseProblem::Damaged, what, then)
    }

    pub(crate) fn timeout(after: Duration) -> Self {
        Self {
            origin: Origin::Timeout,
            is_wait: true,
            ..Self::unavailable(format!("the server has not answered within {after:.1?}"))
        }
    }

    pub(crate) fn read_only() -> Self {
        Self {
            origin: Origin::ReadOnly,
            ..Self::unavailable(
                "the server does not allow writes, because it is a standby or read-only",
            )
        }
    }

    pub(crate) const fn is_wait(&self) -> bool {
        self.is_wait
    }

    pub(crate) const fn calls_for_another_server(&self) -> bool {
        matches!(self.origin, Origin::Timeout | Origin::ReadOnly)
    }

    pub(crate) fn stopped() -> Self {
        Self::unavailable("this instance is stopping")
    }

    /// Whether a running instance must end. It outwaits all other errors, because an operator can repair them in the database.
    pub(crate) const fn is_fatal(&self) -> bool {
        use DatabaseProblem::{Damaged, Incompatible, Key};
        matches!(self.problem, Damaged | Incompatible | Key)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl std::error::Error for Error {}

impl From<tokio_postgres::Error> for Error {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(refusal) = error.as_db_error() else {
            return Self::unavailable(with_causes(&error));
        };
        let code = refusal.code();
        // Without the detail, which may quote a row.
        let what = format!("{} (SQLSTATE {})", refusal.message(), code.code());
        let error = match *code {
            SqlState::READ_ONLY_SQL_TRANSACTION => return Self::read_only(),
            SqlState::CANNOT_CONNECT_NOW => return Self::unavailable(what),
            SqlState::UNDEFINED_TABLE | SqlState::INVALID_SCHEMA_NAME => Self::loss(
                DatabaseProblem::NoTables,
                "the log's tables are not there",
                IF_MISSING,
            ),
            SqlState::UNDEFINED_FUNCTION | SqlState::INVALID_CATALOG_NAME => {
                Self::loss(DatabaseProblem::Unavailable, what, IF_MISSING)
            }
            _ => Self::unavailable(what),
        };
        // With the class 08, a pooler reports that it has lost the server, which may have committed.
        let is_rolled_back =
            refusal.parsed_severity() == Some(Severity::Error) && !code.code().starts_with("08");
        Self {
            origin: if is_rolled_back {
                Origin::Statement
            } else {
                Origin::Refusal
            },
            is_wait: *code == SqlState::LOCK_NOT_AVAILABLE,
            ..error
        }
    }
}

pub(crate) fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(next) = cause {
        _ = write!(text, ": {next}");
        cause = next.source();
    }
    text
}
