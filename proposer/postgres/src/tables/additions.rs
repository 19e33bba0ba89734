//! Adds the tables that a log of release 0.2.14, or a dump of one, lacks.

use crate::connection::{Session, Target, statement};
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
        _ => Ok(()),
    }
}
