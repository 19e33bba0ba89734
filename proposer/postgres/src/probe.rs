//! Looks at a log without starting an instance. For `store-cli`; not a part of the stable API.

use std::time::{Duration, Instant, SystemTime};

use proposer::StartError;
use tokio::time::sleep;

use crate::connection::{Session, statement};
use crate::database::Database;
use crate::tables::sql;

/// An instance sends a heartbeat at least once a second.
const HEARTBEAT_WAIT: Duration = Duration::from_secs(5);
const HEARTBEAT_POLL: Duration = Duration::from_millis(50);

/// Returns the name of the database, and each server as `HOST:PORT`. It connects to nothing.
#[must_use]
pub fn location(database: &Database) -> (String, Vec<String>) {
    database.target.location()
}

/// Sets the advice for a login that fails in the client while there is no password.
pub fn advise_on_password(mut database: Database, advice: String) -> Database {
    database.target.password_advice = Some(advice);
    database
}

/// Whether the schema has the log's tables.
///
/// # Errors
/// If the database is unavailable.
pub fn has_tables(database: &Database) -> Result<bool, StartError> {
    database.run(async |target| {
        let find = statement!(sql::FIND, target.schema.clone());
        let found = Session::alone(target).run(find).await?.pop();
        Ok(found.is_some_and(|row| row.get("has_tables")))
    })
}

/// Whether the instance with this ID writes to these tables. A copy of them lists it, too, so this waits for its next heartbeat.
///
/// # Errors
/// If the database is unavailable, or has no such tables.
pub fn has_instance(database: &Database, id: i64) -> Result<bool, StartError> {
    database.run(async |target| {
        let session = Session::alone(target);
        let deadline = Instant::now() + HEARTBEAT_WAIT;
        let mut first = None;
        while Instant::now() < deadline {
            let row = session
                .run(statement!(sql::LAST_HEARTBEAT, id))
                .await?
                .pop();
            let Some(row) = row else { break };
            let seen: SystemTime = row.try_get("seen_at")?;
            if *first.get_or_insert(seen) != seen {
                return Ok(true);
            }
            sleep(HEARTBEAT_POLL).await;
        }
        Ok(false)
    })
}
