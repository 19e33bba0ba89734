//! Finds the database, and creates the log's tables.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;

use proposer::{DatabaseProblem, StartError};
use proposer_postgres::Database;
use store_core::Schema;

use crate::creation::{IF_MISSING, describe_creation};
use crate::settings::StoreSettings;
use crate::{Result, input};

/// The tokens of providers have a few kilobytes.
const PASSWORD_BYTES_MAX: usize = 64 << 10;

pub(super) fn database(settings: &StoreSettings, url: &str) -> Result<Database> {
    let schema = settings.database_schema.as_deref();
    let schema = schema.ok_or(
        "the log needs a schema in the database; set `--database-schema` or DATABASE_SCHEMA",
    )?;
    let mut database = Database::new(url, schema)?.options(settings.options.postgres.clone());
    if let Some(key) = &settings.options.key {
        database = database.key(key.clone());
    }
    match (
        settings.database_password.clone(),
        settings.database_password_file.clone(),
    ) {
        (None, None) => Ok(database),
        _ if database.has_password_in_url() => Err(
            "the URL has a password, and another setting has one, too; remove one of them".into(),
        ),
        (Some(password), _) => Ok(database.password(move || Ok(password.0.clone()))),
        // The error leaves out the path, which may be a password that was given by mistake.
        (None, Some(file)) => Ok(database.password(move || {
            read_password(&file).map_err(|error| {
                io::Error::other(format!(
                    "cannot read the file of `--database-password-file`: {error}"
                ))
            })
        })),
    }
}

/// Returns the content of a file, without the byte order mark and the line break that an editor adds.
fn read_password(file: &Path) -> io::Result<String> {
    if !fs::metadata(file)?.is_file() {
        return Err(io::Error::other(
            "it must be a regular file, because each login reads it again",
        ));
    }
    let text = io::read_to_string(File::open(file)?.take(PASSWORD_BYTES_MAX as u64 + 1))?;
    let password = text
        .trim_start_matches('\u{feff}')
        .trim_end_matches(['\r', '\n']);
    if password.is_empty() || text.len() > PASSWORD_BYTES_MAX {
        return Err(io::Error::other(format!(
            "it must have from 1 to {PASSWORD_BYTES_MAX} bytes"
        )));
    }
    Ok(password.to_owned())
}

pub(super) fn init<S: Schema>(
    settings: &StoreSettings,
    url: &str,
    from: Option<&Path>,
) -> Result<String> {
    let database = database(settings, url)?;
    let store = settings.start::<S>(match from {
        Some(backup) => database.create_from(input::open_backup(backup)?),
        None => database.create(),
    })?;
    let report = describe_creation(&store);
    store.close();
    Ok(report)
}

/// Names the subcommand in the advice for missing tables.
pub(super) fn advise(mut error: StartError) -> StartError {
    if let StartError::Database {
        problem: DatabaseProblem::NoTables,
        what,
        ..
    } = &mut error
    {
        *what = format!(
            "there is no log here; check the host, the database and the schema. {IF_MISSING}"
        );
    }
    error
}
