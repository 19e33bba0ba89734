//! Why a step has failed, and whether the instance can go on.

use std::error::Error;
use std::fmt::{self, Write as _};
use std::time::Duration;

use proposer::DatabaseProblem;
use tokio_postgres::error::SqlState;

pub(crate) type Result<T = ()> = std::result::Result<T, Trouble>;

/// A running instance ends as soon as it finds other tables, so this step must come before all others.
const RESCUE: &str = "Each instance that still runs may have the only copy of the newest writes, so first save its state with `backup --allow-stale`";
const IF_MISSING: &str = "Check the host, the database and the schema, because a wrong one looks like this. If the log is lost, create it \
    from the newest backup, which gives up all later writes. Create an empty log only if the service has never existed";

#[derive(Clone, Debug)]
pub(crate) struct Trouble {
    pub(crate) problem: DatabaseProblem,
    pub(crate) what: String,
}

impl Trouble {
    pub(crate) fn new(problem: DatabaseProblem, what: impl Into<String>) -> Self {
        let what = what.into();
        Self { problem, what }
    }

    pub(crate) fn settings(what: impl Into<String>) -> Self {
        Self::new(DatabaseProblem::Settings, what)
    }

    pub(crate) fn unavailable(what: impl Into<String>) -> Self {
        Self::new(DatabaseProblem::Unavailable, what)
    }

    pub(crate) fn incompatible(what: impl Into<String>) -> Self {
        Self::new(DatabaseProblem::Incompatible, what)
    }

    /// Reports that the database lacks data, or has older data. Each such trouble must be made here.
    pub(crate) fn loss(problem: DatabaseProblem, what: impl fmt::Display, then: &str) -> Self {
        Self::new(problem, format!("{what}. {RESCUE}. {then}"))
    }

    pub(crate) fn damaged(what: impl fmt::Display) -> Self {
        let then = "Do not change the tables, and do not restart those instances. Create the log from that backup in another schema. If \
            no instance runs, use the newest backup, which gives up all later writes";
        Self::loss(DatabaseProblem::Damaged, what, then)
    }

    pub(crate) fn timeout(after: Duration) -> Self {
        Self::unavailable(format!("the server has not answered within {after:?}"))
    }

    pub(crate) fn stopped() -> Self {
        Self::unavailable("this instance is stopping")
    }

    /// Whether a running instance must end. It outwaits all other troubles, because an operator can repair them in the database.
    pub(crate) const fn is_fatal(&self) -> bool {
        use DatabaseProblem::{Damaged, Incompatible, Key};
        matches!(self.problem, Damaged | Incompatible | Key)
    }
}

impl fmt::Display for Trouble {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.what)
    }
}

impl Error for Trouble {}

impl From<tokio_postgres::Error> for Trouble {
    fn from(error: tokio_postgres::Error) -> Self {
        let Some(refusal) = error.as_db_error() else {
            return Self::unavailable(with_causes(&error));
        };
        let code = refusal.code();
        if [SqlState::UNDEFINED_TABLE, SqlState::INVALID_SCHEMA_NAME].contains(code) {
            let what = "the log's tables are not there";
            return Self::loss(DatabaseProblem::NoTables, what, IF_MISSING);
        }
        // Without the detail, which may quote a row.
        let what = format!("{} (SQLSTATE {})", refusal.message(), code.code());
        if [SqlState::UNDEFINED_FUNCTION, SqlState::INVALID_CATALOG_NAME].contains(code) {
            return Self::loss(DatabaseProblem::Unavailable, what, IF_MISSING);
        }
        Self::unavailable(what)
    }
}

pub(crate) fn with_causes(error: &dyn Error) -> String {
    let (mut text, mut cause) = (error.to_string(), error.source());
    while let Some(next) = cause {
        _ = write!(text, ": {next}");
        cause = next.source();
    }
    text
}
