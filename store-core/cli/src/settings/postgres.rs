//! Finds the database, and opens or creates the log's tables.

use std::fs::{self, File};
use std::io::{self, Read as _};
use std::net::ToSocketAddrs as _;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use proposer::{DatabaseProblem, StartError};
use proposer_postgres::{Database, Postgres, PostgresOptions, probe};
use store_core::{Schema, Store};

use crate::creation::{Creation, IF_MISSING};
use crate::place::Place;
use crate::settings::StoreSettings;
use crate::settings::values::{expect_plain_name, line};
use crate::{Result, input};

/// The tokens of providers have a few kilobytes.
const PASSWORD_BYTES_MAX: usize = 64 << 10;
const REPAIR_SECONDS_MAX: u64 = 3_600;

/// Returns the database with the schema of the settings.
pub(super) fn chosen(settings: &StoreSettings, url: &str) -> Result<Database> {
    database(settings, url, schema(settings, url)?)
}

pub(super) fn open<S: Schema>(
    settings: &StoreSettings,
    url: &str,
) -> Result<(Store<S>, Arc<Postgres>, Place)> {
    let schema = schema(settings, url)?;
    let database = database(settings, url, schema)?;
    let log = Arc::new(database.open());
    let store = settings.start(Arc::clone(&log));
    let store = store.map_err(advise)?;
    Ok((store, log, place(&database, schema)))
}

pub(super) fn init<S: Schema>(
    settings: &StoreSettings,
    url: &str,
    from: Option<&Path>,
) -> Result<String> {
    let schema = schema(settings, url)?;
    let database = database(settings, url, schema)?;
    if let Err(flaw) = expect_plain_name(schema, &settings.prefix.both("database-schema"))
        && !probe::has_tables(&database)?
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
        has_source: from.is_some(),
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
    if schema.is_some_and(|it| line(it) != name) {
        return Ok(false);
    }
    let Some(url) = &settings.flags.database_url else {
        return Ok(true);
    };
    // The settings may mean that log. During an outage, nobody can tell whether it exists.
    if schema.is_some_and(|it| has_log_with_line_break(settings, &url.0, it).unwrap_or(false)) {
        return Ok(false);
    }
    let (named, named_servers) = probe::location(&Database::new(&url.0, name)?);
    if named == *own && have_common_server(&named_servers, servers) {
        return Ok(true);
    }
    let database = database(settings, &url.0, name)?;
    Ok(instance.map_or(Ok(false), |id| probe::has_instance(&database, id))?)
}

/// Names the database and the servers of the settings. `None` if they have no usable URL.
pub(super) fn describe_url(settings: &StoreSettings) -> Option<String> {
    let url = settings.flags.database_url.as_ref()?;
    let (name, servers) = probe::location(&Database::new(&url.0, "any").ok()?);
    Some(format!("database {name:?} at {}", servers.join(",")))
}

fn place(database: &Database, schema: &str) -> Place {
    let (database, servers) = probe::location(database);
    Place::Schema {
        name: schema.to_owned(),
        database,
        servers,
    }
}

/// Refuses a line break that is part of the name of a log, because earlier releases have created such logs.
fn schema<'a>(settings: &'a StoreSettings, url: &str) -> Result<&'a str> {
    let Some(given) = settings.flags.database_schema.as_deref() else {
        let setting = settings.prefix.either("database-schema");
        return Err(format!("the log needs a schema in the database; set {setting}").into());
    };
    if has_log_with_line_break(settings, url, given)? {
        return Err(format!(
            "a final line break is ignored, but the schema {given:?} has a log. To open it, stop its instances, rename it with \
             `ALTER SCHEMA`, and set the new name",
        ).into());
    }
    Ok(line(given))
}

fn has_log_with_line_break(settings: &StoreSettings, url: &str, given: &str) -> Result<bool> {
    match database(settings, url, given) {
        Ok(literal) if given != line(given) => Ok(probe::has_tables(&literal)?),
        _ => Ok(false),
    }
}

fn database(settings: &StoreSettings, url: &str, schema: &str) -> Result<Database> {
    let mut database = Database::new(url, schema)?.options(options(settings)?);
    if let Some(key) = &settings.options.key {
        database = database.key(key.clone());
    }
    match (
        settings.flags.database_password.clone(),
        settings.flags.database_password_file.clone(),
    ) {
        (None, None) => {
            let [text, file] = ["database-password", "database-password-file"]
                .map(|it| settings.prefix.variable(it));
            let advice = format!("If the server needs a password, set {text} or {file}");
            Ok(probe::advise_on_password(database, advice))
        }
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

/// The setting overrides the program's option.
fn options(settings: &StoreSettings) -> Result<PostgresOptions> {
    let mut options = settings.options.postgres.clone();
    if let Some(text) = &settings.flags.database_repair_seconds {
        let seconds = text.parse().ok().filter(|it| *it <= REPAIR_SECONDS_MAX);
        let seconds = seconds.ok_or_else(|| {
            format!(
                "{} is {text:?}; write a whole number of seconds from 0 to {REPAIR_SECONDS_MAX}, without a unit, such as 60",
                settings.prefix.both("database-repair-seconds")
            )
        })?;
        options.repair_window = (seconds > 0).then(|| Duration::from_secs(seconds));
    }
    Ok(options)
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

/// Names the subcommands in the advice for missing tables.
fn advise(mut error: StartError) -> StartError {
    if let StartError::Database {
        problem: DatabaseProblem::NoTables,
        what,
        ..
    } = &mut error
    {
        *what = format!(
            "there is no log here; check the host, the database and the schema. An instance that still runs may have the only copy of \
             the data, so first save its state with `backup --allow-stale`. {IF_MISSING}"
        );
    }
    error
}

/// Whether two lists of `HOST:PORT` have a server in common, by its name or by its address.
fn have_common_server(one: &[String], other: &[String]) -> bool {
    let addresses = |servers: &[String]| -> Vec<_> {
        let resolve = |server: &String| {
            let (host, port) = server.rsplit_once(':')?;
            (host, port.parse().ok()?).to_socket_addrs().ok()
        };
        servers.iter().filter_map(resolve).flatten().collect()
    };
    one.iter().any(|it| other.contains(it)) || {
        let known = addresses(other);
        addresses(one).iter().any(|it| known.contains(it))
    }
}

#[cfg(test)]
mod tests {
    use clap::{Args as _, Command, FromArgMatches as _};

    use super::*;

    #[test]
    fn the_setting_for_the_repair_overrides_the_option() {
        let window = |value: &str| {
            let flag = format!("--database-repair-seconds={value}");
            let matches =
                StoreSettings::augment_args(Command::new("jobs")).get_matches_from(["jobs", &flag]);
            let mut own = PostgresOptions::default();
            own.repair_window = Some(Duration::from_secs(7));
            let settings = StoreSettings::from_arg_matches(&matches).unwrap();
            options(&settings.postgres_options(own))
                .map(|it| it.repair_window.map(|it| it.as_secs()))
        };
        for (value, seconds) in [("", Some(7)), ("0", None), ("3600\n", Some(3_600))] {
            assert_eq!(window(value).unwrap(), seconds);
        }
        for value in ["1m", "-1", "3601"] {
            let error = window(value).unwrap_err().to_string();
            assert!(error.contains("DATABASE_REPAIR_SECONDS") && error.contains("such as 60"));
        }
    }
}
