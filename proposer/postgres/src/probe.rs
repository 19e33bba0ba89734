//! Looks at a log without starting an instance. For `store-cli`; not a part of the stable API.

use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use proposer::{LogPosition, StartError, Version};
use tokio::time::sleep;

use crate::connection::{Dialer, Reach, Session, Target, statement};
use crate::database::Database;
use crate::error::Error;
use crate::log::Postgres;
use crate::rescue;
pub use crate::rescue::Rescued;
use crate::servers;
use crate::setup::Origin;
use crate::tables::findings::Halt;
use crate::tables::{additions, sql};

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

/// Why a log is halted.
#[derive(Debug)]
pub struct Halted {
    /// For the operator.
    pub cause: String,
    /// The other hosts on which the service could run, each with its version.
    pub originals: Vec<(String, i64)>,
    /// Each former or further host that cannot be asked, with the reason.
    pub unknown: Vec<String>,
    /// Whether this may be a copy that cannot be compared with its original.
    pub lacks_original: bool,
    /// The rescue that has yet to end, for the operator.
    pub unfinished: Option<String>,
    /// Whether the cause has the only way out, so that there is no choice.
    pub has_twin: bool,
}

/// Says why the log is halted for an instance with this URL, if it is. Also lists the rescued states, the newest last.
///
/// # Errors
/// If the database is unavailable, or has no such tables.
pub fn doubts(database: &Database) -> Result<(Option<Halted>, Vec<Rescued>), StartError> {
    database.run(async |target| {
        let session = session_at_service(target).await?;
        let here = servers::inspect(&session, LogPosition::default()).await?;
        let rescued = Rescued::list(&session.run(statement!(sql::halt::RESCUED)).await?)?;
        let Some(halt) = here.halt(false) else {
            return Ok((None, rescued));
        };
        let others = servers::originals(target, &here).await?;
        let lacks_original = halt.is_elsewhere() && !others.has_last_election_of(&here);
        let originals = others
            .found
            .into_iter()
            .map(|(_, it)| (it.host, it.last.version));
        let halted = Halted {
            cause: halt.to_string(),
            originals: originals.collect(),
            unknown: others.unknown,
            lacks_original,
            unfinished: rescue::unfinished(&session, &here, &rescued).await?,
            has_twin: matches!(halt, Halt::Twins(..)),
        };
        Ok((Some(halted), rescued))
    })
}

/// Returns a log whose start only loads the rescued state with this version, or else the database's, and then stops.
#[must_use]
pub fn preview(database: &Database, rescued: Option<Version>) -> Postgres {
    database.log(Origin::Preview(rescued.map(|it| it.get().cast_signed())))
}

/// Deletes the rescued state with this version.
///
/// # Errors
/// If the database is unavailable, or has no such state.
pub fn delete_rescued(database: &Database, version: Version) -> Result<(), StartError> {
    let version = version.get().cast_signed();
    database.run(async |target| {
        let delete = statement!(sql::halt::DELETE_RESCUED, version);
        let deleted = session_at_service(target).await?.run(delete).await?.pop();
        deleted.map(drop).ok_or_else(|| rescue::unknown(version))
    })
}

/// Returns a session with the server that a start would choose.
async fn session_at_service(target: &Arc<Target>) -> Result<Session, Error> {
    let dialer = Dialer::new(target);
    servers::survey(&dialer, None).await;
    let session = Session::new(&dialer, Reach::ChosenServer, None);
    additions::add_if_missing(target, &session).await?;
    Ok(session)
}
