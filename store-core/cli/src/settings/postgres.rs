//! Finds the database, and opens or creates the log's tables.

use std::fmt::Write as _;
use std::fs::{self, File};
use std::io::{self, Read as _};
use std::path::Path;
use std::sync::Arc;

use proposer::{DatabaseProblem, StartError};
use proposer_postgres::{Database, Postgres, probe};
use store_core::offline::dropped_from_first_backup;
use store_core::{Changes, Schema, Store};

use crate::creation::{Creation, IF_MISSING};
use crate::place::Place;
use crate::settings::StoreSettings;
use crate::settings::values::{expect_plain_name, line};
use crate::{Result, input};

type Log<S> = Arc<Postgres<Changes<S>>>;

/// The tokens of providers have a few kilobytes.
const PASSWORD_BYTES_MAX: usize = 64 << 10;

pub(super) fn open<S: Schema>(
    settings: &StoreSettings,
    url: &str,
) -> Result<(Store<S>, Log<S>, Place)> {
    let schema = schema(settings, url)?;
    let database = database(settings, url, schema)?;
    let log = Arc::new(database.open());
    let store = settings.start(Arc::clone(&log));
    let store = store.map_err(|error| advise(settings, &database, error))?;
    Ok((store, log, place(&database, schema)))
}

pub(super) fn init<S: Schema>(
    settings: &StoreSettings,
    url: &str,
    from: Option<&Path>,
) -> Result<String> {
    let schema = schema(settings, url)?;
    let database = database(settings, url, schema)?;
    let advise = |error| advise(settings, &database, error);
    if let Err(flaw) = expect_plain_name(schema, &settings.prefix.both("database-schema"))
        && !probe::has_tables(&database).map_err(advise)?
    {
        return Err(flaw);
    }
    let store = settings.start::<S>(match from {
        Some(backup) => database.create_from(input::open_backup(backup)?),
        None => database.create(),
    });
    let store = store.map_err(advise)?;
    let creation = Creation {
        place: Some(&place(&database, schema)),
        dropped: from.map(|_| dropped_from_first_backup(&store)),
        prefix: &settings.prefix,
    };
    let report = creation.describe(&store, "");
    store.close();
    Ok(report)
}

/// Whether the settings name the log at a place, on which this instance runs.
pub(super) fn is_named(
    settings: &StoreSettings,
    found: &Place,
    instance: Option<i64>,
) -> Result<bool> {
    let Place::Schema {
        name,
        database: own,
        servers,
    } = found
    else {
        return Ok(false);
    };
    let schema = settings.flags.database_schema.as_deref();
    if schema.is_some_and(|it| it != name && line(it) != name) {
        return Ok(false);
    }
    let Some(url) = &settings.flags.database_url else {
        return Ok(true);
    };
    let (named, named_servers) = probe::location(&Database::new(&url.0, name)?);
    if named == *own && named_servers.iter().any(|it| servers.contains(it)) {
        return Ok(true);
    }
    let database = database(settings, &url.0, name)?;
    let is_there = instance.map_or(Ok(false), |id| probe::has_instance(&database, id));
    Ok(is_there.map_err(|error| advise(settings, &database, error))?)
}

/// Returns the words that follow the name of the schema, if the settings have a URL.
pub(super) fn describe_url(settings: &StoreSettings) -> String {
    let url = settings.flags.database_url.as_ref();
    let Some(Ok(database)) = url.map(|url| Database::new(&url.0, "any")) else {
        return String::new();
    };
    let (name, servers) = probe::location(&database);
    format!(" of database {name:?} at {}", servers.join(","))
}

fn place(database: &Database, schema: &str) -> Place {
    let (database, servers) = probe::location(database);
    Place::Schema {
        name: schema.to_owned(),
        database,
        servers,
    }
}

/// Keeps a final line break only if a log has that name, because an earlier release may have created it.
fn schema<'a>(settings: &'a StoreSettings, url: &str) -> Result<&'a str> {
    let Some(given) = settings.flags.database_schema.as_deref() else {
        let setting = settings.prefix.either("database-schema");
        return Err(format!("the log needs a schema in the database; set {setting}").into());
    };
    if given != line(given)
        && let Ok(literal) = database(settings, url, given)
        && probe::has_tables(&literal).map_err(|error| advise(settings, &literal, error))?
    {
        return Ok(given);
    }
    Ok(line(given))
}

fn database(settings: &StoreSettings, url: &str, schema: &str) -> Result<Database> {
    let mut database = Database::new(url, schema)?.options(settings.options.postgres.clone());
    if let Some(key) = &settings.options.key {
        database = database.key(key.clone());
    }
    match (
        settings.flags.database_password.clone(),
        settings.flags.database_password_file.clone(),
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
    let password = line(text.trim_start_matches('\u{feff}'));
    if password.is_empty() || text.len() > PASSWORD_BYTES_MAX {
        return Err(io::Error::other(format!(
            "it must have from 1 to {PASSWORD_BYTES_MAX} bytes"
        )));
    }
    Ok(password.to_owned())
}

/// Names the subcommands and the settings in the library's advice.
fn advise(settings: &StoreSettings, database: &Database, mut error: StartError) -> StartError {
    let StartError::Database { problem, what, .. } = &mut error else {
        return error;
    };
    let flags = &settings.flags;
    let has_password = flags.database_password.is_some()
        || flags.database_password_file.is_some()
        || database.has_password_in_url();
    match problem {
        DatabaseProblem::NoTables => {
            *what = format!(
                "there is no log here; check the host, the database and the schema. An instance that still runs may have the only copy \
                 of the data, so first save its state with `backup --allow-stale`. {IF_MISSING}"
            );
        }
        // The client has no typed error for a missing password.
        DatabaseProblem::Unavailable if !has_password => {
            let [text, file] = ["database-password", "database-password-file"]
                .map(|it| settings.prefix.variable(it));
            _ = write!(
                what,
                ". If the server needs a password, set {text} or {file}"
            );
        }
        _ => {}
    }
    error
}
