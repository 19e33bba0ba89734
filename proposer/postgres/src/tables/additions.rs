//! Adds the tables that a log of release 0.2.14, or a dump of one, lacks.

use crate::connection::{Connection, Session, Target, statement};
use crate::error::Result;
use crate::tables::row::incomplete;
use crate::tables::sql;

/// Does nothing unless the other tables are there, with their rows. So it never gets in the way of a dump that is being restored.
pub(crate) async fn add_if_missing(target: &Target, session: &Session) -> Result {
    let has_additions = async || -> Result<bool> {
        let found = session
            .repeat(statement!(sql::FIND, target.schema.clone()))
            .await?;
        Ok(found
            .first()
            .ok_or_else(incomplete)?
            .try_get("has_additions")?)
    };
    if has_additions().await? {
        return Ok(());
    }
    session
        .repeat(statement!(sql::CHECKPOINT))
        .await?
        .pop()
        .ok_or_else(incomplete)?;
    let connection = session.connect().await?;
    match target
        .in_time(connection.run_script(sql::halt::ADD_TABLES))
        .await
    {
        // Another instance may have been faster.
        Err(mut error) if !has_additions().await? => {
            error.what.insert_str(
                0,
                "this release needs four further tables, and cannot create them: ",
            );
            Err(error)
        }
        Err(_) => Ok(()),
        Ok(()) => {
            if let Err(error) = target.in_time(hand_to_owner(&connection)).await {
                tracing::warn!(
                    "only this role can use the four tables that it has added; give them the owner of the others: {error}"
                );
            }
            Ok(())
        }
    }
}

async fn hand_to_owner(connection: &Connection) -> Result {
    for row in connection
        .send(statement!(sql::halt::OWN_ADDITIONS))
        .await?
    {
        connection.run_verbatim(row.try_get("sql")?).await?;
    }
    Ok(())
}
