//! Keeps a subcommand from a service that has another log than the one which its settings name.
//!
//! The directory identifies a journal or a member, and the URL and the schema identify a log in a database. With the service's own
//! spelling, the check needs neither the disk nor the database, so a rescue works when those are gone.

use std::fs;
use std::path::Path;

use proposer_journal::internal::has_data;

use crate::Result;
use crate::admin::client;
use crate::admin::status::Status;
use crate::place::{Place, full_name, id_of};
use crate::settings::values::MEMBER_DIR;
use crate::settings::{Flags, StoreSettings};

/// Passes if the settings name no log, nobody listens, or the service does not tell its log.
pub(super) fn check(settings: &StoreSettings, socket: &Path) -> Result {
    let flags = &settings.flags;
    if !(names_directory(flags) || names_database(flags)) {
        return Ok(());
    }
    let Some(status) = client::status(socket)? else {
        return Ok(());
    };
    let Some(place) = &status.place else {
        return Ok(());
    };
    let named = describe(settings);
    let remark = match fits(settings, place, &status) {
        Ok(true) => return Ok(()),
        Ok(false) if named == place.to_string() => ", which is another one of that name".to_owned(),
        Ok(false) => String::new(),
        Err(error) => format!(". They may be the same log, but checking that has failed: {error}"),
    };
    Err(format!(
        "nothing was done: the settings name {named}, but the service at {} has {place}{remark}. To reach this service, give the command \
         the settings of the service. To reach the named log, start its service with a socket of its own, and set {} to that",
        socket.display(),
        settings.prefix.either("admin-socket")
    )
    .into())
}

const fn names_directory(flags: &Flags) -> bool {
    flags.data_dir.is_some() || !flags.members.is_empty()
}

const fn names_database(flags: &Flags) -> bool {
    flags.database_url.is_some() || flags.database_schema.is_some()
}

fn fits(settings: &StoreSettings, place: &Place, status: &Status) -> Result<bool> {
    let flags = &settings.flags;
    match (place, &flags.data_dir) {
        (Place::Directory { .. }, _) if describe_database(settings).is_some() => Ok(false),
        (Place::Directory { .. }, _) if !flags.members.is_empty() && !status.is_replicated() => {
            Ok(false)
        }
        // The URL is that of the program's own database.
        (Place::Directory { .. }, _) if !names_directory(flags) => Ok(true),
        (Place::Directory { path, id }, Some(dir)) => is_directory(dir, path, id),
        (Place::Directory { path, id }, None) => {
            let listed = flags.members.iter().map(|(_, address)| &**address);
            Ok(
                status.may_have_member_among(listed)
                    || is_directory(MEMBER_DIR.as_ref(), path, id)?,
            )
        }
        #[cfg(feature = "postgres")]
        (Place::Schema { .. }, _) if !names_directory(flags) => {
            super::postgres::is_named(settings, place, status.instance())
        }
        (Place::Schema { .. }, _) => Ok(false),
    }
}

/// The same path counts, unless another log is there: the directory may be gone, or be mounted only in the container of the service.
fn is_directory(named: &Path, path: &str, id: &str) -> Result<bool> {
    if fs::metadata(named).is_ok_and(|found| id_of(&found) == id) {
        return Ok(true);
    }
    Ok(full_name(named) == path && !has_data(named)?)
}

fn describe(settings: &StoreSettings) -> String {
    let flags = &settings.flags;
    let dir = flags
        .data_dir
        .as_ref()
        .map(|dir| format!("directory {:?}", full_name(dir)));
    let addresses: Vec<_> = flags.members.iter().map(|(_, at)| &**at).collect();
    let members =
        (!addresses.is_empty()).then(|| format!("the members at {}", addresses.join(",")));
    let parts: Vec<_> = [dir, members, describe_database(settings)]
        .into_iter()
        .flatten()
        .collect();
    if parts.is_empty() {
        return format!("a database in {}", settings.prefix.both("database-url"));
    }
    parts.join(" and ")
}

/// Returns `None` without a schema and without a URL that this program could use.
fn describe_database(settings: &StoreSettings) -> Option<String> {
    let schema = settings.flags.database_schema.as_ref();
    let schema = schema.map(|name| format!("schema {name:?}"));
    #[cfg(feature = "postgres")]
    if let Some(database) = super::postgres::describe_url(settings) {
        return Some(schema.map_or(database.clone(), |schema| format!("{schema} of {database}")));
    }
    schema
}
