//! A rescued state has transactions that the log has lost. It is stored like a checkpoint, but in tables from which no leader removes it.

use std::time::SystemTime;

use proposer::{Epoch, LogPosition, Replica, Version};
use tokio_postgres::Row;

use crate::checkpoint::{Saved, write_parts};
use crate::connection::{Session, statement};
use crate::error::{Error, Result};
use crate::shared::Shared;
use crate::tables::findings::Findings;
use crate::tables::seal::random;
use crate::tables::sql::halt as sql;

/// A complete rescued state.
#[derive(Clone, Debug)]
pub struct Rescued {
    /// Its epoch.
    pub epoch: Epoch,
    /// Its version.
    pub version: Version,
    /// The name of the instance that has saved it.
    pub name: String,
    /// When that began, by the server's clock.
    pub saved_at: SystemTime,
    id: i64,
    parts: i64,
}

impl Rescued {
    /// Takes the answer to [`sql::RESCUED`].
    pub(crate) fn list(rows: &[Row]) -> Result<Vec<Self>> {
        let one = |row: &Row| {
            Ok(Self {
                epoch: Epoch::new(row.try_get::<_, i64>("epoch")?.cast_unsigned()),
                version: Version::new(row.try_get::<_, i64>("version")?.cast_unsigned()),
                name: row.try_get("name")?,
                saved_at: row.try_get("saved_at")?,
                id: row.try_get("id")?,
                parts: row.try_get("parts")?,
            })
        };
        rows.iter().map(one).collect()
    }

    pub(crate) fn load(&self, shared: &Shared, replica: &dyn Replica) -> Result<LogPosition> {
        Saved::Rescued(self.id).load(self.parts, shared, replica)
    }
}

pub(crate) fn unknown(version: i64) -> Error {
    Error::settings(format!(
        "no rescued state has version {version}; `resume` lists them"
    ))
}

/// Saves the state of a replica that applies nothing meanwhile.
pub(crate) fn save(shared: &Shared, replica: &dyn Replica) -> Result {
    let bulk = shared.bulk();
    let id = random();
    let LogPosition { epoch, version, .. } = replica.log_position();
    let write = |statement| {
        let row = bulk.write(statement)?.pop().map(drop);
        row.ok_or_else(|| {
            Error::unavailable(
                "another instance has replaced the rescued state, or the server has changed",
            )
        })
    };
    bulk.write(statement!(
        sql::BEGIN_RESCUE,
        id,
        epoch.get().cast_signed(),
        version.get().cast_signed(),
        shared.id,
        shared.target.options.name.clone()
    ))?;
    let written = write_parts(
        (shared.seal(), Saved::Rescued(id)),
        |out| replica.save(out).map(drop),
        &mut |part, data| write(statement!(sql::WRITE_RESCUE_PART, id, part, data)),
    );
    let (count, _) = written.map_err(|error| Error::unavailable(error.to_string()))?;
    write(statement!(sql::PUBLISH_RESCUE, id, count))
}

/// Describes the running instance that has yet to rescue the newest state, if there is one. `all` are the rescued states.
pub(crate) async fn unfinished(
    session: &Session,
    here: &Findings,
    all: &[Rescued],
) -> Result<Option<String>> {
    if !here.is_holder_running || here.lost_version <= newest_version(all).max(here.last.version) {
        return Ok(None);
    }
    let Some(holder) = session.repeat(statement!(sql::HOLDER)).await?.pop() else {
        return Ok(None);
    };
    let (name, version): (&str, _) = (holder.try_get("name")?, here.lost_version);
    let error = holder.try_get::<_, Option<&[u8]>>("error")?;
    let error = error.map_or_default(|it| {
        format!(
            ", and its last attempt has failed: {}",
            String::from_utf8_lossy(it)
        )
    });
    Ok(Some(format!(
        "the instance {name} is still rescuing version {version}{error}"
    )))
}

/// Returns the version of the last state in a list, or zero.
pub(crate) fn newest_version(all: &[Rescued]) -> i64 {
    all.last().map_or(0, |it| it.version.get().cast_signed())
}
