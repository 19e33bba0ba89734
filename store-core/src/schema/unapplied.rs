//! Why a table refuses a committed change. Another release may have written it, so each error names the object and what may have changed.

use std::fmt;

use proposer::Version;

use crate::object::erased::Erased;
use crate::object::error::{CreateError, DeleteError, UpdateError, WriteError};

/// Checks that a deletion has found the object that the log has.
///
/// An update has no such check. It shares only the creation time with the old object, and `update_created_at` may change that.
pub(crate) fn check_deleted(
    table: &str,
    logged: &dyn Erased,
    stored: &dyn Erased,
) -> Result<(), String> {
    let versions = [logged.meta().version, stored.meta().version];
    let [expected, found] = versions;
    // A conversion, or an encoding that is written by hand, may drop the version.
    if expected == found || versions.contains(&Version::ZERO) {
        return Ok(());
    }
    let key = logged.key_text();
    let what = format!(
        "the log deletes version {expected} of {table} {key}, but that key has version {found}"
    );
    Err(blame_primary_key(&what, table))
}

fn blame_primary_key(error: &dyn fmt::Display, table: &str) -> String {
    format!(
        "{error}; if this release has changed the primary key of table `{table}`, change it back, and move the objects to a new table \
         with the new key"
    )
}

/// Says why a table refuses something that another table of this name has accepted. `key` is that of the refused object.
pub(crate) fn unapplied(error: &WriteError, key: Option<String>) -> String {
    match error {
        WriteError::Create(CreateError::Exists { table, .. })
        | WriteError::Update(UpdateError::NotFound { table, .. })
        | WriteError::Delete(DeleteError::NotFound { table, .. }) => {
            blame_primary_key(error, table)
        }
        _ => key.map_or_else(
            || error.to_string(),
            |key| format!("{error}; the refused object has the key `{key}`"),
        ),
    }
}
