//! Creates the tables, and checks those that exist.

use std::io::{BufReader, Read};
use std::sync::Arc;

use proposer::internal::backup;
use proposer::{DatabaseProblem, Key, Release, Replica};
use tokio::runtime::Runtime;

use crate::checkpoint::{Saved, write_parts};
use crate::connection::{Session, Target, statement};
use crate::error::{Error, Result};
use crate::options::Resume;
use crate::tables::row::incomplete;
use crate::tables::seal::{Flaw, Seal, random};
use crate::tables::{FORMAT, sql};

const KEY_PURPOSE: &str = "data-key";
const EXIST: &str = "the log's tables exist already; start the service to keep their state. To go back to a backup, which gives up all \
    later writes, run `restore` beside the running service, or create the tables in another schema";

/// What a start does beside reading the log.
pub(crate) enum Origin {
    Existing,
    Empty,
    Backup(Box<dyn Read + Send>),
    Resumed {
        choice: Resume,
        /// Whether to go on without an original or a rescue.
        gives_up: bool,
    },
    /// It only loads the rescued state with this version, or else the log, and then stops.
    Preview(Option<i64>),
}

/// The rows are encrypted with a random key, which the head keeps under the user's. So a change of that key rewrites one value.
fn wrap(service: i64, user: &Key, data: &Key) -> Result<Vec<u8>> {
    let key = Some(user.clone());
    Seal { service, key }.close(KEY_PURPOSE, &[], data.as_bytes())
}

fn unwrap(service: i64, user: Option<&Key>, wrapped: Option<&[u8]>) -> Result<Option<Key>> {
    let what = match (user.cloned(), wrapped) {
        (None, None) => return Ok(None),
        (None, Some(_)) => "the tables are encrypted; open them with their key",
        (Some(_), None) => {
            "the tables are not encrypted; open them without a key. To encrypt them, save a backup, and create tables with the key from \
             it in another schema"
        }
        (key, Some(wrapped)) => match (Seal { service, key }).open(KEY_PURPOSE, &[], wrapped) {
            Ok(bytes) if let Ok(bytes) = <[u8; 32]>::try_from(&*bytes) => {
                return Ok(Some(bytes.into()));
            }
            Err(Flaw::Authentication) => {
                "the tables are encrypted with another key; nothing is damaged"
            }
            _ => return Err(Flaw::Checksum.of("the key in the head")),
        },
    };
    Err(Error::new(DatabaseProblem::Key, what))
}

/// Checks the format and the key. Also returns the stored form of the key.
pub(crate) async fn identify(
    target: &Target,
    session: &Session,
    key: Option<&Key>,
) -> Result<(Seal, Option<Vec<u8>>)> {
    let row = session
        .repeat(statement!(sql::FORMAT))
        .await?
        .pop()
        .ok_or_else(incomplete)?;
    let format: i64 = row.try_get("format")?;
    let release: &str = row.try_get("release")?;
    if format != i64::from(FORMAT) {
        return Err(Error::incompatible(format!(
            "release {release} wrote the tables in format {format}, but this release reads format {FORMAT}; nothing is damaged, use \
             release {release} or later"
        )));
    }
    let identity = statement!(sql::IDENTITY, target.schema.clone());
    let row = session
        .repeat(identity)
        .await?
        .pop()
        .ok_or_else(incomplete)?;
    if row.try_get("is_unlogged")? {
        return Err(Error::settings(
            "a crash would empty a table of the log; run `ALTER TABLE ... SET LOGGED` on statehouse_head, statehouse_log and \
             statehouse_checkpoint",
        ));
    }
    let service = row.try_get("service")?;
    let wrapped: Option<Vec<u8>> = row.try_get("data_key")?;
    let key = unwrap(service, key, wrapped.as_deref())?;
    Ok((Seal { service, key }, wrapped))
}

pub(crate) async fn change_key(target: &Arc<Target>, old: &Key, new: &Key) -> Result {
    let session = Session::alone(target);
    let found = match identify(target, &session, Some(old)).await {
        // An earlier call may have changed it without getting the answer.
        Err(error) if error.problem == DatabaseProblem::Key => {
            identify(target, &session, Some(new)).await
        }
        found => found,
    };
    let (seal, wrapped) = found?;
    let data = seal.key.expect("tables that take a key have one");
    let change = statement!(sql::CHANGE_KEY, wrapped, wrap(seal.service, new, &data)?);
    let changed = session.run(change).await?.pop().map(drop);
    changed.ok_or_else(|| {
        Error::new(
            DatabaseProblem::Key,
            "another call has just changed the key",
        )
    })
}

/// Everything for the creation of the tables.
pub(crate) struct Creation<'a> {
    pub(crate) runtime: &'a Runtime,
    pub(crate) target: &'a Target,
    pub(crate) key: Option<&'a Key>,
    pub(crate) replica: &'a dyn Replica,
    pub(crate) formats: Vec<u8>,
}

impl Creation<'_> {
    /// It is one transaction, so a failure leaves nothing, and of two creations one succeeds.
    pub(crate) fn run(&self, session: &Session, backup: Option<Box<dyn Read + Send>>) -> Result {
        let has_schema = self.check_absence(session)?;
        let read = |from| {
            backup::read(&mut BufReader::new(from), self.key, |saved| {
                self.replica.read_backup(saved)
            })
        };
        let first = backup.map(read).transpose();
        let first = first.map_err(|error| {
            Error::new(
                DatabaseProblem::Backup,
                format!("nothing was created: {error}"),
            )
        })?;
        let first = first.map(|(first, _)| first);

        let key = self.key.map(|_| Key::generate()).transpose();
        let key = key.map_err(|error| Error::unavailable(format!("cannot make a key: {error}")))?;
        let seal = Seal {
            service: random(),
            key,
        };
        let id = random();
        let wrapped = self
            .key
            .zip(seal.key.as_ref())
            .map(|(user, data)| wrap(seal.service, user, data))
            .transpose()?;
        let term = first
            .as_ref()
            .map_or(0, |it| it.passed_term().get().cast_signed());

        // A session would go on outside of the transaction if its connection ended.
        let connection = self.runtime.block_on(session.connect())?;
        let script = |sql| {
            self.runtime
                .block_on(self.target.in_time(connection.run_script(sql)))
        };
        let run = |statement| {
            self.runtime
                .block_on(self.target.in_time(connection.send(statement)))
                .map(drop)
        };
        let schema = (!has_schema).then_some(sql::CREATE_SCHEMA);
        let tables = [sql::BEGIN]
            .into_iter()
            .chain(schema)
            .chain([sql::CREATE, sql::halt::ADD_TABLES])
            .try_for_each(script);
        if let Err(mut error) = tables {
            drop(connection);
            session.close();
            if !has_schema {
                error.what.insert_str(
                    0,
                    "the schema does not exist, so check its name. Creating it has failed: ",
                );
            }
            return self.check_absence(session).and(Err(error));
        }
        let format = i64::from(FORMAT);
        let release = Release::CURRENT.to_string();
        run(statement!(
            sql::FIRST_ROWS,
            random(),
            format,
            release,
            seal.service,
            wrapped,
            term,
            self.formats.clone()
        ))?;
        if let Some(first) = &first {
            let write = &mut |part: i64, data: Vec<u8>| {
                run(statement!(sql::WRITE_FIRST_PART, id, part, data))
            };
            let saved = write_parts((&seal, Saved::Checkpoint(id)), |out| first.save(out), write);
            let (count, bytes) = saved
                .map_err(|error| Error::unavailable(format!("nothing was created: {error}")))?;
            run(statement!(sql::PUBLISH_FIRST, id, count, bytes))?;
        }
        script("commit")?;
        if let Some(origin) = first.map(|it| it.origin()) {
            tracing::warn!(
                "created the log's tables from a backup, which has version {} in epoch {}, and no later writes",
                origin.version,
                origin.epoch
            );
        }
        Ok(())
    }

    /// Returns whether the schema exists.
    fn check_absence(&self, session: &Session) -> Result<bool> {
        let find = session.run(statement!(sql::FIND, self.target.schema.clone()));
        let found = self.runtime.block_on(find)?.pop().ok_or_else(incomplete)?;
        if found.try_get("has_tables")? {
            return Err(Error::new(DatabaseProblem::TablesExist, EXIST));
        }
        Ok(found.try_get("has_schema")?)
    }
}
