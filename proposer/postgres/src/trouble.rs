//! Why a step has failed, and whether the instance can go on.

use std::error::Error;
use std::fmt::{self, Write as _};
use std::time::Duration;

use proposer::DatabaseProblem;
use tokio_postgres::error::SqlState;

pub(crate) type Result<T = ()> = std::result::Result<T, Trouble>;

const NO_TABLES: &str = "the log's tables are not there. Check the host, the database and the schema, because a wrong one looks like \
    this. If the tables are lost, create them from a backup, which gives up all later writes. Create empty tables only if the service \
    has never existed";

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

    pub(crate) fn damaged(what: impl fmt::Display) -> Self {
        let what = format!(
            "{what}. Do not change the tables, and do not restart the instances that still run: save a backup from one of them, and create \
             the tables from it in another schema. If none runs, use the newest backup, which gives up all later writes"
        );
        Self::new(DatabaseProblem::Damaged, what)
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
            return Self::new(DatabaseProblem::NoTables, NO_TABLES);
        }
        // Without the detail, which may quote a row.
        Self::unavailable(format!("{} (SQLSTATE {})", refusal.message(), code.code()))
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
